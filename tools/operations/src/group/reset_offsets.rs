//! `ringlog group reset-offsets`.

use std::collections::BTreeMap;

use client::{AskError, Cluster, Group, GroupType, OffsetSpec, Offsets, list_offsets};
use serde_json::json;
use types::{AclOperation, ErrorCode, LeanCollect};

use super::destination::Destination;
use super::new_offset::{PartitionOffsets, To};
use super::obsolete::{Obsolete, steps};
use super::offset_changes::OffsetChanges;
use super::offsets_file::OffsetsFile;
use super::selection::Selection;
use super::{checks, shift};
use crate::arguments::TopicPartitions;
use crate::{Answer, Context, Error, FLATTEN, Parsed, Table, bare_time, listed, number, request, time};

request! {
    #[derive(Default)]
    pub struct ResetOffsets: "group reset-offsets" -> Vec<Plan> {
        selection: Selection => FLATTEN,
        topics: Vec<Parsed<TopicPartitions>> => "topic",
        to: Destination => FLATTEN,
        share: bool => "share",
        delete_all_internal_topics: bool => "delete-all-internal-topics",
        delete_internal_topic: Vec<String> => "delete-internal-topic",
        dry_run: bool => "dry-run",
    }
}

/// The new offsets of one group.
pub struct Plan {
    pub group: String,
    kind: GroupType,
    obsolete: Obsolete,
    is_new: bool,
    /// Describes each offset that was asked for, and lies outside of its partition.
    out_of_range: Vec<String>,
    pub before: Offsets,
    pub after: Offsets,
}

/// Further offsets that are out of range are only counted.
const NAMED_OFFSETS_MAX: usize = 10;

impl Plan {
    fn warnings(&self) -> impl Iterator<Item = String> {
        let group = &self.group;
        let new = self
            .is_new
            .then(|| format!("group {group} was not found, so the reset creates a new group"));
        let named = self.out_of_range.iter().take(NAMED_OFFSETS_MAX).cloned();
        let more = self.out_of_range.len().saturating_sub(NAMED_OFFSETS_MAX);
        let more = (more > 0).then(|| format!("group {group}: {more} more of the offsets are out of range"));
        new.into_iter().chain(named).chain(more)
    }
}

impl ResetOffsets {
    fn change(&self, plans: &[Plan]) -> String {
        let groups: Vec<&str> = plans.iter().map(|plan| plan.group.as_str()).collect();
        let count: usize = plans.iter().map(|plan| plan.after.len()).sum();
        let also = match self.delete_all_internal_topics || !self.delete_internal_topic.is_empty() {
            true => ", and delete internal topics,",
            false => "",
        };
        let mut changes = OffsetChanges::default();
        for plan in plans {
            let prefix = if plans.len() > 1 {
                format!("{} ", plan.group)
            } else {
                String::new()
            };
            changes.add(&prefix, plan.after.keys(), &plan.before, &plan.after);
        }
        // The age shows a time that was meant in another zone.
        let time = self.to.to_datetime.as_ref().map_or_else(String::new, |ms| {
            let age = u64::try_from(reactor::wall_ms().saturating_sub(ms.value)).unwrap_or(0);
            format!(
                " by those of {}, {} ago",
                time::format(ms.value),
                number::age(age)
            )
        });
        format!(
            "Replace {count} of the offsets of {}{time} ({changes}){also}",
            listed("group", &groups)
        )
    }

    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<Vec<Plan>>, Error> {
        let mut plans = self.plans(cluster, self.to.listed().as_ref()).await?;
        if !self.dry_run && !plans.is_empty() {
            check(cluster, &plans).await?;
            (cluster.confirm)(&self.change(&plans))?;
            apply(cluster, &mut plans).await?;
        }
        let mut warnings = Vec::from_iter(plans.iter().flat_map(Plan::warnings));
        if plans.is_empty() && self.to.from_file.is_some() {
            warnings.push(
                "the file names no group, so nothing changes: name the group in place of --all".to_owned(),
            );
        }
        Ok(Answer::new(self.table(&plans).to_json(), plans).warning(warnings))
    }

    pub fn table(&self, plans: &[Plan]) -> Table {
        let is_single = self.selection.single().is_some();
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

    async fn plans(&self, cluster: &Cluster, file: Option<&OffsetsFile>) -> Result<Vec<Plan>, Error> {
        let groups = match file {
            Some(file) if self.selection.all => file.groups(),
            _ => self.selection.names(cluster, &[]).await?,
        };
        let mut plans = Vec::new();
        for group in groups {
            plans.push(self.plan(cluster, group, file).await?);
        }
        Ok(plans)
    }

    async fn plan(
        &self,
        cluster: &Cluster,
        group: String,
        file: Option<&OffsetsFile>,
    ) -> Result<Plan, Error> {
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
                let missing = || match self.to.from_file.is_some() {
                    true => Error::Usage(format!("the file has no offsets of group {group}")),
                    false => Error::Usage("--to-offsets takes only one group".to_owned()),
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
        let mut out_of_range = Vec::new();
        for (topic, partitions) in partitions {
            let first = match list_offsets(cluster, &topic, &partitions, OffsetSpec::Earliest).await {
                // offsets outlive their topic for a while
                Err(error) if !is_named && error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                    continue;
                }
                first => first?,
            };
            let end = list_offsets(cluster, &topic, &partitions, OffsetSpec::Latest).await?;
            if let To::Offset(offset) = to {
                bare_time::check_offset(&topic, offset, end.values().copied())?;
            }
            let known = end.into_iter().map(|(partition, end)| {
                let offsets = PartitionOffsets {
                    first: first.get(&partition).copied().unwrap_or(0),
                    end,
                    before: before.get(&(topic.clone(), partition)).copied(),
                    found: None,
                };
                (partition, offsets)
            });
            let known: BTreeMap<i32, PartitionOffsets> = known.lean_collect();
            let searched = match to {
                To::Time(time) => {
                    // negative times have other meanings in the protocol
                    list_offsets(cluster, &topic, &partitions, OffsetSpec::AtTimestamp(time.max(0))).await?
                }
                To::Shift(records) => {
                    shift::count(cluster, &cluster.topic(&topic).await?, &known, records).await?
                }
                _ => BTreeMap::new(),
            };
            for (partition, mut offsets) in known {
                let key = (topic.clone(), partition);
                offsets.found = searched.get(&partition).copied();
                let to = match listed.and_then(|listed| listed.get(&key)) {
                    Some(offset) => To::Offset(*offset),
                    None => to,
                };
                let Some(target) = offsets.target(to) else {
                    let text = format!("group {group}: {topic}-{partition} has no committed offset to shift");
                    return Err(Error::Usage(text));
                };
                if let Some(wanted) = offsets.wanted(to).filter(|wanted| *wanted != target) {
                    let side = if wanted > target {
                        "beyond the end"
                    } else {
                        "before the start"
                    };
                    out_of_range.push(format!("group {group}: offset {wanted} is {side} of {topic}-{partition}, so the new offset is {target}"));
                }
                after.insert(key, target);
            }
        }
        // with --all, groups without offsets stay as they are
        if after.is_empty() && !self.selection.all {
            let text = format!("group {group} has no committed offsets; name topics with --topic");
            return Err(Error::Usage(text));
        }
        Ok(Plan {
            group,
            kind,
            obsolete,
            is_new: found.is_none(),
            out_of_range,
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

fn by_topic<'a>(partitions: impl Iterator<Item = &'a (String, i32)>) -> BTreeMap<String, Vec<i32>> {
    let mut by_topic: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in partitions {
        by_topic.entry(topic.clone()).or_default().push(*partition);
    }
    by_topic
}

async fn check(cluster: &Cluster, plans: &[Plan]) -> Result<(), AskError> {
    let mut groups = Vec::new();
    for plan in plans {
        match cluster.group(&plan.group).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            found => groups.push(found?),
        }
    }
    groups.iter().try_for_each(checks::inactive)?;
    checks::allowed(cluster, &groups, AclOperation::Read).await?;
    let topics = plans.iter().flat_map(|plan| plan.after.keys());
    checks::readable(cluster, &topics.map(|(topic, _)| topic.clone()).lean_collect()).await
}

async fn apply(cluster: &Context<'_>, plans: &mut [Plan]) -> Result<(), Error> {
    let (mut reset, mut deleted) = (Vec::new(), Vec::new());
    for plan in plans {
        if !plan.after.is_empty() {
            if let Err(cause) = cluster.set_offsets(&plan.group, plan.kind, &plan.after).await {
                let (group, done) = ((&*plan.group, plan.kind), steps("reset", &reset, &deleted));
                return Err(OffsetChanges::explain(
                    cluster,
                    group,
                    plan.after.keys(),
                    &plan.before,
                    done,
                    cause,
                )
                .await);
            }
            reset.push(plan.group.clone());
        }
        let outcome = std::mem::take(&mut plan.obsolete)
            .delete(cluster, &mut deleted)
            .await;
        outcome.map_err(|cause| Error::after(&steps("reset", &reset, &deleted), cause))?;
    }
    Ok(())
}
