//! Partitions that cannot continue without losing records, and their truncation.

use config::MirrorStop;
use types::{ErrorCode, TopicIdPartition, UuidText};

use super::command::LedPartition;
use super::draft::{Draft, invalid};
use super::state::{RecordedStop, mirror_notes, mirror_stop, stop_key, stops_key};
use crate::controller::error::ApiError;
use crate::controller::response::NamedResult;
use crate::image::TopicImage;
use crate::record::{PartitionChangeRecord, Record};

impl<'a> Draft<'a> {
    /// Returns a result for each stop, in their order.
    pub(super) fn stop(&mut self, stops: &[(LedPartition, MirrorStop)]) -> Vec<NamedResult<()>> {
        let mut results = Vec::with_capacity(stops.len());
        for &(led, stop) in stops {
            let result = self.check_leader(led).map(drop);
            let key = TopicIdPartition::new(led.topic_id, led.partition);
            let recorded = mirror_stop(self.image, &self.link.name, key);
            // The operator has permitted the loss that the recorded stop names, and no other.
            if result.is_ok() && recorded.is_none_or(|recorded| recorded.stop != stop) {
                let recorded = RecordedStop {
                    stop,
                    may_truncate: false,
                };
                self.set_note(&stop_key(key), Some(recorded.to_json()));
            }
            let name = match self.image.topic(led.topic_id) {
                Some(topic) => topic.name.to_string(),
                None => UuidText(led.topic_id).to_string(),
            };
            results.push(NamedResult { name, result });
        }
        results
    }

    pub(super) fn allow_truncation(&mut self, names: Vec<String>) -> Vec<NamedResult<()>> {
        self.for_topics(names, |draft, topic, _| {
            let prefix = stops_key(topic.id);
            for (partition, text) in mirror_notes(draft.image, &draft.link.name, &prefix) {
                let permitted = RecordedStop {
                    may_truncate: true,
                    ..RecordedStop::read(text)
                };
                draft.set_note(&format!("{prefix}{partition}"), Some(permitted.to_json()));
            }
            Ok(())
        })
    }

    /// Records that the leader has truncated its log. The other replicas still have the removed records, so
    /// they are neither in sync nor eligible until they have truncated, too. The new epoch makes consumers
    /// validate their positions.
    pub(super) fn truncated(&mut self, led: LedPartition) -> Result<NamedResult<()>, ApiError> {
        let topic = self.check_leader(led)?;
        self.records.push(Record::from(PartitionChangeRecord {
            topic_id: led.topic_id,
            partition_id: led.partition,
            leader: led.leader,
            isr: Some(vec![led.leader]),
            eligible_leader_replicas: Some(Vec::new()),
            last_known_elr: Some(Vec::new()),
            ..PartitionChangeRecord::default()
        }));
        self.set_note(
            &stop_key(TopicIdPartition::new(led.topic_id, led.partition)),
            None,
        );
        Ok(NamedResult {
            name: topic.name.to_string(),
            result: Ok(()),
        })
    }

    /// Checks that the broker leads a partition that copies, in the epoch that it knows.
    fn check_leader(&self, led: LedPartition) -> Result<&'a TopicImage, ApiError> {
        let (topic, mark) = self.topic(led.topic_id)?;
        let Some(partition) = topic.partitions.get(&led.partition) else {
            return Err(ApiError::of(ErrorCode::UnknownTopicOrPartition));
        };
        if partition.leader != Some(led.leader) || partition.leader_epoch != led.leader_epoch {
            let message = format!(
                "Broker {} does not lead {}-{} in epoch {}.",
                led.leader, topic.name, led.partition, led.leader_epoch
            );
            return Err(ApiError::new(ErrorCode::FencedLeaderEpoch, message));
        }
        if !mark.phase.copies() {
            return Err(invalid(format!(
                "Topic {} no longer copies its source.",
                topic.name
            )));
        }
        Ok(topic)
    }
}
