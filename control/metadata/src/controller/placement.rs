//! Chooses the brokers of new partitions' replicas.
//!
//! Follows Kafka's striped placer: spread the replicas of a partition over racks first, prefer active brokers within a rack, and
//! never put an inactive broker first, because the first replica leads. A broker that is stopping or stopped counts like a crashed one, so
//! that a rolling restart prevents no topic. Kafka rotates leaders over racks; ringlog rotates them over brokers, since a rack of one broker
//! would otherwise lead as much as a rack of ten.
//!
//! The brokers form a list that alternates between racks, and lead partitions in turn. A broker assigns partitions to its
//! shards in turn, too. So after lcm(brokers, shards) partitions, the same pairs of broker and shard would repeat, and the
//! other shards would lead nothing. The list therefore rotates after each such cycle. Then no shard leads more than its even
//! share, if all brokers have equally many shards. The rotation is the digit sum of the cycle's number, which
//! spreads the leaders of brokers with more shards, too.
//!
//! With [`LeaderRanking`], that list has only the brokers of the best rack that has an active one. Cordoned brokers get no replicas,
//! unless an internal topic could not be created without them.

use std::collections::BTreeMap;

use super::balance::{is_cordoned, is_decommissioned};
use super::directories::DirectoryChoice;
use super::error::ApiError;
use super::internal_topics::InternalTopic;
use super::leader_ranking::LeaderRanking;
use crate::image::{BrokerImage, ClusterImage, PartitionImage, registered_shards};
use types::{BrokerId, ErrorCode, LeaderEpoch, PartitionEpoch};

/// A broker that can take replicas.
struct Seat {
    id: BrokerId,
    /// Number of its rack.
    rack: usize,
    /// See [`LeaderRanking::rank`].
    rank: usize,
    cordon: Cordon,
    is_active: bool,
    /// Replicas assigned to it that are not first.
    follower_count: usize,
}

/// Whether a broker takes new replicas, in the order in which an internal topic falls back on it.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cordon {
    Open,
    Cordoned,
    Decommissioned,
}

impl Cordon {
    fn of(image: &ClusterImage, broker: &BrokerImage) -> Cordon {
        match is_cordoned(image, broker) {
            false => Cordon::Open,
            true if is_decommissioned(image, broker.id) => Cordon::Decommissioned,
            true => Cordon::Cordoned,
        }
    }
}

/// Brokers in the order in which they take the replicas of one topic, active ones first.
pub(super) struct Placement {
    seats: Vec<Seat>,
    /// Indexes of the seats that lead partitions in turn.
    leaders: Vec<usize>,
    start: usize,
    /// Partitions after which the list rotates.
    cycle: usize,
    /// A broker has no seat because it is cordoned.
    omits_cordoned: bool,
}

impl Placement {
    /// `start` selects the broker that leads the first partition; any number is valid. `shard_count` is assumed if the brokers have
    /// registered none.
    pub(super) fn new(
        image: &ClusterImage,
        topic: &str,
        ranking: &LeaderRanking,
        start: u64,
        shard_count: usize,
    ) -> Self {
        // Without its internal topics, a cluster has no groups and no transactions.
        let is_internal = InternalTopic::is_one(topic) || topic == InternalTopic::SCHEMAS;
        let brokers = image.brokers().values().map(|broker| &**broker);
        let (usable, omitted): (Vec<&BrokerImage>, Vec<&BrokerImage>) =
            brokers.partition(|broker| is_internal || !is_cordoned(image, broker));
        let mut racks: BTreeMap<&Option<String>, usize> = BTreeMap::new();
        for broker in &usable {
            let next = racks.len();
            racks.entry(&broker.rack).or_insert(next);
        }
        let seat = |broker: &BrokerImage| Seat {
            id: broker.id,
            rack: racks.get(&broker.rack).copied().unwrap_or(0),
            rank: ranking.rank(image, broker.id),
            cordon: Cordon::of(image, broker),
            is_active: broker.is_active(),
            follower_count: 0,
        };
        let active = alternate_racks(usable.iter().copied().filter(|broker| broker.is_active()));
        let inactive = alternate_racks(usable.iter().copied().filter(|broker| !broker.is_active()));
        let seats: Vec<Seat> = active.into_iter().chain(inactive).map(seat).collect();
        let active = seats.iter().filter(|seat| seat.is_active);
        let merits = active.map(|seat| (seat.cordon, seat.rank));
        let best = merits.clone().min();
        let leaders = merits.enumerate().filter(|(_, merit)| Some(*merit) == best);
        let leaders: Vec<usize> = leaders.map(|(index, _)| index).collect();
        let leader_count = leaders.len().max(1);
        let registered = image
            .active_brokers()
            .filter_map(|broker| registered_shards(&broker.features));
        let shard_count = registered.min().unwrap_or(shard_count);
        Placement {
            seats,
            leaders,
            start: (start % (leader_count as u64)) as usize,
            cycle: least_common_multiple(leader_count, shard_count.max(1)),
            omits_cordoned: !omitted.is_empty(),
        }
    }

    /// Checks whether `replication_factor` replicas can be placed. The error has Kafka's words.
    pub(super) fn check(&self, replication_factor: usize) -> Result<(), ApiError> {
        let refuse = |reason: &str, or_cordoned: &str| {
            let or_cordoned = if self.omits_cordoned { or_cordoned } else { "" };
            Err(ApiError::new(
                ErrorCode::InvalidReplicationFactor,
                format!(
                    "Unable to replicate the partition {replication_factor} time(s): {reason}{or_cordoned}."
                ),
            ))
        };
        let registered = self.seats.len();
        if self.leaders.is_empty() {
            refuse(
                "All brokers are currently fenced",
                ", or have all their log directories cordoned",
            )
        } else if replication_factor > registered {
            let reason = format!(
                "The target replication factor of {replication_factor} cannot be reached because only \
                 {registered} broker(s) are registered"
            );
            refuse(
                &reason,
                " or some brokers have all their log directories cordoned",
            )
        } else {
            Ok(())
        }
    }

    /// Replicas of partition `number`, the leader first. Call [`Placement::check`] before.
    pub(super) fn replicas(&mut self, number: usize, replication_factor: usize) -> Vec<BrokerId> {
        let leader_count = self.leaders.len();
        let Some(round) = number.checked_div(leader_count) else {
            return Vec::new();
        };
        let rotation = digit_sum(number / self.cycle, leader_count);
        let leader = self.leaders[(self.start + number + rotation) % leader_count];
        let mut chosen = vec![leader];
        while chosen.len() < replication_factor {
            let Some(next) = self.next_follower(&chosen, round) else {
                break;
            };
            if let Some(seat) = self.seats.get_mut(next) {
                seat.follower_count += 1;
            }
            chosen.push(next);
        }
        let seats = chosen.into_iter().filter_map(|index| self.seats.get(index));
        seats.map(|seat| seat.id).collect()
    }

    /// The best broker for the next follower. It is open, in the rack with the fewest replicas of this partition,
    /// active, has few followers, and stands close after the leader in the list. The preferred distance
    /// differs by round, so that no two brokers share all their partitions. A rack that should lead gets one replica
    /// before the others do, so that it can take over.
    fn next_follower(&self, chosen: &[usize], round: usize) -> Option<usize> {
        let leader = chosen.first().copied()?;
        let in_rack = |rack: usize| {
            let seats = chosen.iter().filter_map(|index| self.seats.get(*index));
            seats.filter(|seat| seat.rack == rack).count()
        };
        let count = self.seats.len();
        let distance = |index: usize| {
            let behind = (index + count - leader - 1) % count;
            let others = count.saturating_sub(1).max(1);
            (behind + others - round % others) % others
        };
        let free = self
            .seats
            .iter()
            .enumerate()
            .filter(|(index, _)| !chosen.contains(index));
        let best = free.min_by_key(|(index, seat)| {
            let neighbour_count = in_rack(seat.rack);
            (
                seat.cordon,
                neighbour_count,
                !seat.is_active,
                if neighbour_count == 0 { seat.rank } else { 0 },
                seat.follower_count,
                distance(*index),
            )
        });
        best.map(|(index, _)| index)
    }
}

fn least_common_multiple(one: usize, other: usize) -> usize {
    let mut multiples = (1..=other).map(|factor| factor * one);
    multiples
        .find(|multiple| multiple.is_multiple_of(other))
        .unwrap_or(one)
}

/// Sum of the digits of `number` in base `base`.
fn digit_sum(mut number: usize, base: usize) -> usize {
    if base < 2 {
        return 0;
    }
    let mut sum = 0;
    while number > 0 {
        sum += number % base;
        number /= base;
    }
    sum
}

/// Takes one broker of each rack in turn. Brokers without a rack count as one rack.
fn alternate_racks<'a>(brokers: impl Iterator<Item = &'a BrokerImage>) -> Vec<&'a BrokerImage> {
    let mut racks: BTreeMap<&Option<String>, Vec<&BrokerImage>> = BTreeMap::new();
    for broker in brokers {
        racks.entry(&broker.rack).or_default().push(broker);
    }
    let longest = racks.values().map(Vec::len).max().unwrap_or(0);
    (0..longest)
        .flat_map(|index| racks.values().filter_map(move |rack| rack.get(index).copied()))
        .collect()
}

/// The first state of a partition with these replicas, led by the first active one of the best rack; `None` if none is active.
pub(super) fn new_partition(
    image: &ClusterImage,
    replicas: Vec<BrokerId>,
    ranking: &LeaderRanking,
    choice: &mut DirectoryChoice,
) -> Option<PartitionImage> {
    let is_active = |id: &BrokerId| image.broker(*id).is_some_and(|broker| broker.is_active());
    let isr: Vec<_> = replicas.iter().copied().filter(|id| is_active(id)).collect();
    let leader = ranking.preferred(image, &isr, &[])?;
    let directories = replicas.iter().map(|id| choice.choose(image, *id)).collect();
    Some(PartitionImage {
        replicas,
        directories,
        isr,
        leader: Some(leader),
        leader_epoch: LeaderEpoch(0),
        partition_epoch: PartitionEpoch(0),
        ..PartitionImage::default()
    })
}

/// Kafka's rules for manually assigned replicas. `replication_factor` is that of the topic's other
/// partitions, if known. The partition's `existing` replicas may stay, also on brokers that are cordoned or unregistered.
pub(super) fn check_manual(
    image: &ClusterImage,
    replicas: &[BrokerId],
    existing: &[BrokerId],
    replication_factor: Option<usize>,
) -> Result<(), ApiError> {
    let refuse = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    if replicas.is_empty() {
        return refuse("The manual partition assignment includes an empty replica list.".to_owned());
    }
    let mut sorted = replicas.to_vec();
    sorted.sort();
    let mut previous = None;
    for id in sorted {
        match image.broker(id) {
            _ if existing.contains(&id) => {}
            None => {
                return refuse(format!(
                    "The manual partition assignment includes broker {id}, but no such broker is registered."
                ));
            }
            Some(broker) if is_cordoned(image, broker) => {
                return refuse(format!(
                    "The manual partition assignment includes broker {id}, but all its log directories are cordoned."
                ));
            }
            Some(_) => {}
        }
        if previous == Some(id) {
            return refuse(format!(
                "The manual partition assignment includes the broker {id} more than once."
            ));
        }
        previous = Some(id);
    }
    match replication_factor {
        Some(expected) if expected != replicas.len() => refuse(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is not \
             consistent with previous partitions, which have {expected} replica(s).",
            replicas.len()
        )),
        _ => Ok(()),
    }
}
