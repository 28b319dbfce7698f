//! Checks the old cluster and finds the progress of earlier runs, before any topic becomes read-only.

use client::{
    AskError, Cluster, Commits, GroupType, OffsetSpec, Topic, TransactionWriter, list_offsets, refused,
    retry, text,
};
use config::MirrorPhase;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{MetadataRequest, TopicName};
use mirror::PromotedTopic;
use mirror::rollback::RollbackProgress;
use operations::topic::AddPartitions;
use operations::{Context, Operation};
use types::ErrorCode;

use super::scope::Scope;
use super::transfer::Gap;
use super::{groups, rejection};
use crate::copy::destination;
use crate::{CliError, output};

/// The first version of Metadata with the user's operations (KIP-430), and the bit of WRITE in them.
const VERSION_OF_OPERATIONS: i16 = 8;
const WRITE: i32 = 1 << 4;

/// A topic in both clusters.
pub struct TopicPair<'a> {
    pub promoted: &'a PromotedTopic,
    pub here: Topic,
    pub there: Topic,
    /// By partition.
    pub progress: Vec<RollbackProgress>,
}

impl TopicPair<'_> {
    /// Adds the progress of these partitions to the transaction.
    pub async fn save(
        &self,
        writer: &TransactionWriter<'_>,
        group: &str,
        partitions: &[i32],
    ) -> Result<(), AskError> {
        let commit = |index: &i32| {
            let progress = &self.progress[*index as usize];
            (*index, progress.old_end(), progress.to_json())
        };
        writer
            .add_commits(
                group,
                &self.promoted.name,
                &Vec::from_iter(partitions.iter().map(commit)),
            )
            .await
    }

    pub fn indexes(&self) -> Vec<i32> {
        (0..self.progress.len() as i32).collect()
    }
}

/// Stores the progress of every partition. So a read-only topic without progress has lost it, and is not copied a second time.
pub async fn pairs<'a>(
    scope: &'a Scope<'_>,
    old: &Cluster,
    writer: &TransactionWriter<'_>,
    may_append: bool,
) -> Result<Vec<TopicPair<'a>>, CliError> {
    let (id, mut pairs) = (scope.id(), Vec::new());
    let stored = groups::stable_commits(old, &id, GroupType::Classic).await?;
    for promoted in &scope.topics {
        let name = &promoted.name;
        let there = match old.topic(name).await {
            Ok(there) if promoted.has_source(there.id) => there,
            Ok(_) | Err(AskError::NoTopic { .. }) => {
                return Err(rejection(format!(
                    "the old cluster has deleted topic {name}; bring it back with `ringlog copy`, and name the others with --topic"
                )));
            }
            Err(error) => return Err(error.into()),
        };
        check_may_write(old, name).await?;
        let progress = find_progress(old, writer, promoted, &there, &stored, may_append).await?;
        warn_of_configs(scope.cluster, old, promoted).await?;
        pairs.push(TopicPair {
            promoted,
            here: scope.cluster.topic(name).await?,
            there,
            progress,
        });
    }
    for pair in pairs
        .iter_mut()
        .filter(|pair| pair.there.partitions.len() < pair.progress.len())
    {
        pair.there = Box::pin(grow(old, &pair.promoted.name, pair.progress.len())).await?;
    }
    // Few topics at a time, so that a distant cluster does not time the transaction out.
    for pairs in pairs.chunks(50) {
        for pair in pairs {
            pair.save(writer, &id, &pair.indexes()).await?;
        }
        writer.commit().await?;
    }
    Ok(pairs)
}

async fn find_progress(
    old: &Cluster,
    writer: &TransactionWriter<'_>,
    topic: &PromotedTopic,
    there: &Topic,
    stored: &Commits,
    may_append: bool,
) -> Result<Vec<RollbackProgress>, CliError> {
    let (name, promotion, mut found) = (&topic.name, topic.promotion(), Vec::new());
    let old_ends = list_offsets(old, name, &there.indexes(), OffsetSpec::Latest).await?;
    for (index, promoted_at) in (0..).zip(&topic.ends) {
        let known = stored
            .get(&(name.clone(), index))
            .and_then(|commit| RollbackProgress::parse(&commit.metadata, &promotion));
        let is_new = known.is_none();
        let progress = known.unwrap_or_else(|| RollbackProgress::new(promotion.clone(), promoted_at.0));
        let (end, expected) = (old_ends.get(&index).copied().unwrap_or(0), progress.old_end());
        let reason = if end < expected {
            format!("the old cluster has lost records: its log ends at offset {end}, and not at {expected}")
        } else if is_new && end > expected && topic.mark.is_in_rollback {
            "the progress of its rollback has expired or was deleted in the old cluster, so records could be appended twice".to_owned()
        } else if is_new
            && !may_append
            && matches!(
                topic.mark.phase,
                MirrorPhase::Promoted {
                    is_failover: true,
                    ..
                }
            )
        {
            "it has failed over; --discard gives up the records of a drill, and --append writes them to the old cluster".to_owned()
        } else if !may_append
            && !topic.mark.is_in_rollback
            && end > expected
            && (is_new
                || Box::pin(Gap::read(old, writer, there, index, expected..end))
                    .await?
                    .strays
                    .is_some())
        {
            format!(
                "the old cluster has other records from offset {expected} on; --append writes after them, and groups then repeat \
                 records; if a cancelled rollback has written them and its progress has expired, --append doubles them"
            )
        } else {
            found.push(progress);
            continue;
        };
        return Err(rejection(format!("cannot roll back {name}-{index}: {reason}")));
    }
    Ok(found)
}

/// The manual closes the old cluster with an ACL. If that is still there, neither cluster would take writes.
async fn check_may_write(old: &Cluster, name: &str) -> Result<(), AskError> {
    let request = MetadataRequest::default()
        .with_topics(Some(vec![
            MetadataRequestTopic::default().with_name(Some(TopicName(text(name)))),
        ]))
        .with_allow_auto_topic_creation(false)
        .with_include_topic_authorized_operations(true);
    retry(old.timeout(), async || {
        if old.any().await?.version_of::<MetadataRequest>()? < VERSION_OF_OPERATIONS {
            return Ok(());
        }
        let topics = old.ask_any(&request).await?.topics;
        // A negative number means that the broker does not tell them.
        match topics.iter().any(|topic| {
            topic.topic_authorized_operations > 0 && topic.topic_authorized_operations & WRITE == 0
        }) {
            true => refused(
                format!("WRITE on topic {name} in the old cluster"),
                ErrorCode::TopicAuthorizationFailed.code(),
                None,
            ),
            false => Ok(()),
        }
    })
    .await
}

async fn warn_of_configs(cluster: &Cluster, old: &Cluster, topic: &PromotedTopic) -> Result<(), AskError> {
    let name = &topic.name;
    let configs = destination::configs(cluster, name).await?;
    for doubt in destination::doubts(&configs, &destination::configs(old, name).await?) {
        output::warn(&format!("the old cluster's topic {name} has {doubt}"));
    }
    let value = |config: &str| destination::value(&configs, config).unwrap_or_default();
    let age_ms = reactor::wall_ms().saturating_sub(topic.mark.created_ms);
    if value("cleanup.policy").contains("compact")
        && value("delete.retention.ms")
            .parse::<i64>()
            .is_ok_and(|kept_ms| kept_ms < age_ms)
    {
        output::warn(&format!(
            "if topic {name} was promoted more than delete.retention.ms ago, it may have lost tombstones, \
             whose keys stay in the old cluster"
        ));
    }
    Ok(())
}

async fn grow(old: &Cluster, name: &str, total: usize) -> Result<Topic, CliError> {
    let request = AddPartitions {
        topic: name.to_owned(),
        total: total as i32,
        replica_assignment: None,
    };
    request.run(Context::unattended(old)).await?;
    let grown = retry(old.timeout(), async || {
        let topic = old.led_topic(name).await?;
        match topic.partitions.len() {
            count if count < total => Err(AskError::NoLeader {
                topic: topic.name,
                partition: count as i32,
            }),
            _ => Ok(topic),
        }
    });
    Ok(grown.await?)
}
