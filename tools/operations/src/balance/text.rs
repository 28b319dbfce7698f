//! The balancer's status as short texts, which the commands and the console share.

use balancer::{DecommissionStatus, Obstacle, Status, Steps};
use config::{BalanceGoal, BalanceMode, BalanceSettings, Unit};

use super::{Ordered, Place, Stage};
use crate::number::{self, counted};
use crate::{Style, units};

/// The advice for empty log directories that may hold the metadata log.
pub const KEEP_FIRST_DIRECTORY: &str = "keep the first directory of log.dirs, which holds the metadata log; any other may be removed, \
                                        with a restart of the broker";

/// The value of `ringlog.balance`.
pub fn mode(mode: BalanceMode) -> &'static str {
    match mode {
        BalanceMode::Off => "off",
        BalanceMode::Heal => "heal",
        BalanceMode::On => "on",
    }
}

/// Describes what the balancer does with these settings.
pub fn duty(settings: &BalanceSettings) -> String {
    let dead = units::shortest(settings.dead.as_millis() as u64, Unit::Milliseconds);
    let healing = format!(
        "it replaces replicas that were down for {dead}, relieves disks above {} %",
        settings.disk_percent
    );
    match settings.mode {
        BalanceMode::Off => {
            "the balancer is off: it moves replicas only for a decommission, or for a topic that grows"
                .to_owned()
        }
        BalanceMode::Heal => format!("the balancer heals: {healing}, and repairs racks"),
        BalanceMode::On => {
            format!("the balancer is on: {healing}, repairs racks, and balances leaders, bytes and traffic")
        }
    }
}

pub fn goal(goal: BalanceGoal) -> &'static str {
    match goal {
        BalanceGoal::Heal => "healing",
        BalanceGoal::Decommission => "the decommission",
        BalanceGoal::Disk => "the relief of full disks",
        BalanceGoal::ReplicationFactor => "the growth of topics",
        BalanceGoal::Racks => "the repair of racks",
        BalanceGoal::Leaders => "the balance of leaders",
        BalanceGoal::Load => "the balance of load",
    }
}

/// `on, 2 running, 10 planned, 1 decommission`
pub fn summary(status: &Status) -> String {
    let mut parts = vec![
        mode(status.settings.mode).to_owned(),
        format!("{} running", number::grouped(status.running.len() as u64)),
        format!("{} planned", number::grouped(status.planned.count as u64)),
    ];
    let rare = [
        (status.decommissions.len(), "decommission"),
        (status.obstacles.len(), "obstacle"),
    ];
    parts.extend(
        rare.into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, noun)| counted(count, noun)),
    );
    parts.join(", ")
}

/// `10 steps, 1.2 GB to copy`
pub fn steps(steps: &Steps) -> String {
    format!(
        "{}, {} to copy",
        counted(steps.count, "step"),
        number::bytes(steps.bytes)
    )
}

/// `12 replicas (1.2 GB)`
pub fn replicas(count: usize, bytes: u64) -> String {
    format!("{} ({})", counted(count, "replica"), number::bytes(bytes))
}

/// The state of a decommission, and the operator's next step.
pub fn decommission(order: &DecommissionStatus) -> (Style, String) {
    let (is, it) = if order.directories.len() > 1 {
        ("are", "them")
    } else {
        ("is", "it")
    };
    let state = match (order.replica_count, order.directories.is_empty(), order.is_up) {
        (0, true, true) => "empty: stop it now; the cluster then unregisters it".to_owned(),
        (0, true, false) => "empty and down: the cluster unregisters it shortly".to_owned(),
        (0, false, _) if order.may_hold_metadata_log => format!("empty: {KEEP_FIRST_DIRECTORY}"),
        (0, false, _) => format!("empty: remove {it} from log.dirs, and restart the broker"),
        (1, ..) => format!("being decommissioned: {} is left", replicas(1, order.bytes)),
        (count, ..) => format!("being decommissioned: {} are left", replicas(count, order.bytes)),
    };
    let style = if order.replica_count == 0 {
        Style::Good
    } else {
        Style::Plain
    };
    (style, format!("{} {is} {state}", Place::of(order)))
}

/// A line for each place.
pub fn ordered(ordered: &Ordered) -> Vec<(Style, String)> {
    let line = |place: &Place| match (ordered.stage, place.order(&ordered.status)) {
        (Stage::Valid, _) => (
            Style::Good,
            format!("{place} can be decommissioned; nothing was changed"),
        ),
        // Also after the cancellation of a directory whose whole broker is decommissioned.
        (_, Some(order)) => decommission(order),
        (Stage::Begun, None) => (Style::Plain, format!("{place} is being decommissioned")),
        (Stage::Done, None) => (Style::Good, format!("{place} is decommissioned and unregistered")),
        (Stage::Cancelled, None) => (
            Style::Plain,
            format!(
                "{place} is not being decommissioned any more; replicas that have moved stay where they are"
            ),
        ),
    };
    match (ordered.places.is_empty(), ordered.stage) {
        (true, Stage::Cancelled) => vec![(Style::Plain, "nothing to cancel".to_owned())],
        (true, _) => vec![(Style::Plain, "nothing to decommission".to_owned())],
        (false, _) => ordered.places.iter().map(line).collect(),
    }
}

/// `healing waits`, `the decommission is blocked`
pub fn obstacle(obstacle: &Obstacle) -> (Style, String) {
    match obstacle.cause.is_transient() {
        true => (Style::Plain, format!("{} waits", goal(obstacle.goal))),
        false => (Style::Warning, format!("{} is blocked", goal(obstacle.goal))),
    }
}

/// The partitions that an obstacle holds up, if it is about partitions.
pub fn held_up(obstacle: &Obstacle) -> Option<String> {
    let count = counted(obstacle.partition_count, "partition");
    let names = Vec::from_iter(
        obstacle
            .partitions
            .iter()
            .map(|(topic, index)| format!("{topic}-{index}")),
    );
    match (obstacle.partition_count, names.len()) {
        (0, _) => None,
        (_, 0) => Some(count),
        (all, named) if named < all => Some(format!("{count}, such as {}", names.join(", "))),
        _ => Some(format!("{count}: {}", names.join(", "))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fixtures::{self, order};
    use super::*;

    /// Breaks in production: the operator stops a broker that is not empty, or removes the directory with the metadata log.
    #[test]
    fn the_next_step_fits_the_decommission() {
        let text = |order| decommission(&order).1;
        assert_eq!(
            text(order(4, &[], 12)),
            "broker 4 is being decommissioned: 12 replicas (12.0 kB) are left"
        );
        assert_eq!(
            text(order(4, &[], 0)),
            "broker 4 is empty: stop it now; the cluster then unregisters it"
        );
        assert_eq!(
            text(order(4, &["/a", "/b"], 0)),
            "log directories /a, /b of broker 4 are empty: remove them from log.dirs, and restart the broker"
        );
        let first = DecommissionStatus {
            may_hold_metadata_log: true,
            ..order(4, &["/a"], 0)
        };
        assert!(text(first).contains("is empty: keep the first directory of log.dirs"));
    }

    /// Breaks in production: the operator repairs the listed partitions, and believes that they were all.
    #[test]
    fn an_incomplete_list_of_partitions_says_so() {
        let mut found = fixtures::obstacle(None);
        assert_eq!(held_up(&found).as_deref(), Some("2 partitions, such as t-1"));
        found.partition_count = 1;
        assert_eq!(held_up(&found).as_deref(), Some("1 partition: t-1"));
    }
}
