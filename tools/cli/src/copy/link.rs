//! The two topics of a copy, and the group that stores its checkpoints.

use std::collections::BTreeMap;

use client::{AskError, Cluster, GroupType, Topic};
use types::LeanCollect;

use super::checkpoint::Checkpoint;

/// A commit is one batch of `__consumer_offsets`. With at most 4 kB for each partition, it stays below a megabyte.
const COMMIT_PARTITIONS_MAX: usize = 200;

/// A topic in its cluster.
pub struct Side<'a> {
    pub cluster: &'a Cluster,
    pub topic: Topic,
    /// Differs between topics of the same name: the topic's id, or before Kafka 2.8 that of its cluster.
    pub id: String,
}

impl<'a> Side<'a> {
    pub async fn new(cluster: &'a Cluster, topic: Topic) -> Result<Side<'a>, AskError> {
        let id = match topic.id.is_nil() {
            true => cluster
                .metadata(Some(&[]))
                .await?
                .cluster_id
                .unwrap_or_default()
                .to_string(),
            false => topic.id.simple().to_string(),
        };
        Ok(Side { cluster, topic, id })
    }
}

pub struct Link<'a> {
    pub source: Side<'a>,
    pub destination: Side<'a>,
    /// In the destination's cluster. It has an offset for each partition of the destination, with the checkpoint as its metadata.
    pub group: String,
    /// Begins each checkpoint. Those of other topics, also of deleted ones with the same names, do not count.
    label: String,
}

impl<'a> Link<'a> {
    pub fn new(source: Side<'a>, destination: Side<'a>, group: Option<String>) -> Link<'a> {
        let name = format!("{}-{}", source.topic.name, source.id);
        Link {
            group: group.unwrap_or_else(|| format!("ringlog-copy-{name}")),
            label: format!("copy/1 {name} {} ", destination.id),
            source,
            destination,
        }
    }

    /// The checkpoints of earlier runs, by partition.
    pub async fn load(&self) -> Result<BTreeMap<i32, Checkpoint>, AskError> {
        let commits = self
            .destination
            .cluster
            .commits(&self.group, GroupType::Classic)
            .await?;
        let own = commits
            .into_iter()
            .filter(|((topic, _), _)| *topic == self.destination.topic.name);
        let checkpoints = own.filter_map(|((_, partition), commit)| {
            let text = commit.metadata.strip_prefix(&self.label)?;
            Some((partition, Checkpoint::parse(commit.offset, text)?))
        });
        Ok(checkpoints.lean_collect())
    }

    pub async fn save(&self, checkpoints: Vec<(i32, Checkpoint)>) -> Result<(), AskError> {
        let commit = |(partition, checkpoint): &(i32, Checkpoint)| {
            (
                *partition,
                checkpoint.offset,
                format!("{}{checkpoint}", self.label),
            )
        };
        let Side { cluster, topic, .. } = &self.destination;
        for chunk in checkpoints.chunks(COMMIT_PARTITIONS_MAX) {
            let commits: Vec<_> = chunk.iter().map(commit).collect();
            cluster.set_commits(&self.group, &topic.name, &commits).await?;
        }
        Ok(())
    }
}
