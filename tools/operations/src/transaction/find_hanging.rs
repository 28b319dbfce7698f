//! `ringlog transaction find-hanging`.

use std::time::Duration;

use client::{Cluster, ProducerState};
use serde_json::json;

use crate::arguments::TopicPartitions;
use crate::duration::parse_duration;
use crate::{Answer, Error, OPERAND, Parsed, Table, request, time};

/// The default of `transaction.max.timeout.ms`.
pub const AGE_DEFAULT: &str = "15m";

request! {
    #[derive(Default)]
    pub struct FindHanging: "transaction find-hanging" -> Vec<ProducerState> {
        topic: Option<Parsed<TopicPartitions>> => OPERAND,
        older_than: Option<Parsed<Duration>> => "older-than",
    }
}

impl FindHanging {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<ProducerState>>, Error> {
        let topic = self.topic.as_ref().map(|found| &*found.topic);
        let partitions = self.topic.as_ref().and_then(|found| found.partitions.as_deref());
        let age = match &self.older_than {
            Some(age) => age.value,
            None => parse_duration(AGE_DEFAULT).map_err(Error::Usage)?,
        };
        let hanging = cluster.hanging_transactions(topic, partitions, age).await?;
        Ok(Answer::new(producers_table(&hanging).to_json(), hanging))
    }
}

pub fn producers_table(producers: &[ProducerState]) -> Table {
    let mut table = Table::new([
        "TOPIC",
        "PARTITION",
        "START OFFSET",
        "PRODUCER ID",
        "EPOCH",
        "COORDINATOR EPOCH",
        "LAST SEQUENCE",
        "LAST RECORD",
    ]);
    for producer in producers {
        let last_ms = Some(producer.last_timestamp_ms).filter(|ms| *ms >= 0);
        table.row([
            json!(producer.topic),
            json!(producer.partition),
            json!(producer.start_offset),
            json!(producer.producer_id),
            json!(producer.producer_epoch),
            json!(producer.coordinator_epoch),
            json!(producer.last_sequence),
            json!(last_ms.map(time::format)),
        ]);
    }
    table
}
