//! The plan of a restore. Making it changes nothing, and finds the changes that the new cluster would reject.

use client::{Cluster, ConfigSource, NewTopic, Resource};
use config::{RESTORED, Restored, WANTED_REPLICAS};
use futures_util::{StreamExt, TryStreamExt, stream};
use metadata::controller::InternalTopic;
use operations::listed;
use tiered::bucket::Bucket;
use tiered::format::backup::{Configs, SavedRecords};
use types::LeaderEpoch;

use super::destination::Destination;
use super::offsets::PlannedOffsets;
use super::settings::is_of_one_broker;
use super::source::Source;
use super::topic::{OldTopic, TOPICS_AT_ONCE};
use super::{acls, deleted};
use crate::CliError;

/// By default, a cluster whose groups commit offsets writes a backup every ten minutes.
const RECENT_MS: i64 = 15 * 60 * 1000;

/// The options of a restore, as the operator gave them.
pub struct Order<'a> {
    pub scope: Scope<'a>,
    pub mode: Mode,
    pub replication_factor: Option<i16>,
    pub topic_ids: &'a [String],
    pub is_without_acls: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Real,
    /// The bucket is only read, and the old cluster keeps it.
    Drill,
}

#[derive(Clone, Copy)]
pub enum Scope<'a> {
    Topic(&'a str),
    Cluster {
        left_out: &'a [String],
        wants_newest_offsets: bool,
    },
}

impl<'a> Scope<'a> {
    pub fn topic(self) -> Option<&'a str> {
        match self {
            Scope::Topic(name) => Some(name),
            Scope::Cluster { .. } => None,
        }
    }

    fn includes(self, topic: &str) -> bool {
        match self {
            Scope::Topic(name) => name == topic,
            Scope::Cluster { left_out, .. } => left_out.iter().all(|name| name != topic),
        }
    }
}

pub struct Plan {
    pub source: Source,
    pub mode: Mode,
    /// Sorted by name.
    pub topics: Vec<PlannedTopic>,
    /// The topics that a drill leaves out, because it cannot write their repairs.
    pub damaged: Vec<OldTopic>,
    /// The latest backup or upload that was read. `None` also if an earlier run has restored topics.
    pub last_write_ms: Option<i64>,
    /// `None`: only a topic is restored.
    pub cluster: Option<PlannedCluster>,
}

pub struct PlannedCluster {
    pub offsets: PlannedOffsets,
    pub is_without_acls: bool,
    pub left_out: Vec<String>,
}

pub struct PlannedTopic {
    pub old: OldTopic,
    pub action: Action,
    pub replication_factor: i16,
    pub configs: Configs,
    /// Names of the configs in which a topic that is kept differs from the backup.
    pub differing: Vec<String>,
    /// Partitions that had uploads, and have no object any more.
    pub gone: Vec<i32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Create the topic, with its records in the bucket.
    Restore,
    /// The bucket has no records of it.
    CreateEmpty,
    /// An earlier run has created it. Without records in the bucket, it may also be another topic of that name.
    Keep(Option<Restored>),
}

impl Plan {
    pub async fn make(
        cluster: &Cluster,
        bucket: &Bucket,
        destination: &Destination,
        mut source: Source,
        order: &Order<'_>,
    ) -> Result<Plan, CliError> {
        let (scope, replication_factor) = (order.scope, order.replication_factor);
        if source.is_destination {
            deleted::check_owner(bucket, &source.cluster_id).await?;
        } else if !order.is_without_acls {
            acls::check(cluster, &source, scope.topic()).await?;
        }
        if let Scope::Cluster { left_out, .. } = scope
            && let Some(name) = left_out.iter().find(|name| !source.has(name))
        {
            return Err(CliError::Restore(format!(
                "--without-topic: cluster {} had no topic {name:?}",
                source.cluster_id
            )));
        }
        let old = OldTopic::find(bucket, &source, |name| scope.includes(name), order.topic_ids).await?;
        if !source.is_destination {
            deleted::check_not_deleted(destination, &old)?;
        }
        let is_gone = |topic: &OldTopic| topic.is_deleted && topic.uploaded.is_empty();
        if let Some(name) = scope.topic()
            && old
                .iter()
                .all(|topic| topic.saved.records == SavedRecords::None || is_gone(topic))
        {
            return Err(CliError::Restore(format!(
                "the bucket has no records of topic {name}: it was deleted, or was neither tiered nor compacted"
            )));
        }
        let needs_repair = |topic: &OldTopic| {
            topic
                .uploaded
                .iter()
                .any(|partition| partition.damage.needs_repair())
        };
        let (damaged, old): (Vec<_>, Vec<_>) = old
            .into_iter()
            .partition(|topic| order.mode == Mode::Drill && needs_repair(topic));
        let uploads = source.uploads(bucket).await?;
        let broker_count = i16::try_from(destination.broker_count).unwrap_or(i16::MAX);
        if replication_factor.is_some_and(|wanted| wanted > broker_count) {
            return Err(CliError::Usage(format!(
                "--replication-factor exceeds the number of brokers, {broker_count}"
            )));
        }
        // A schema registry refuses its topic without configs.
        let is_free =
            |name: &&str| *name != InternalTopic::SCHEMAS && !destination.topics.contains_key(*name);
        let (mut defaults, default_factor) =
            match old.iter().map(|topic| topic.saved.name.as_str()).find(is_free) {
                Some(name) => {
                    let without_factor = NewTopic {
                        replication_factor: -1,
                        ..probe(name)
                    };
                    let default_factor = cluster.replication_factor_of(without_factor).await?;
                    (cluster.validate_topic(probe(name)).await?, default_factor)
                }
                None => (Configs::new(), None),
            };
        // The restore of the brokers' configs changes these defaults before the topics are created.
        for saved in source
            .metadata
            .configs
            .iter()
            .filter(|saved| !is_of_one_broker(saved))
        {
            defaults.retain(|name, _| !saved.values.contains_key(&format!("log.{name}")));
        }
        let planned = stream::iter(old).map(async |old| {
            let name = old.saved.name.clone();
            let Some(action) = action(cluster, destination, &old, order.mode).await? else {
                return Ok::<_, CliError>(Err(name));
            };
            let differing = match action {
                Action::Keep(None) => differing(cluster, &old).await?,
                _ => Vec::new(),
            };
            let had_uploads = uploads
                .of(&old.saved.folder)
                .filter(|_| action == Action::Restore);
            let (saved_factor, mut configs) = (old.saved.replication_factor, old.configs(&defaults));
            let fitting = saved_factor.min(broker_count).max(default_factor.unwrap_or(1));
            if replication_factor.is_none() && fitting < saved_factor {
                configs.insert(WANTED_REPLICAS.to_owned(), saved_factor.to_string());
            }
            Ok(Ok(PlannedTopic {
                gone: had_uploads
                    .filter(|index| old.partition(*index).is_none())
                    .collect(),
                differing,
                action,
                replication_factor: replication_factor.unwrap_or(fitting),
                configs,
                old,
            }))
        });
        let planned: Vec<_> = planned.buffered(TOPICS_AT_ONCE).try_collect().await?;
        let taken: Vec<&String> = planned.iter().filter_map(|topic| topic.as_ref().err()).collect();
        if !taken.is_empty() {
            let taken = listed("topic", &taken);
            return Err(CliError::Restore(match source.is_destination {
                true => format!(
                    "the cluster has a new {taken}, which a client may have created: keep clients away, save its records with \
                     `ringlog copy`, and delete it first"
                ),
                false => format!(
                    "the new cluster already has {taken}, not from this backup: keep clients away, and delete it first"
                ),
            }));
        }
        let topics: Vec<PlannedTopic> = planned.into_iter().flatten().collect();
        let checks = stream::iter(&topics).map(|topic| topic.validate(cluster, order.mode));
        checks.buffered(TOPICS_AT_ONCE).try_collect::<()>().await?;
        let partitions = topics.iter().flat_map(|topic| &topic.old.uploaded);
        let mut last_write_ms = partitions
            .filter_map(|partition| partition.uploaded_ms)
            .max()
            .max(source.saved_ms);
        let whole = match scope {
            Scope::Topic(_) => None,
            Scope::Cluster {
                left_out,
                wants_newest_offsets,
            } => {
                let mut offsets = PlannedOffsets::newest(bucket, &mut source, &topics).await?;
                last_write_ms = last_write_ms.max(offsets.newest_ms);
                if !wants_newest_offsets {
                    offsets.make_safe(bucket, &mut source, &topics).await?;
                }
                Some(PlannedCluster {
                    offsets,
                    is_without_acls: order.is_without_acls,
                    left_out: left_out.to_vec(),
                })
            }
        };
        let is_repeated = topics
            .iter()
            .any(|topic| matches!(topic.action, Action::Keep(Some(_))));
        Ok(Plan {
            source,
            mode: order.mode,
            topics,
            damaged,
            last_write_ms: last_write_ms.filter(|_| !is_repeated),
            cluster: whole,
        })
    }

    /// The seconds since the old cluster's last write, if it may still run and this restore would fence it.
    pub fn recent_write_s(&self) -> Option<i64> {
        let age_ms = reactor::wall_ms().saturating_sub(self.last_write_ms?).max(0);
        let fences = self.mode == Mode::Real && !self.source.is_destination;
        (fences && age_ms < RECENT_MS).then_some(age_ms / 1000)
    }
}

/// `None`: the new cluster has another topic of that name.
async fn action(
    cluster: &Cluster,
    destination: &Destination,
    old: &OldTopic,
    mode: Mode,
) -> Result<Option<Action>, CliError> {
    let (saved, name) = (&old.saved, &old.saved.name);
    Ok(match (destination.topics.get(name), saved.records) {
        (None, SavedRecords::None) => Some(Action::CreateEmpty),
        (None, _) => Some(Action::Restore),
        (Some(count), SavedRecords::None) => {
            let has_partitions = i32::try_from(*count).is_ok_and(|count| count >= saved.partition_count);
            has_partitions.then_some(Action::Keep(None))
        }
        (Some(_), _) => {
            let configs = cluster.configs(&Resource::Topic(name.clone())).await?;
            let restored = configs.into_iter().find(|config| config.name == RESTORED);
            let restored = restored.and_then(|config| Restored::parse(&config.value?).ok());
            // The topic of a drill never uploads, so a real restore must not keep it.
            let own = restored.filter(|restored| {
                restored.prefix == saved.folder && restored.is_drill() == (mode == Mode::Drill)
            });
            own.map(|restored| Action::Keep(Some(restored)))
        }
    })
}

/// The configs that have another value in the new cluster's topic, or are set only there.
async fn differing(cluster: &Cluster, old: &OldTopic) -> Result<Vec<String>, CliError> {
    let wanted = old.configs(&Configs::new());
    let present = cluster.configs(&Resource::Topic(old.saved.name.clone())).await?;
    let differing = present
        .into_iter()
        .filter(|config| match wanted.get(&config.name) {
            Some(value) => config.value.as_ref() != Some(value),
            None => config.source == ConfigSource::Topic && config.name != WANTED_REPLICAS,
        });
    Ok(differing.map(|config| config.name).collect())
}

/// A topic without configs, which any cluster can have.
fn probe(name: &str) -> NewTopic<'_> {
    NewTopic {
        partitions: 1,
        replication_factor: 1,
        ..NewTopic::named(name)
    }
}

impl PlannedTopic {
    /// A refusal must come before the old cluster is fenced.
    async fn validate(&self, cluster: &Cluster, mode: Mode) -> Result<(), CliError> {
        let restored = match self.action {
            Action::Keep(_) => return Ok(()),
            Action::CreateEmpty => None,
            Action::Restore => Some(Restored {
                generation: u64::from(mode == Mode::Real),
                leader_epoch: 0,
                producer_id: 0,
                prefix: self.old.saved.folder.clone(),
            }),
        };
        cluster
            .validate_topic(self.request(&self.all_configs(restored.as_ref())))
            .await?;
        Ok(())
    }

    pub fn all_configs(&self, restored: Option<&Restored>) -> Vec<(String, String)> {
        let restored = restored.map(|restored| (RESTORED.to_owned(), restored.to_string()));
        self.configs.clone().into_iter().chain(restored).collect()
    }

    pub fn request<'a>(&'a self, configs: &'a [(String, String)]) -> NewTopic<'a> {
        NewTopic {
            name: &self.old.saved.name,
            partitions: self.old.saved.partition_count,
            replication_factor: self.replication_factor,
            assignment: &[],
            configs,
        }
    }

    /// The offset after the last restored record of a partition, as far as the plan knows.
    pub fn end(&self, index: i32) -> i64 {
        let uploaded = self.old.partition(index);
        let end = uploaded.and_then(|uploaded| match &self.action {
            Action::Restore => Some(uploaded.end),
            Action::Keep(Some(restored)) => Some(uploaded.end_before(LeaderEpoch(restored.leader_epoch))),
            Action::CreateEmpty | Action::Keep(None) => None,
        });
        end.map_or(0, |end| end.0)
    }
}
