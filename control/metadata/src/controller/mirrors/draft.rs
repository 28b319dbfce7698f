//! The records of one command for an existing link, while it is being decided.

use std::collections::BTreeSet;

use config::{MIRROR, MirrorLink, MirrorTopic};
use types::{ErrorCode, LeaderEpoch, LeanCollect, PartitionEpoch, PartitionId, UuidText};
use uuid::Uuid;

use super::state::{self, mirror_mark, mirror_topics};
use crate::controller::configs;
use crate::controller::error::ApiError;
use crate::controller::response::NamedResult;
use crate::image::{ClusterImage, ConfigResource, PartitionImage, TopicImage};
use crate::record::Record;

/// The image does not show the records of the draft. So a command changes each topic and each entry at most once.
pub(super) struct Draft<'a> {
    pub(super) link: &'a MirrorLink,
    pub(super) image: &'a ClusterImage,
    pub(super) records: Vec<Record>,
}

impl<'a> Draft<'a> {
    /// A topic of this link, which may be promoted.
    pub(super) fn topic_by_name(&self, name: &str) -> Result<(&'a TopicImage, MirrorTopic), ApiError> {
        let mark = mirror_mark(self.image, name).filter(|mark| mark.link_id == self.link.id);
        let topic = self.image.topic_by_name(name).map(|topic| &**topic);
        topic.zip(mark).ok_or_else(|| {
            let message = format!("The link {} has no topic {name:?}.", self.link.name);
            ApiError::new(ErrorCode::UnknownTopicOrPartition, message)
        })
    }

    pub(super) fn topic(&self, id: Uuid) -> Result<(&'a TopicImage, MirrorTopic), ApiError> {
        match self.image.topic(id) {
            Some(topic) => self.topic_by_name(&topic.name),
            None => Err(ApiError::new(
                ErrorCode::UnknownTopicId,
                format!("The topic with the id {} does not exist.", UuidText(id)),
            )),
        }
    }

    /// Applies `change` to each named topic once, or to all topics of the link if no topic is named.
    pub(super) fn for_topics(
        &mut self,
        names: Vec<String>,
        change: impl Fn(&mut Draft<'a>, &'a TopicImage, MirrorTopic) -> Result<(), ApiError>,
    ) -> Vec<NamedResult<()>> {
        let mut names: BTreeSet<String> = names.into_iter().lean_collect();
        if names.is_empty() {
            names.extend(mirror_topics(self.image, &self.link.name).map(|(topic, _)| topic.name.to_string()));
        }
        let mut results = Vec::with_capacity(names.len());
        for name in names {
            let found = self.topic_by_name(&name);
            let result = found.and_then(|(topic, mark)| change(self, topic, mark));
            results.push(NamedResult { name, result });
        }
        results
    }

    pub(super) fn set_link(&mut self, link: &MirrorLink) {
        if link != self.link {
            self.lift_fences();
            self.records.push(state::record(
                &state::link_entry(&link.name),
                Some(link.to_json()),
            ));
        }
    }

    pub(super) fn set_mark(&mut self, topic: &TopicImage, mark: &MirrorTopic) {
        let resource = ConfigResource::topic(&topic.name);
        self.records
            .push(configs::record(&resource, MIRROR, Some(mark.to_json())));
    }

    /// Writes nothing if the note has this value already.
    pub(super) fn set_note(&mut self, key: &str, value: Option<String>) {
        let name = state::note_entry(&self.link.name, key);
        if state::entry(self.image, &name) != value.as_deref() {
            self.records.push(state::record(&name, value));
        }
    }

    pub(super) fn remove_notes(&mut self, prefix: &str) {
        for (rest, _) in state::mirror_notes(self.image, &self.link.name, prefix) {
            self.set_note(&format!("{prefix}{rest}"), None);
        }
    }

    /// Gives each partition at least this leader epoch.
    pub(super) fn raise_epochs(&mut self, topic: &TopicImage, least: LeaderEpoch) {
        for (id, partition) in &topic.partitions {
            if partition.leader_epoch < least {
                self.set_epoch(topic, *id, partition, least);
            }
        }
    }

    /// A change record can only add 1 to the leader epoch. A second PartitionRecord replaces the first, in Kafka too.
    pub(super) fn set_epoch(
        &mut self,
        topic: &TopicImage,
        id: PartitionId,
        partition: &PartitionImage,
        leader_epoch: LeaderEpoch,
    ) {
        let after = PartitionImage {
            leader_epoch,
            partition_epoch: PartitionEpoch(partition.partition_epoch.0.saturating_add(1)),
            ..partition.clone()
        };
        self.records.push(Record::from(after.to_record(topic.id, id)));
    }
}

pub(super) fn highest_epoch(topic: &TopicImage) -> LeaderEpoch {
    let epochs = topic.partitions.values().map(|partition| partition.leader_epoch);
    epochs.max().unwrap_or_default()
}

pub(super) fn next_epoch(epoch: LeaderEpoch) -> LeaderEpoch {
    LeaderEpoch(epoch.0.saturating_add(1))
}

pub(super) fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, message)
}
