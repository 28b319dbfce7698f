//! The entries that the balancer adds to the audit log and to the audit topic. No client has asked for its changes.

use balancer::StepStatus;
use node::audit::{AUDIT, Audit, AuditEvent, Outcome};
use types::{AclOperation, CLUSTER_NAME, Principal, ResourceType};

/// Stands in the place of a Kafka API's name.
const API: &str = "Balancer";

#[derive(Clone, Debug, PartialEq)]
pub enum BalancerEvent {
    StepStarted(StepStatus),
    StepCancelled {
        step: StepStatus,
        reason: String,
    },
    BrokerForgotten(i32),
    VoterAdded(i32),
    VoterRemoved(i32),
    ThrottlesRemoved,
    /// The controller has not answered a command in time, and may have carried it out.
    Undecided,
}

impl BalancerEvent {
    /// Any thread may call this. A turn has hundreds of lines, which should not delay a shard.
    pub fn log(&self) {
        let (action, (goal, reason)) = (self.action(), self.cause());
        let Some(step) = self.step() else {
            let broker = self.broker();
            tracing::info!(target: AUDIT, broker, goal, reason, "balancer: {action}");
            return;
        };
        let (topic, partition, bytes) = (step.topic.as_str(), step.partition, step.bytes);
        let broker = step.directory.as_ref().map(|(broker, _)| *broker);
        let directory = step.directory.as_ref().map(|(_, path)| path.as_str());
        let (from, to) = (ids(&step.from), ids(&step.to));
        tracing::info!(target: AUDIT, topic, partition, goal, reason, %from, %to, broker, directory, bytes, "balancer: {action}");
    }

    /// Adds the event to the audit topic, if that is wanted. Equal events are not merged, and the topic counts those without room.
    pub fn record(&self, audit: &Audit) {
        if !audit.selected().changes {
            return;
        }
        let (resource_type, resource) = match self.step() {
            Some(step) => (ResourceType::Topic, step.topic.as_str()),
            None => (ResourceType::Cluster, CLUSTER_NAME),
        };
        audit.trail().add(AuditEvent {
            principal: &Principal::member().to_string(),
            host: "",
            client_id: "",
            api: API,
            operation: AclOperation::Alter.name(),
            resource_type: resource_type.name(),
            resource,
            details: &self.details(),
            outcome: Outcome::Changed,
            times: 1,
        });
    }

    fn details(&self) -> String {
        let mut fields = Vec::from_iter(self.broker().map(|broker| format!("broker={broker}")));
        if let Some(step) = self.step() {
            let (from, to) = (ids(&step.from), ids(&step.to));
            fields.push(format!("partition={}, from={from}, to={to}", step.partition));
            let directory = step.directory.as_ref();
            fields.extend(directory.map(|(broker, path)| format!("broker={broker}, directory={path}")));
        }
        let (goal, reason) = self.cause();
        fields.extend(goal.map(|goal| format!("goal={goal}")));
        fields.push(format!("reason={reason}"));
        format!("{}: {}", self.action(), fields.join(", "))
    }

    fn action(&self) -> &'static str {
        match self {
            BalancerEvent::StepStarted(_) => "step started",
            BalancerEvent::StepCancelled { .. } => "step cancelled",
            BalancerEvent::BrokerForgotten(_) => "broker forgotten",
            BalancerEvent::VoterAdded(_) => "voter added",
            BalancerEvent::VoterRemoved(_) => "voter removed",
            BalancerEvent::ThrottlesRemoved => "throttles removed",
            BalancerEvent::Undecided => "changes may have been made",
        }
    }

    /// The goal and the reason.
    fn cause(&self) -> (Option<&'static str>, &str) {
        match self {
            BalancerEvent::StepStarted(step) => (Some(step.goal.name()), step.reason.as_str()),
            BalancerEvent::StepCancelled { step, reason } => (Some(step.goal.name()), reason.as_str()),
            BalancerEvent::BrokerForgotten(_) => (
                Some(config::BalanceGoal::Decommission.name()),
                "the decommissioned broker is empty and down",
            ),
            BalancerEvent::VoterAdded(_) | BalancerEvent::VoterRemoved(_) => (
                Some(config::BalanceGoal::Decommission.name()),
                "a voter is decommissioned",
            ),
            BalancerEvent::ThrottlesRemoved => (None, "the throttled reassignments have ended"),
            BalancerEvent::Undecided => (None, "the controller has not answered"),
        }
    }

    fn step(&self) -> Option<&StepStatus> {
        match self {
            BalancerEvent::StepStarted(step) | BalancerEvent::StepCancelled { step, .. } => Some(step),
            _ => None,
        }
    }

    fn broker(&self) -> Option<i32> {
        match self {
            BalancerEvent::BrokerForgotten(broker)
            | BalancerEvent::VoterAdded(broker)
            | BalancerEvent::VoterRemoved(broker) => Some(*broker),
            _ => None,
        }
    }
}

/// As in `[1,2,3]`.
fn ids(brokers: &[i32]) -> String {
    format!("{brokers:?}").replace(' ', "")
}

#[cfg(test)]
mod tests {
    use config::{AuditedEvents, BalanceGoal};
    use node::access::fixtures::run;
    use serde_json::Value;

    use super::*;

    fn step() -> StepStatus {
        StepStatus {
            topic: "orders".to_owned(),
            partition: 7,
            goal: BalanceGoal::Heal,
            reason: "broker 4 is down".to_owned(),
            from: vec![1, 4],
            to: vec![1, 2],
            directory: None,
            bytes: 10,
            copied_bytes: 0,
        }
    }

    /// Breaks in production: the balancer makes the broker create an audit topic that nobody has asked for, or the topic does not
    /// say why a replica has moved.
    #[test]
    fn the_topic_gets_every_step_if_changes_are_selected() {
        run(async {
            let audit = Audit::new(1);
            let started = BalancerEvent::StepStarted(step());
            started.record(&audit);
            assert_eq!(audit.trail().waiting_count(), 0);
            audit.select(AuditedEvents {
                changes: true,
                ..AuditedEvents::default()
            });
            let cancelled = BalancerEvent::StepCancelled {
                step: step(),
                reason: "broker 2 is down".to_owned(),
            };
            for event in [&started, &cancelled, &started, &BalancerEvent::BrokerForgotten(4)] {
                event.record(&audit);
            }
            let recorded: Vec<String> = audit.trail().peek(|records| {
                let read = records.map(|record| {
                    let value: Value = serde_json::from_str(&record.value).expect("JSON");
                    let text = |key: &str| value[key].as_str().unwrap_or("-").to_owned();
                    format!("{} {}", text("resource"), text("details"))
                });
                read.collect()
            });
            let start =
                "orders step started: partition=7, from=[1,4], to=[1,2], goal=heal, reason=broker 4 is down";
            let cancel = "orders step cancelled: partition=7, from=[1,4], to=[1,2], goal=heal, reason=broker 2 is down";
            let forget = "kafka-cluster broker forgotten: broker=4, goal=decommission, reason=the decommissioned broker is empty and down";
            assert_eq!(recorded, [start, cancel, start, forget]);
        });
    }
}
