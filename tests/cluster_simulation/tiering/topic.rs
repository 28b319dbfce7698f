//! The tiered topic of a seed.

use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::{CreateTopicsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use reactor::sim::Chance;
use types::ErrorCode;

use crate::access::{Access, TOPIC, pause};
use crate::transactional_producer::PARTITIONS;

/// The limit of the whole log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    Unlimited,
    Bytes(u64),
    Ms(i64),
}

#[derive(Clone, Copy, Debug)]
pub struct Topic {
    pub segment_bytes: u64,
    pub local_bytes: u64,
    pub retention: Retention,
    /// Unclean elections may lose committed records, but no uploaded ones.
    pub is_unclean: bool,
    /// Tiered storage is switched off at times, which deletes the remote records.
    pub is_switched_off: bool,
}

impl Topic {
    pub fn of_seed(seed: u64) -> Topic {
        let mut chance = Chance::new(seed ^ 0x0074_6f70_6963);
        let is_unclean = seed % 4 == 3;
        let retention = match chance.below(4) {
            // Nobody knows the size of a log that an unclean election has cut.
            0 if !is_unclean => Retention::Bytes(chance.pick(&[15_000, 40_000])),
            1 => Retention::Ms(chance.pick(&[1_500, 5_000])),
            _ => Retention::Unlimited,
        };
        Topic {
            segment_bytes: chance.pick(&[1_024, 2_048, 6_000]),
            local_bytes: chance.pick(&[1, 1, 8_000]),
            retention,
            is_unclean,
            is_switched_off: seed % 8 == 2,
        }
    }

    /// Retries until the topic exists.
    pub async fn create(self, access: &Access, replication_factor: i16) {
        let (retention_bytes, retention_ms) = match self.retention {
            Retention::Unlimited => (-1, -1),
            Retention::Bytes(bytes) => (bytes as i64, -1),
            Retention::Ms(ms) => (-1, ms),
        };
        let configs = [
            ("remote.storage.enable", true.to_string()),
            ("remote.log.delete.on.disable", true.to_string()),
            ("internal.segment.bytes", self.segment_bytes.to_string()),
            ("local.retention.bytes", self.local_bytes.to_string()),
            ("retention.bytes", retention_bytes.to_string()),
            ("retention.ms", retention_ms.to_string()),
            ("unclean.leader.election.enable", self.is_unclean.to_string()),
        ];
        let configs = configs.map(|(name, value)| {
            CreatableTopicConfig::default()
                .with_name(StrBytes::from_static_str(name))
                .with_value(Some(StrBytes::from_string(value)))
        });
        let topic = CreatableTopic::default()
            .with_name(name())
            .with_num_partitions(PARTITIONS as i32)
            .with_replication_factor(replication_factor)
            .with_configs(configs.into());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(1_500);
        loop {
            if let Ok(answer) = access.ask(access.any_broker(), &request).await
                && let Some(topic) = answer.topics.first()
            {
                match ErrorCode::from_code(topic.error_code) {
                    ErrorCode::None | ErrorCode::TopicAlreadyExists => return,
                    _ => reactor::sim::trace_line(&format!("the topic was not created: {topic:?}")),
                }
            }
            pause().await;
        }
    }
}

pub fn name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}
