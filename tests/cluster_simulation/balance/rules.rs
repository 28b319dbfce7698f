//! The invariants that each image must keep. They use neither the planner nor the controller's checks.

use std::collections::BTreeSet;
use std::time::Duration;

use config::{BalanceChange, BalanceGoal, BalanceMode};
use metadata::controller::{decommissions, running_mark};
use metadata::image::{ClusterImage, ConfigResource, PartitionImage};
use reactor::Instant;
use reactor::sim::seeds::Violation;
use types::{BrokerId, DirectoryId, TopicIdPartition};

use super::history::{History, Move};
use super::images::{self, describe_partition, has_order, is_active, numbers, replica_count};
use super::settings::{COOLDOWN_TIME, DEAD, RATE_NAME, REPLICATION_FACTOR, SLOW};
use crate::invariants::{COOLDOWN, COPIES, CORDON, FEW, OPERATOR, OUTAGE, RACKS, STABLE};

/// A step may be planned from an image that was replaced so long before the controller writes the step.
const STALENESS: Duration = Duration::from_millis(500);
/// At the slow rate, a move of this age has more than four seconds of the rate left, so it is a large one.
const YOUNG: Duration = Duration::from_secs(3);
const INTO_MAX: usize = 2;
const OUT_OF_MAX: usize = 4;

/// The facts that the images lack.
#[derive(Default)]
pub struct Rules {
    /// The operator's last reassignment.
    pub assignment: Option<Assignment>,
    /// A controller that has lost its session for a moment starts a new balancer in the same epoch.
    pub may_forget_cooldowns: bool,
}

pub struct Assignment {
    pub asked_at: Instant,
    pub key: TopicIdPartition,
    pub target: BTreeSet<BrokerId>,
}

/// An invariant, and what it expects.
type Verdict = Result<(), (&'static str, String)>;

fn require(holds: bool, invariant: &'static str, expected: &str) -> Verdict {
    match holds {
        true => Ok(()),
        false => Err((invariant, expected.to_owned())),
    }
}

impl Rules {
    /// Checks the latest image, which has begun these moves.
    pub fn check(&self, history: &History, begun: &[Move]) -> Result<(), Violation> {
        let (before, after) = (history.previous(), &**history.image());
        let violation = |key, found: String, (invariant, expected): (&'static str, String)| Violation {
            invariant,
            text: format!(
                "expected {expected}, found {found}\nbefore: {}\nafter:  {}",
                describe_partition(before, key),
                describe_partition(after, key)
            ),
        };
        for (key, new) in images::partitions(after) {
            let old = images::partition(before, key);
            if old != Some(new) {
                let verdict = check_copies(old, new)
                    .and_then(|()| check_new_places(before, old, new))
                    .and_then(|()| old.map_or(Ok(()), |old| self.check_author(history, key, old, new)));
                verdict.map_err(|broken| violation(key, "this change".to_owned(), broken))?;
            }
        }
        for one in begun {
            let verdict = self.check_move(history, one);
            verdict.map_err(|broken| violation(one.key, history.describe_move(one), broken))?;
        }
        Ok(())
    }

    fn assigned(&self, key: TopicIdPartition, partition: &PartitionImage) -> Option<&Assignment> {
        let assignment = self.assignment.as_ref();
        assignment.filter(|one| one.key == key && one.target == images::target(partition))
    }

    /// Each change of the replicas is the operator's, or one that the balancer may make.
    fn check_author(
        &self,
        history: &History,
        key: TopicIdPartition,
        old: &PartitionImage,
        new: &PartitionImage,
    ) -> Verdict {
        if self.assigned(key, new).is_some() || old.replicas == new.replicas {
            return Ok(());
        }
        let before = history.previous();
        if old.is_reassigning() {
            let expected = "that the operator's reassignment keeps its target";
            return require(running_mark(before, key).is_some(), OPERATOR, expected);
        }
        if images::target(old) != images::target(new) {
            let expected = "a mark for a move that no operator has asked for";
            return require(running_mark(history.image(), key).is_some(), OPERATOR, expected);
        }
        let is_active = images::mode(before) != BalanceMode::Off || decommissions(before).next().is_some();
        require(is_active, OPERATOR, "the same order while the balancer is off")
    }

    fn check_move(&self, history: &History, one: &Move) -> Verdict {
        let (before, goal) = (history.previous(), one.mark.goal);
        let Some(old) = images::partition(before, one.key) else {
            return require(false, COPIES, "a partition that exists");
        };
        require(
            goal.mode() <= images::mode(before),
            OPERATOR,
            "a goal of the mode",
        )?;
        require(!old.is_reassigning(), OPERATOR, "no move of a moving partition")?;
        require(old.leader.is_some(), COPIES, "a leader to copy from")?;
        let is_ordered = old.replicas.iter().any(|id| has_order(before, *id));
        match goal {
            BalanceGoal::Decommission => require(is_ordered, OPERATOR, "a decommissioned replica")?,
            BalanceGoal::Heal if !is_ordered => check_healing(history, old)?,
            BalanceGoal::Racks | BalanceGoal::Leaders | BalanceGoal::Load => {
                let is_unstable = history.has_held(STALENESS, Duration::ZERO, |image| down_count(image) > 0);
                require(!is_unstable, STABLE, "no such move while a broker is down")?;
            }
            BalanceGoal::Heal | BalanceGoal::Disk | BalanceGoal::ReplicationFactor => {}
        }
        let target = match &one.mark.change {
            BalanceChange::Replicas { target, .. } => target,
            BalanceChange::Directory(place) | BalanceChange::Recreate(place) => {
                return check_place(before, (place.broker, place.directory));
            }
        };
        let are_active = one.added().into_iter().all(|id| is_active(before, id));
        require(are_active, CORDON, "targets that are active")?;
        check_few(history, one)?;
        if matches!(goal, BalanceGoal::Heal | BalanceGoal::Decommission) {
            return Ok(());
        }
        let racks = |brokers: &[BrokerId]| images::rack_count(before, brokers.iter().copied());
        require(
            racks(target) >= racks(&old.replicas),
            RACKS,
            "as many racks as before",
        )?;
        self.check_cooldowns(history, one, old)
    }

    /// Cooldowns are in the memory of one balancer.
    fn check_cooldowns(&self, history: &History, one: &Move, old: &PartitionImage) -> Verdict {
        let epoch = history.image().position().epoch;
        let is_in_cooldown_since = |time: Instant| {
            let age = one.began.saturating_since(time);
            let has_run = |image: &ClusterImage| {
                image.position().epoch == epoch && images::mode(image) != BalanceMode::Off
            };
            !self.may_forget_cooldowns
                && age + STALENESS < COOLDOWN_TIME
                && history.has_held(age, Duration::ZERO, has_run)
        };
        let is_assigned = self
            .assigned(one.key, old)
            .is_some_and(|assignment| is_in_cooldown_since(assignment.asked_at));
        require(!is_assigned, OPERATOR, "that the operator's assignment stays")?;
        let has_finished = |earlier: &Move| {
            let added = earlier.added();
            !added.is_empty() && added.iter().all(|id| old.replicas.contains(id))
        };
        let mut of_partition = history.moves.iter().rev().filter(|other| other.key == one.key);
        let has_moved = of_partition
            .nth(1)
            .is_some_and(|last| has_finished(last) && is_in_cooldown_since(last.began));
        let is_rebalancing = one.mark.goal == BalanceGoal::Load;
        require(
            !(is_rebalancing && has_moved),
            COOLDOWN,
            "no second move within 36 windows",
        )
    }
}

fn check_copies(old: Option<&PartitionImage>, new: &PartitionImage) -> Verdict {
    let has_factor = images::target(new).len() == REPLICATION_FACTOR
        && new.original_replicas().count() >= REPLICATION_FACTOR;
    require(
        has_factor,
        COPIES,
        "three replicas before and after the reassignment",
    )?;
    let original = Vec::from_iter(old.into_iter().flat_map(|old| old.original_replicas()));
    let has_removed = original.iter().any(|id| !new.replicas.contains(id));
    let are_in_sync = new
        .replicas
        .iter()
        .all(|id| original.contains(id) || new.isr.contains(id));
    let expected = "that the added replicas are in sync when others are removed";
    require(!has_removed || are_in_sync, COPIES, expected)
}

fn check_new_places(before: &ClusterImage, old: Option<&PartitionImage>, new: &PartitionImage) -> Verdict {
    images::places(new)
        .filter(|(broker, _)| old.is_none_or(|old| !old.replicas.contains(broker)))
        .try_for_each(|place| check_place(before, place))
}

fn check_place(image: &ClusterImage, (broker, directory): (BrokerId, DirectoryId)) -> Verdict {
    let is_ordered = decommissions(image).any(|order| {
        let directories = &order.directories;
        order.broker == broker
            && (directories.is_empty() || directories.iter().any(|one| one.id == directory))
    });
    let expected = format!("no new replica where broker {broker} is being emptied");
    require(!is_ordered, CORDON, &expected)
}

/// A new controller counts an absence from its own start. Absences add up between brief returns.
fn check_healing(history: &History, old: &PartitionImage) -> Verdict {
    let epoch = history.image().position().epoch;
    let is_dead = |broker: &BrokerId| {
        let is_down = |image: &ClusterImage| image.position().epoch == epoch && is_impaired(image, *broker);
        // The balancer may see both the start and the end of the absence late.
        !history.has_held(STALENESS, Duration::ZERO, |image| !is_down(image))
            && history.time_held(DEAD / 6 + STALENESS, is_down) >= DEAD - 2 * STALENESS
    };
    let expected = format!("a replica that this controller has seen down for {DEAD:?}");
    require(old.replicas.iter().any(is_dead), OUTAGE, &expected)?;
    let had_mass_outage = history.has_held(STALENESS, Duration::ZERO, is_mass_outage);
    let expected = "no healing while a rack or more than a third of the brokers is down";
    require(!had_mass_outage, OUTAGE, expected)
}

/// Whether the broker is down, or has replicas in a failed log directory.
fn is_impaired(image: &ClusterImage, broker: BrokerId) -> bool {
    let mut places = images::partitions(image).flat_map(|(_, partition)| images::places(partition));
    !is_active(image, broker) || places.any(|place| place.0 == broker && !images::is_online(image, place))
}

/// A broker that is empty or decommissioned is not missed.
fn is_down(image: &ClusterImage, broker: BrokerId) -> bool {
    let is_fenced = image.broker(broker).is_some_and(|found| found.fenced);
    is_fenced && replica_count(image, broker) > 0 && !has_order(image, broker)
}

fn down_count(image: &ClusterImage) -> usize {
    image.brokers().keys().filter(|id| is_down(image, **id)).count()
}

fn is_mass_outage(image: &ClusterImage) -> bool {
    let brokers = Vec::from_iter(image.brokers().keys().copied());
    let is_rack_down = |rack: &str| {
        let mut members = brokers.clone();
        members.retain(|id| images::rack(image, *id) == Some(rack));
        members.len() >= 2 && members.iter().all(|id| is_down(image, *id))
    };
    let mut racks = brokers.iter().filter_map(|id| images::rack(image, *id));
    3 * down_count(image) > brokers.len() || racks.any(is_rack_down)
}

/// Counts only the moves that are certainly large.
fn check_few(history: &History, one: &Move) -> Verdict {
    let (after, slow) = (&**history.image(), SLOW.to_string());
    let is_slow = |image: &ClusterImage| {
        images::config_of(image, &ConfigResource::all_brokers(), RATE_NAME) == Some(slow.as_str())
    };
    let is_large = |other: &&Move| {
        let age = one.began.saturating_since(other.began);
        age <= YOUNG
            && !other.added().is_empty()
            && images::is_large(after, other.key)
            && running_mark(after, other.key).as_ref() == Some(&other.mark)
            && history.has_held(age, Duration::ZERO, is_slow)
    };
    if !is_large(&one) {
        return Ok(());
    }
    let large = Vec::from_iter(history.moves.iter().filter(is_large));
    // A move that was cancelled and begun again is listed twice.
    let partitions_of = |is_counted: &dyn Fn(&Move) -> bool| {
        let counted = large.iter().filter(|other| is_counted(other));
        BTreeSet::from_iter(counted.map(|other| other.key.partition.0))
    };
    for broker in one.added() {
        let into = partitions_of(&|other: &Move| other.added().contains(&broker));
        let expected =
            format!("at most {INTO_MAX} large moves into broker {broker} instead of partitions {into:?}");
        require(into.len() <= INTO_MAX, FEW, &expected)?;
    }
    let leader = |other: &Move| images::partition(after, other.key).and_then(|partition| partition.leader);
    let out_of = partitions_of(&|other: &Move| leader(other) == leader(one));
    let source = numbers(leader(one).as_ref());
    let expected =
        format!("at most {OUT_OF_MAX} large moves out of {source:?} instead of partitions {out_of:?}");
    require(out_of.len() <= OUT_OF_MAX, FEW, &expected)
}
