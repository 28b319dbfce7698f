//! Creates the destination of a copy, or checks an existing one.

use client::{AskError, Cluster, ConfigEntry, NewTopic, Resource, Topic};

use super::link::Side;
use crate::{CliError, output};

/// Configs that decide which records a topic accepts and keeps. Those about in-sync replicas and disks belong to the source's cluster.
const INHERITED: [&str; 7] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];
const TIMESTAMP_TYPE: &str = "message.timestamp.type";

pub async fn prepare<'a>(source: &Side<'_>, cluster: &'a Cluster, name: &str) -> Result<Side<'a>, CliError> {
    let partitions = source.topic.partitions.len();
    let inherited = configs(source.cluster, &source.topic.name).await?;
    let mut settings = vec![(TIMESTAMP_TYPE.to_owned(), "CreateTime".to_owned())];
    // the source's defaults, too: the other cluster may have different ones
    settings.extend(
        INHERITED
            .iter()
            .filter_map(|name| Some(((*name).to_owned(), value(&inherited, name)?.to_owned()))),
    );
    let mut new = NewTopic {
        partitions: partitions as i32,
        configs: &settings,
        ..NewTopic::named(name)
    };
    let replicas = replica_count(&source.topic);
    if !cluster.has_topic(name).await? {
        new.replication_factor = replication_factor(cluster, new, replicas).await?;
        cluster.ensure_topic(new).await?;
    }
    let destination = Side::new(cluster, cluster.led_topic(name).await?).await?;
    if (&destination.id, name) == (&source.id, source.topic.name.as_str()) {
        return Err(CliError::Usage(format!(
            "topic {name} is both the source and the destination"
        )));
    }
    let found = destination.topic.partitions.len();
    if found < partitions {
        return Err(CliError::Copy(format!(
            "the source has {partitions} partitions, and topic {name} only {found}; add some with `ringlog topic add-partitions`"
        )));
    }
    if found > partitions {
        output::warn(&format!(
            "topic {name} has {found} partitions, and the source {partitions}: its producers will put a key elsewhere than the copy"
        ));
    }
    let found = replica_count(&destination.topic);
    if found < replicas {
        output::warn(&format!(
            "topic {name} has a replication factor of {found}, and the source of {replicas}"
        ));
    }
    for doubt in doubts(&inherited, &configs(cluster, name).await?) {
        output::warn(&format!("topic {name} has {doubt}"));
    }
    Ok(destination)
}

/// The lowest of all partitions, because one that is being reassigned has its old and its new replicas.
fn replica_count(topic: &Topic) -> i16 {
    let counts = topic.partitions.iter().map(|partition| partition.replicas.len());
    counts.min().unwrap_or(1) as i16
}

/// As many replicas as the source has, if the cluster has the brokers. Its default counts if that is higher.
async fn replication_factor(cluster: &Cluster, new: NewTopic<'_>, wanted: i16) -> Result<i16, AskError> {
    let default = cluster.replication_factor_of(new).await?;
    if wanted == 1 || default.is_some_and(|default| default >= wanted) {
        return Ok(new.replication_factor);
    }
    let like_source = NewTopic {
        replication_factor: wanted,
        ..new
    };
    // The list of brokers lacks those that are down, although they may get replicas.
    let possible = cluster.replication_factor_of(like_source).await?;
    let live = i16::try_from(cluster.brokers().len()).unwrap_or(i16::MAX);
    Ok(possible.unwrap_or(wanted.min(live).max(default.unwrap_or(1))))
}

/// Empty if the user may not read them.
pub async fn configs(cluster: &Cluster, topic: &str) -> Result<Vec<ConfigEntry>, AskError> {
    let resource = Resource::Topic(topic.to_owned());
    match client::retry(cluster.timeout(), async || cluster.configs(&resource).await).await {
        Err(error) if !error.is_retriable() => {
            output::warn(&format!(
                "cannot read the configs of {error}; check the destination's retention and cleanup.policy"
            ));
            Ok(Vec::new())
        }
        configs => configs,
    }
}

pub fn value<'a>(configs: &'a [ConfigEntry], name: &str) -> Option<&'a str> {
    configs
        .iter()
        .find(|config| config.name == name)?
        .value
        .as_deref()
}

/// Configs by which the destination will not keep what the source has.
pub fn doubts(source: &[ConfigEntry], destination: &[ConfigEntry]) -> Vec<String> {
    let mut doubts = Vec::new();
    if value(destination, TIMESTAMP_TYPE) == Some("LogAppendTime") {
        doubts.push(format!(
            "{TIMESTAMP_TYPE}=LogAppendTime: the records lose their times"
        ));
    }
    // -1, no limit, becomes the largest number
    let limit = |text: &str| text.parse::<i64>().unwrap_or(-1).cast_unsigned();
    for name in ["cleanup.policy", "retention.ms", "retention.bytes"] {
        let (Some(old), Some(new)) = (value(source, name), value(destination, name)) else {
            continue;
        };
        let keeps_less = match name {
            "cleanup.policy" => new.split(',').any(|policy| !old.contains(policy.trim())),
            _ => limit(new) < limit(old),
        };
        if keeps_less {
            doubts.push(format!(
                "{name}={new}, and the source {old}: it may delete records that the source keeps"
            ));
        }
    }
    doubts
}
