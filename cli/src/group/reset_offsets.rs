//! `ringlog group reset-offsets`.

use std::collections::BTreeMap;

use clap::Args;
use client::{AskError, Cluster, Group, GroupType, OffsetSpec, Offsets, list_offsets, refused};
use serde_json::{Value, json};
use types::ErrorCode;

use super::destination::Destination;
use super::new_offset::{PartitionOffsets, To};
use super::obsolete::Obsolete;
use super::offsets_file::{self, OffsetsFile};
use super::selection::Selection;
use crate::CliError;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::{Confirm, listed};
use crate::invocation::{Answer, needs_terminal};
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct ResetOffsets {
    #[command(flatten)]
    selection: Selection,
    /// Topics, or some of their partitions. By default, all for which the group has offsets; of an application of Kafka
    /// Streams, its inputs.
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION,..]", value_parser = parse_topic_partitions)]
    topics: Vec<TopicPartitions>,
    #[command(flatten)]
    to: Destination,
    /// A group that does not exist becomes a share group, not a group of consumers.
    #[arg(long)]
    share: bool,
    /// Also delete the internal topics of an application of Kafka Streams. It then starts without state.
    #[arg(long, conflicts_with = "dry_run")]
    delete_all_internal_topics: bool,
    /// Also delete this internal topic; can be repeated.
    #[arg(long, value_name = "TOPIC", conflicts_with_all = ["dry_run", "delete_all_internal_topics"])]
    delete_internal_topic: Vec<String>,
    /// Show the new offsets without committing them.
    #[arg(long)]
    dry_run: bool,
    /// Print the new offsets as CSV for --from-file. Commits them only with --execute.
    #[arg(long, conflicts_with = "json")]
    export: bool,
    /// Commit the new offsets. This is the default, except with --export.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

/// The new offsets of one group.
struct Plan {
    group: String,
    kind: GroupType,
    obsolete: Obsolete,
    before: Offsets,
    after: Offsets,
}

impl ResetOffsets {
    fn change(&self, plans: &[Plan]) -> String {
        let groups: Vec<&str> = plans.iter().map(|plan| plan.group.as_str()).collect();
        let count: usize = plans.iter().map(|plan| plan.after.len()).sum();
        let also = match self.delete_all_internal_topics || !self.delete_internal_topic.is_empty() {
            true => ", and delete internal topics,",
            false => "",
        };
        format!(
            "Replace {count} of the offsets of {}{also}",
            listed("group", &groups)
        )
    }

    pub fn run(self) -> Result<(), CliError> {
        let file = self.to.listed()?;
        let plans = self.target.run(async |cluster| {
            let mut plans = self.plans(&cluster, file.as_ref()).await?;
            if self.is_executed() && !plans.is_empty() {
                self.confirm.ask(&cluster, &self.change(&plans))?;
                commit(&cluster, &mut plans, self.target.json || self.export).await?;
            }
            Ok(plans)
        })?;
        let is_single = self.selection.single().is_some();
        if self.export {
            let lines = plans.iter().map(|plan| {
                let group = (!is_single).then_some(&*plan.group);
                offsets_file::write(group, &plan.after)
            });
            let text = lines.collect::<Vec<_>>().join("\n");
            if !text.is_empty() {
                output::export(&text);
            }
            return Ok(());
        }
        let table = table(&plans, is_single);
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }

    fn is_executed(&self) -> bool {
        self.execute || !(self.dry_run || self.export)
    }

    async fn plans(&self, cluster: &Cluster, file: Option<&OffsetsFile>) -> Result<Vec<Plan>, CliError> {
        let groups = match file {
            Some(file) if self.selection.is_all() => file.groups(),
            _ => self.selection.names(cluster, &[]).await?,
        };
        let mut plans = Vec::new();
        for group in groups {
            plans.push(self.plan(cluster, group, file).await?);
        }
        if self.is_executed() {
            // First all checks: otherwise an active group would leave the ones before it changed.
            for plan in &plans {
                check_inactive(cluster, &plan.group).await?;
            }
        }
        Ok(plans)
    }

    async fn plan(
        &self,
        cluster: &Cluster,
        group: String,
        file: Option<&OffsetsFile>,
    ) -> Result<Plan, CliError> {
        let found = match cluster.group(&group).await {
            Ok(found) => Some(found),
            // a group without offsets is created by the first commit
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => None,
            Err(error) => return Err(error.into()),
        };
        let kind = match &found {
            Some(found) => found.kind,
            None if self.share => GroupType::Share,
            None => GroupType::Classic,
        };
        let names = &self.delete_internal_topic;
        let obsolete = Obsolete::find(found.as_ref(), &group, self.delete_all_internal_topics, names)?;
        let before = match &found {
            Some(_) => cluster.committed_offsets(&group, kind).await?,
            None => Offsets::new(),
        };
        let listed = match file {
            None => None,
            Some(file) => {
                let listed = file.offsets_of(&group, self.selection.single().is_some());
                let missing = || match self.to.has_file() {
                    true => CliError::Usage(format!("the file has no offsets of group {group}")),
                    false => CliError::Usage("--to-offsets takes only one group".to_owned()),
                };
                Some(listed.ok_or_else(missing)?)
            }
        };
        let to = self.to.to();
        let partitions = match listed {
            Some(listed) => by_topic(listed.keys()),
            None => self.partitions(cluster, found.as_ref(), &before).await?,
        };
        let is_named = listed.is_some() || !self.topics.is_empty();
        let mut after = Offsets::new();
        for (topic, partitions) in partitions {
            let first = match list_offsets(cluster, &topic, &partitions, OffsetSpec::Earliest).await {
                // offsets outlive their topic for a while
                Err(error) if !is_named && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                    continue;
                }
                first => first?,
            };
            let end = list_offsets(cluster, &topic, &partitions, OffsetSpec::Latest).await?;
            let at_time = match to {
                To::Time(time) => {
                    list_offsets(cluster, &topic, &partitions, OffsetSpec::AtTimestamp(time)).await?
                }
                _ => BTreeMap::new(),
            };
            for (partition, end) in end {
                let key = (topic.clone(), partition);
                let offsets = PartitionOffsets {
                    first: first.get(&partition).copied().unwrap_or(0),
                    end,
                    before: before.get(&key).copied(),
                    at_time: at_time.get(&partition).copied(),
                };
                let to = match listed.and_then(|listed| listed.get(&key)) {
                    Some(offset) => To::Offset(*offset),
                    None => to,
                };
                let Some(target) = offsets.target(to) else {
                    let text = format!("group {group}: {topic}-{partition} has no committed offset to shift");
                    return Err(CliError::Usage(text));
                };
                after.insert(key, target);
            }
        }
        // with --all, groups without offsets stay as they are
        if after.is_empty() && !self.selection.is_all() {
            let text = format!("group {group} has no committed offsets; name topics with --topic");
            return Err(CliError::Usage(text));
        }
        Ok(Plan {
            group,
            kind,
            obsolete,
            before,
            after,
        })
    }

    async fn partitions(
        &self,
        cluster: &Cluster,
        found: Option<&Group>,
        committed: &Offsets,
    ) -> Result<BTreeMap<String, Vec<i32>>, AskError> {
        if self.topics.is_empty() {
            let is_input = |topic: &str| found.is_none_or(|found| found.is_input(topic));
            return Ok(by_topic(committed.keys().filter(|(topic, _)| is_input(topic))));
        }
        let mut partitions: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for asked in &self.topics {
            let topic = cluster.topic(&asked.topic).await?;
            let all = || topic.partitions.iter().map(|partition| partition.index).collect();
            let chosen: Vec<i32> = asked.partitions.clone().unwrap_or_else(all);
            partitions.entry(asked.topic.clone()).or_default().extend(chosen);
        }
        Ok(partitions)
    }
}

impl Answer for ResetOffsets {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        if self.to.has_file() || self.export {
            return Err(needs_terminal());
        }
        let mut plans = self.plans(cluster, self.to.listed()?.as_ref()).await?;
        if self.is_executed() {
            let is_silent = true;
            commit(cluster, &mut plans, is_silent).await?;
        }
        Ok(table(&plans, self.selection.single().is_some()).to_json())
    }
}

async fn commit(cluster: &Cluster, plans: &mut [Plan], is_silent: bool) -> Result<(), AskError> {
    for plan in plans {
        if !plan.after.is_empty() {
            cluster.set_offsets(&plan.group, plan.kind, &plan.after).await?;
        }
        let obsolete = std::mem::take(&mut plan.obsolete);
        obsolete.delete(cluster, is_silent).await?;
    }
    Ok(())
}

fn by_topic<'a>(partitions: impl Iterator<Item = &'a (String, i32)>) -> BTreeMap<String, Vec<i32>> {
    let mut by_topic: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in partitions {
        by_topic.entry(topic.clone()).or_default().push(*partition);
    }
    by_topic
}

fn table(plans: &[Plan], is_single: bool) -> Table {
    let mut columns = vec!["TOPIC", "PARTITION", "BEFORE", "AFTER"];
    if !is_single {
        columns.insert(0, "GROUP");
    }
    let mut table = Table::new(columns);
    for plan in plans {
        for (key, after) in &plan.after {
            let before = plan.before.get(key);
            let mut row = vec![json!(key.0), json!(key.1), json!(before), json!(after)];
            if !is_single {
                row.insert(0, json!(plan.group));
            }
            table.row(row);
        }
    }
    table
}

async fn check_inactive(cluster: &Cluster, group: &str) -> Result<(), AskError> {
    match cluster.group(group).await {
        Ok(found) if !found.members.is_empty() => {
            refused(format!("group {group}"), ErrorCode::NonEmptyGroup.code(), None)
        }
        Ok(_) => Ok(()),
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(()),
        Err(error) => Err(error),
    }
}
