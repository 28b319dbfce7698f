//! `ringlog topic describe`.

use client::{Cluster, DescribedTopic, Partition};
use config::{MIRROR, MirrorPhase, MirrorTopic};
use mirror::State;
use serde_json::{Value, json};

use crate::{Answer, Error, OPERAND, Table, number, request};

request! {
    pub struct Describe: "topic describe" -> Vec<DescribedTopic> {
        /// Empty: all topics.
        topics: Vec<String> => OPERAND,
    }
}

impl Describe {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<DescribedTopic>>, Error> {
        let topics = self.describe(cluster).await?;
        Ok(Answer::new(topics.iter().map(to_json).collect(), topics))
    }

    /// The result without its JSON, which takes about a kilobyte of memory for each partition.
    pub async fn describe(&self, cluster: &Cluster) -> Result<Vec<DescribedTopic>, Error> {
        let names: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        Ok(cluster
            .describe_topics((!names.is_empty()).then_some(&names[..]))
            .await?)
    }
}

pub fn to_json(described: &DescribedTopic) -> Value {
    let configs = configs(described)
        .map(|(name, value)| (name.clone(), json!(value)))
        .collect();
    let mut object = json!({
        "topic": described.topic.name,
        "id": engine::format::partition_metadata::to_base64(described.topic.id),
        "internal": described.topic.is_internal,
        "configs": Value::Object(configs),
        "partitions": partitions(described).to_json(),
    });
    if !described.tiers.is_empty() {
        object["tiers"] = tiers(described).to_json();
    }
    if let Some(mark) = mark(described) {
        let state = match mark.phase {
            MirrorPhase::Copying => State::Copying,
            MirrorPhase::Promoting => State::Promoting,
            MirrorPhase::FailingOver => State::FailingOver,
            MirrorPhase::Promoted { .. } => State::Promoted,
        };
        object["mirror"] = json!({"link": mark.link, "state": state, "read_only": mark.phase.is_read_only() || mark.is_in_rollback});
    }
    object
}

/// The configs that are set on the topic, without the mark of a mirror.
pub fn configs(described: &DescribedTopic) -> impl Iterator<Item = &(String, String)> {
    // A mark that this version cannot read still tells more than nothing.
    let is_mark = |(name, value): &(String, String)| name == MIRROR && MirrorTopic::parse(value).is_ok();
    described.configs.iter().filter(move |config| !is_mark(config))
}

/// The mark of a topic that is or was a mirror.
pub fn mark(described: &DescribedTopic) -> Option<MirrorTopic> {
    let (_, value) = described.configs.iter().find(|(name, _)| name == MIRROR)?;
    MirrorTopic::parse(value).ok()
}

pub fn tiers(described: &DescribedTopic) -> Table {
    let columns = [
        "PARTITION",
        "LOCAL-BYTES",
        "REMOTE-BYTES",
        "TIERED-END",
        "LAG-BYTES",
        "LAG-SECONDS",
        "CAUSE",
    ];
    let in_bytes = ["LOCAL-BYTES", "REMOTE-BYTES", "LAG-BYTES"];
    let mut table = Table::new(columns).with_unit(&in_bytes, number::bytes);
    for tiers in &described.tiers {
        table.row([
            json!(tiers.partition),
            json!(tiers.local_bytes),
            json!(tiers.remote_bytes),
            json!(tiers.tiered_end),
            json!(tiers.lag_bytes),
            json!(tiers.lag_ms / 1000),
            json!(tiers.cause),
        ]);
    }
    table
}

pub fn partitions(described: &DescribedTopic) -> Table {
    let mut table = Table::new(COLUMNS);
    described
        .topic
        .partitions
        .iter()
        .for_each(|partition| table.row(cells(partition)));
    table
}

pub const COLUMNS: [&str; 6] = ["PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "OFFLINE"];

pub fn cells(partition: &Partition) -> [Value; 6] {
    [
        json!(partition.index),
        match partition.leader {
            ..0 => json!("none"),
            leader => json!(leader),
        },
        json!(partition.leader_epoch),
        json!(partition.replicas),
        json!(partition.isr),
        json!(partition.offline),
    ]
}
