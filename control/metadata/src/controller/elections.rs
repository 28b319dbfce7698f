//! Elections and ISR changes when brokers join, leave or fail.

use std::collections::BTreeSet;
use std::sync::Arc;

use uuid::Uuid;

use super::decider::Controller;
use super::directories::DirectoryChoice;
use super::features::all_report_logs;
use super::impairments::Link;
use super::leader_ranking::LeaderRanking;
use super::partition_change::{Election, Loss, PartitionChange};
use super::request::PreviousShutdown;
use crate::image::{ClusterImage, ConfigResource, LeaderRecovery, PartitionImage, TopicImage};
use crate::record::{PartitionChangeRecord, Record};
use config::{ConfigView, ElectionConfig, MinInsync, Overrides};
use types::{BrokerId, DirectoryId, PartitionId};

/// Background elections per tick, as in Kafka, so that they do not keep the store busy alone.
pub(super) const ELECTIONS_PER_GO: usize = 1_000;

/// A partition with its topic and id.
pub(super) type Found<'a> = (&'a Arc<TopicImage>, PartitionId, &'a Arc<PartitionImage>);

/// Brokers that may lead: the active ones, adjusted by the change that is being decided.
#[derive(Copy, Clone, Default)]
pub(super) struct Candidates<'a> {
    /// Fenced or shutting down after this change.
    pub without: Option<&'a BTreeSet<BrokerId>>,
    /// Unfenced after this change.
    pub with: Option<BrokerId>,
}

impl<'a> Candidates<'a> {
    pub(super) fn without(brokers: &'a BTreeSet<BrokerId>) -> Self {
        Candidates {
            without: Some(brokers),
            with: None,
        }
    }

    pub(super) fn may_lead(
        &self,
        image: &ClusterImage,
        partition: &PartitionImage,
        candidate: BrokerId,
    ) -> bool {
        if self.without.is_some_and(|without| without.contains(&candidate)) {
            return false;
        }
        let Some(broker) = image.broker(candidate) else {
            return false;
        };
        (self.with == Some(candidate) || broker.is_active()) && partition.has_directory_on(broker)
    }
}

/// Whether the broker's replica is known to be in none of these directories.
fn is_elsewhere(partition: &PartitionImage, broker: BrokerId, log_dirs: &[DirectoryId]) -> bool {
    partition.directory_of(broker).is_some_and(|directory| {
        directory == DirectoryId::LOST || !directory.is_reserved() && !log_dirs.contains(&directory)
    })
}

/// Whether the broker's replica may be in one of these directories.
fn may_be_in(partition: &PartitionImage, broker: BrokerId, log_dirs: &[DirectoryId]) -> bool {
    !log_dirs.is_empty() && !is_elsewhere(partition, broker, log_dirs)
}

/// The election configs of topics. Consecutive partitions of a topic share one lookup.
pub(super) struct ElectionConfigs<'a> {
    image: &'a ClusterImage,
    view: ConfigView<'a>,
    /// For topics without overrides.
    default: Option<ElectionConfig>,
    last: Option<(Uuid, ElectionConfig)>,
    /// Whether all leaders use the default of `min.insync.replicas`.
    all_default_min_insync: bool,
    compares_logs: bool,
    /// Whether any broker has a rack. If none has, no topic's [`LeaderRanking`] needs to be read.
    has_racks: bool,
    default_ranking: Option<LeaderRanking>,
    last_ranking: Option<(Uuid, LeaderRanking)>,
    /// Set for elections whose old leader may be alive.
    pub(super) broken_links: BTreeSet<Link>,
}

impl<'a> ElectionConfigs<'a> {
    pub(super) fn of(&mut self, topic: &TopicImage) -> ElectionConfig {
        if let Some((id, config)) = self.last
            && id == topic.id
        {
            return config;
        }
        let mut config = match self.image.config(&ConfigResource::topic(&topic.name)) {
            Some(overrides) => self.view.election(overrides),
            None => *self
                .default
                .get_or_insert_with(|| self.view.election(&Overrides::new())),
        };
        config.is_in_bucket &= !topic.is_internal();
        // Timeline otherwise: a follower leaves an ISR of two, and stays eligible. A leader of 0.7.0 acknowledges records alone, and
        // dies. The follower is elected without them. A rollback is safe, too: the election of such a leader ends all eligibility.
        if config.min_insync_replicas == MinInsync::ByReplicas && !self.all_default_min_insync {
            config.min_insync_replicas = MinInsync::Set(1);
        }
        self.last = Some((topic.id, config));
        config
    }

    pub(super) fn is_demoted(&mut self, broker: BrokerId) -> bool {
        self.default_ranking().is_demoted(broker)
    }

    fn default_ranking(&mut self) -> &LeaderRanking {
        self.default_ranking
            .get_or_insert_with(|| LeaderRanking::read(&self.view, &Overrides::new()))
    }

    fn ranking(&mut self, topic: &TopicImage) -> LeaderRanking {
        if !self.has_racks {
            return self.default_ranking().clone();
        }
        if let Some((id, racks)) = &self.last_ranking
            && *id == topic.id
        {
            return racks.clone();
        }
        let racks = match self.image.config(&ConfigResource::topic(&topic.name)) {
            Some(overrides) => LeaderRanking::read(&self.view, overrides),
            None => self.default_ranking().clone(),
        };
        self.last_ranking = Some((topic.id, racks.clone()));
        racks
    }

    /// The first replica in the best of the topic's racks that has one. Without such racks, it is the first replica.
    pub(super) fn preferred_leader(&mut self, (topic, _, partition): Found<'_>) -> Option<BrokerId> {
        let racks = self.ranking(topic);
        racks.preferred(self.image, &partition.replicas, &partition.removing_replicas)
    }

    /// Whether [`Election::Preferred`] may replace the partition's leader. Much cheaper than that election.
    fn has_better_leader(&mut self, found: Found<'_>) -> bool {
        let (topic, _, partition) = found;
        let preferred = self.preferred_leader(found);
        let Some(leader) = partition.leader.filter(|leader| Some(*leader) != preferred) else {
            return false;
        };
        let racks = self.ranking(topic);
        let rank = |id: BrokerId| racks.rank(self.image, id);
        let mut in_sync = partition.isr.iter().copied();
        in_sync.any(|id| Some(id) == preferred || rank(id) < rank(leader))
    }

    pub(super) fn change<'p>(&mut self, (topic, id, partition): Found<'p>) -> PartitionChange<'p> {
        let config = self.of(topic);
        let mut change = PartitionChange::new(topic.id, id, partition, config.min_insync_replicas);
        change.election = Election::of_topic(config.unclean_election);
        change.ranking = self.ranking(topic);
        let to_leader = self
            .broken_links
            .iter()
            .filter(|[_, leader]| Some(*leader) == partition.leader);
        change.cut_off.extend(to_leader.map(|[follower, _]| follower));
        change.is_in_bucket = config.is_in_bucket;
        change.compares_logs = self.compares_logs && partition.replicas.len() > 1;
        change
    }
}

impl Controller {
    /// Calls `decide` with the configs that elections depend on.
    pub(super) fn with_election_configs<T>(
        &self,
        image: &ClusterImage,
        decide: impl FnOnce(ElectionConfigs<'_>) -> T,
    ) -> T {
        self.with_config_view(image, |view| {
            decide(ElectionConfigs {
                image,
                view,
                default: None,
                last: None,
                all_default_min_insync: self.settings(image).all_default_min_insync,
                compares_logs: all_report_logs(image),
                has_racks: image.brokers().values().any(|broker| broker.rack.is_some()),
                default_ranking: None,
                last_ranking: None,
                broken_links: BTreeSet::new(),
            })
        })
    }

    /// Removes `brokers` as leaders and from every ISR. Writes one change per partition, however many of its
    /// replicas are affected. `is_meant` selects the partitions.
    pub(super) fn withdraw(
        &self,
        brokers: &BTreeSet<BrokerId>,
        image: &ClusterImage,
        broken_links: BTreeSet<Link>,
        is_meant: impl Fn(&Found<'_>) -> bool,
    ) -> Vec<Record> {
        let candidates = Candidates::without(brokers);
        let holds = |partition: &PartitionImage, broker: &BrokerId| {
            partition.isr.contains(broker) || partition.leader == Some(*broker)
        };
        self.with_election_configs(image, |mut configs| {
            configs.broken_links = broken_links;
            let mut records = Vec::new();
            for broker in brokers {
                // A partition of several of these brokers is handled once, with the first of them.
                let first_holder =
                    |partition: &PartitionImage| brokers.iter().find(|other| holds(partition, other));
                let found = image
                    .partitions_of(*broker)
                    .filter(|(_, _, partition)| first_holder(partition) == Some(broker));
                for found in found.filter(|found| is_meant(found)) {
                    let mut change = configs.change(found);
                    change.isr.retain(|member| !brokers.contains(member));
                    records.extend(build(change, image, found, candidates).map(Record::from));
                }
            }
            records
        })
    }

    /// A new process of `broker` has registered: removes its previous process as leader and from every ISR.
    ///
    /// After an unclean shutdown it is no longer eligible either, and leads only after a comparison of logs
    /// (KIP-966). A partition without other replicas stays with the broker. After an
    /// unclean shutdown it has no leader until the broker is unfenced. It then gets a new leader epoch, by
    /// which consumers notice the loss. After a clean shutdown nothing was lost, so a restart writes no
    /// record per partition.
    ///
    /// A replica in one of the `outdated` directories lacks the records of the previous process, so its log does not count as
    /// complete in that comparison.
    ///
    /// If the only replica of a tiered partition is outdated, or in none of the new process's `log_dirs`, it must recover from the
    /// bucket before it serves. Otherwise its log would give out the offsets of uploaded records again.
    pub(super) fn remove_previous_process(
        &self,
        broker: BrokerId,
        shutdown: PreviousShutdown,
        log_dirs: &[DirectoryId],
        outdated: &[DirectoryId],
        image: &ClusterImage,
    ) -> Vec<Record> {
        let without = BTreeSet::from([broker]);
        let candidates = Candidates::without(&without);
        let was_unclean = shutdown == PreviousShutdown::Unclean;
        self.with_election_configs(image, |mut configs| {
            let mut records = Vec::new();
            for found in image.partitions_of(broker) {
                let partition = found.2;
                let is_only_replica = partition.replicas.len() == 1;
                let is_touched = partition.isr.contains(&broker)
                    || partition.leader == Some(broker)
                    || was_unclean && partition.eligible_leader_replicas.contains(&broker)
                    || was_unclean && partition.last_known_elr.contains(&broker);
                let is_outdated = may_be_in(partition, broker, outdated);
                let is_lost = is_only_replica
                    && (is_outdated || is_elsewhere(partition, broker, log_dirs))
                    && configs.of(found.0).is_in_bucket;
                if !is_touched || is_only_replica && !was_unclean && !is_lost {
                    continue;
                }
                let mut change = configs.change(found);
                if is_lost {
                    change.recovery = LeaderRecovery::Recovering;
                }
                change.isr.retain(|member| *member != broker);
                if was_unclean && !is_only_replica {
                    let loss = match may_be_in(partition, broker, log_dirs) {
                        true if is_outdated => Loss::Records,
                        true => Loss::Process,
                        false => Loss::Directory,
                    };
                    change.unclean = Some((broker, loss));
                }
                records.extend(build(change, image, found, candidates).map(Record::from));
            }
            records
        })
    }

    /// A broker is unregistered: no partition waits for its replicas.
    pub(super) fn remove_unregistered(&self, broker: BrokerId, image: &ClusterImage) -> Vec<Record> {
        self.remove_previous_process(broker, PreviousShutdown::Unclean, &[], &[], image)
    }

    /// `broker` may lead again: elects it for leaderless partitions whose records it has.
    ///
    /// With eligible leader replicas (KIP-966), Kafka empties the ISR of a partition whose last replica
    /// leaves. After a clean shutdown the replica stays eligible; after an unclean one it is only the last
    /// known leader. A directory that Kafka stopped cleanly has every partition in the first state.
    pub(super) fn elect_returning(&self, broker: BrokerId, image: &ClusterImage) -> Vec<Record> {
        let candidates = Candidates {
            without: None,
            with: Some(broker),
        };
        self.with_election_configs(image, |mut configs| {
            let leaderless = image
                .partitions_of(broker)
                .filter(|(_, _, partition)| partition.leader.is_none());
            let changes = leaderless.filter_map(|found| {
                let change = configs.change(found);
                build(change, image, found, candidates).map(Record::from)
            });
            changes.collect()
        })
    }

    /// Removes the eligible replicas of partitions whose ISR now has `min.insync.replicas` members.
    pub(super) fn review_eligible_replicas(&self, image: &ClusterImage) -> Vec<Record> {
        self.with_election_configs(image, |mut configs| {
            let has_eligible = partitions(image).filter(|(_, _, partition)| {
                !partition.eligible_leader_replicas.is_empty() || !partition.last_known_elr.is_empty()
            });
            let changes = has_eligible.filter_map(|found| {
                let change = configs.change(found);
                build(change, image, found, Candidates::default()).map(Record::from)
            });
            changes.collect()
        })
    }

    /// Elects live replicas for leaderless partitions whose topics allow unclean elections. Also returns
    /// whether all were done.
    pub(super) fn elect_unclean_leaders(&self, image: &ClusterImage) -> (Vec<Record>, bool) {
        self.with_election_configs(image, |mut configs| {
            let changes = image.leaderless_partitions().filter_map(|found| {
                let change = configs.change(found);
                let is_allowed = change.election == Election::Unclean;
                let record = is_allowed.then(|| build(change, image, found, Candidates::default()))??;
                tracing::warn!(
                    topic = %found.0.name,
                    partition = found.1.0,
                    leader = record.leader.0,
                    "unclean election of a partition without leader"
                );
                Some(Record::from(record))
            });
            bounded(changes)
        })
    }

    /// Elects the preferred replica wherever it can lead and does not, or else one in a better rack. Also returns whether all were done.
    pub(super) fn elect_preferred_leaders(
        &self,
        image: &ClusterImage,
        broken_links: BTreeSet<Link>,
        just_restarted: &BTreeSet<BrokerId>,
    ) -> (Vec<Record>, bool) {
        self.with_election_configs(image, |mut configs| {
            configs.broken_links = broken_links;
            let changes = partitions(image).filter_map(|found| {
                let must_wait = |leader: BrokerId| just_restarted.contains(&leader);
                if !configs.has_better_leader(found) || configs.preferred_leader(found).is_some_and(must_wait)
                {
                    return None;
                }
                let mut change = configs.change(found);
                change.election = Election::Preferred;
                build(change, image, found, Candidates::default()).map(Record::from)
            });
            bounded(changes)
        })
    }
}

/// All partitions of the cluster.
fn partitions(image: &ClusterImage) -> impl Iterator<Item = Found<'_>> {
    image.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(move |(id, partition)| (topic, *id, partition))
    })
}

fn bounded(records: impl Iterator<Item = Record>) -> (Vec<Record>, bool) {
    let mut records = records.fuse();
    let some: Vec<_> = records.by_ref().take(ELECTIONS_PER_GO).collect();
    let is_all = some.len() < ELECTIONS_PER_GO;
    (some, is_all)
}

/// Builds a change that adds no replica.
pub(super) fn build(
    change: PartitionChange<'_>,
    image: &ClusterImage,
    (_, _, partition): Found<'_>,
    candidates: Candidates<'_>,
) -> Option<PartitionChangeRecord> {
    let may_lead = |broker| candidates.may_lead(image, partition, broker);
    change.build(image, &mut DirectoryChoice::default(), may_lead)
}
