//! The balancer's metrics. Only the broker on which it runs has them.

use std::collections::BTreeMap;
use std::sync::Mutex;

use balancer::Status;
use config::BalanceGoal;
use node::metrics::Snapshot;
use reactor::sync::lock;

#[derive(Default)]
pub struct BalancerMetrics {
    /// Gauges from the balancer's last turn. `None` while the balancer does not run here.
    gauges: Mutex<Option<Snapshot>>,
    /// Since the start of the broker.
    steps: Mutex<BTreeMap<(BalanceGoal, StepOutcome), u64>>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StepOutcome {
    Started,
    Cancelled,
}

impl BalancerMetrics {
    pub fn show(&self, status: &Status) {
        *lock(&self.gauges) = Some(gauges(status));
    }

    pub fn hide(&self) {
        *lock(&self.gauges) = None;
    }

    pub fn count(&self, goal: BalanceGoal, outcome: StepOutcome) {
        *lock(&self.steps).entry((goal, outcome)).or_default() += 1;
    }

    pub fn collect(&self, out: &mut Snapshot) {
        let Some(gauges) = lock(&self.gauges).clone() else {
            return;
        };
        out.merge(gauges);
        let steps = lock(&self.steps);
        let outcomes = [
            (StepOutcome::Started, "started"),
            (StepOutcome::Cancelled, "cancelled"),
        ];
        // Without the zeros, Prometheus would miss the first increase.
        for goal in BalanceGoal::ALL {
            for (outcome, name) in outcomes {
                out.counter(
                    "balance_steps",
                    "Steps that the balancer has started or cancelled on this broker.",
                    &[("goal", goal.name()), ("outcome", name)],
                    steps.get(&(goal, outcome)).copied().unwrap_or(0),
                );
            }
        }
    }
}

fn gauges(status: &Status) -> Snapshot {
    let mut out = Snapshot::default();
    for goal in BalanceGoal::ALL {
        let count = status.running.iter().filter(|step| step.goal == goal).count();
        out.gauge(
            "balance_moves",
            "Running moves of the balancer.",
            &[("goal", goal.name())],
            count as f64,
        );
    }
    out.gauge(
        "balance_planned_steps",
        "Steps of the balancer that wait for their turn.",
        &[],
        status.planned.count as f64,
    );
    out.gauge(
        "balance_planned_bytes",
        "Bytes that the balancer's planned steps copy.",
        &[],
        status.planned.bytes as f64,
    );
    for obstacle in status.obstacles.iter().filter(|one| !one.cause.is_transient()) {
        out.gauge(
            "balance_obstacles",
            "Obstacles of the balancer that time alone does not end.",
            &[("goal", obstacle.goal.name()), ("cause", obstacle.cause.name())],
            1.0,
        );
    }
    for decommission in &status.decommissions {
        out.gauge(
            "decommission_replicas",
            "Replicas that are still on a decommissioned broker, or in its decommissioned log directories.",
            &[("broker_id", decommission.broker.to_string().as_str())],
            decommission.replica_count as f64,
        );
    }
    out
}

#[cfg(test)]
mod tests {
    use balancer::{Cause, Obstacle};
    use node::metrics::{Format, render};

    use super::*;

    fn page(metrics: &BalancerMetrics) -> String {
        let mut out = Snapshot::default();
        metrics.collect(&mut out);
        render(out, Snapshot::default(), Format::Prometheus).expect("a page")
    }

    /// Breaks in production: an alert fires during every restart, or keeps firing on a broker that was the controller.
    #[test]
    fn a_running_balancer_shows_its_lasting_obstacles() {
        let obstacle = |cause, broker| Obstacle {
            goal: BalanceGoal::Heal,
            cause,
            broker: Some(broker),
            message: String::new(),
            partition_count: 9,
            partitions: Vec::new(),
        };
        let obstacles = [(Cause::NoRoom, 1), (Cause::NoRoom, 2), (Cause::NotDeadYet, 3)];
        let metrics = BalancerMetrics::default();
        metrics.count(BalanceGoal::Heal, StepOutcome::Started);
        assert_eq!(page(&metrics), "");
        metrics.show(&Status {
            obstacles: obstacles.map(|(cause, broker)| obstacle(cause, broker)).into(),
            ..Status::default()
        });
        let shown = page(&metrics);
        for sample in [
            r#"ringlog_balance_obstacles{goal="heal",cause="no_room"} 2"#,
            r#"ringlog_balance_steps_total{goal="heal",outcome="started"} 1"#,
        ] {
            assert!(shown.contains(sample), "{shown}");
        }
        assert!(!shown.contains("not_dead_yet"), "{shown}");
        metrics.hide();
        assert_eq!(page(&metrics), "");
    }
}
