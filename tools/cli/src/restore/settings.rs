//! Restores configs, offsets, quotas and ACLs. The cluster's refusal of one of them does not stop the others, unless it would leave
//! records unprotected.

use std::collections::BTreeMap;

use client::{AskError, Cluster, GroupType, Offsets, refused, retry, text};
use futures_util::{StreamExt, stream};
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::alter_client_quotas_request::OpData;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use metadata::image::ResourceKind;
use operations::quota::{Entity, alter as alter_entity};
use tiered::format::backup::{SavedAcl, SavedConfigs, SavedOffset, SavedQuota};
use types::{ErrorCode, LeanCollect, ResourceType};

use super::acls;
use super::offsets::PlannedOffsets;
use super::plan::Plan;
use crate::CliError;

const GROUPS_AT_ONCE: usize = 16;

#[derive(Default)]
pub struct Settings {
    pub change_count: usize,
    pub failures: Vec<String>,
    /// Offsets that were beyond the restored records.
    pub clamped_count: usize,
}

/// The configs of one broker name its listeners and its files, which the new cluster does not have.
pub fn is_of_one_broker(configs: &SavedConfigs) -> bool {
    configs.resource_type == ResourceKind::Broker.id() && !configs.resource_name.is_empty()
}

impl Settings {
    pub async fn configs(&mut self, cluster: &Cluster, saved: &[SavedConfigs]) -> Result<(), CliError> {
        for configs in saved.iter().filter(|configs| !is_of_one_broker(configs)) {
            // Some values are valid only together, and one invalid value must not cost the others.
            let all: Vec<_> = configs.values.iter().collect();
            if all.is_empty() || set_configs(cluster, configs, &all).await.is_ok() {
                self.change_count += all.len();
                continue;
            }
            for one in all {
                self.note(set_configs(cluster, configs, &[one]).await)?;
            }
        }
        Ok(())
    }

    pub async fn offsets(
        &mut self,
        cluster: &Cluster,
        plan: &Plan,
        saved: &PlannedOffsets,
    ) -> Result<(), CliError> {
        // The offsets of a share group are spread over the coordinators.
        let mut groups: BTreeMap<(&str, bool), Vec<(&str, SavedOffset)>> = BTreeMap::new();
        for backup in saved.backups() {
            for (group, topics) in &backup.groups {
                for (name, offsets) in topics {
                    let position = plan
                        .topics
                        .binary_search_by(|topic| topic.old.saved.name.cmp(name));
                    let Some(topic) = position.ok().and_then(|at| plan.topics.get(at)) else {
                        continue;
                    };
                    let existing = offsets
                        .iter()
                        .filter(|saved| saved.partition < topic.old.saved.partition_count);
                    for saved in existing {
                        // A group beyond the end would skip the next records that are written.
                        let offset = saved.offset.min(topic.end(saved.partition));
                        self.clamped_count += usize::from(offset < saved.offset);
                        let of_group = groups.entry((group, backup.is_of_share_groups)).or_default();
                        of_group.push((
                            name,
                            SavedOffset {
                                offset,
                                ..saved.clone()
                            },
                        ));
                    }
                }
            }
        }
        let changes = stream::iter(groups).map(|((group, is_share), offsets)| {
            let kind = if is_share {
                GroupType::Share
            } else {
                GroupType::Consumer
            };
            set_offsets(cluster, group, kind, offsets)
        });
        let mut changes = changes.buffered(GROUPS_AT_ONCE);
        while let Some(result) = changes.next().await {
            self.note(result)?;
        }
        Ok(())
    }

    pub async fn quotas(&mut self, cluster: &Cluster, saved: &[SavedQuota]) -> Result<(), CliError> {
        for quota in saved {
            let change = OpData::default()
                .with_key(text(&quota.key))
                .with_value(quota.value);
            self.note(alter_entity(cluster, &Entity(quota.entity.clone()), vec![change]).await)?;
        }
        Ok(())
    }

    /// Fails at a refusal, because no topic may be restored without its ACLs.
    pub async fn acls_of_resources(&mut self, cluster: &Cluster, saved: &[SavedAcl]) -> Result<(), CliError> {
        for entries in acls::requests(saved.iter().filter(|acl| !is_of_cluster(acl))) {
            operations::acl::add(cluster, &entries).await?;
            self.change_count += 1;
        }
        Ok(())
    }

    pub async fn acls_of_cluster(&mut self, cluster: &Cluster, saved: &[SavedAcl]) -> Result<(), CliError> {
        for entries in acls::requests(saved.iter().filter(|acl| is_of_cluster(acl))) {
            self.note(operations::acl::add(cluster, &entries).await)?;
        }
        Ok(())
    }

    /// Fails if the cluster gave no final answer: each further change would wait as long.
    fn note(&mut self, result: Result<(), AskError>) -> Result<(), CliError> {
        self.change_count += 1;
        match result {
            Ok(()) => {}
            Err(error) if error.code().is_some() && !error.is_retriable() => {
                self.failures.push(error.to_string())
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }
}

fn is_of_cluster(acl: &SavedAcl) -> bool {
    acl.resource_type == ResourceType::Cluster.code()
}

async fn set_configs(
    cluster: &Cluster,
    of: &SavedConfigs,
    values: &[(&String, &String)],
) -> Result<(), AskError> {
    let changes = values.iter().map(|(name, value)| {
        let change = AlterableConfig::default().with_name(text(name));
        change.with_value(Some(text(value)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(of.resource_type)
        .with_resource_name(text(&of.resource_name))
        .with_configs(changes.collect());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let names: Vec<&str> = values.iter().map(|(name, _)| name.as_str()).collect();
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_controller(&request).await?;
        answer.responses.iter().try_for_each(|found| {
            let what = format!("config {} of {}", names.join(", "), resource_name(of));
            refused(what, found.error_code, found.error_message.as_ref())
        })
    })
    .await
}

pub fn resource_name(configs: &SavedConfigs) -> String {
    let name = &configs.resource_name;
    match ResourceKind::from_id(configs.resource_type) {
        Some(ResourceKind::Broker) if name.is_empty() => "all brokers".to_owned(),
        Some(kind) => format!("{} {name}", kind.name().to_lowercase().replace('_', " ")),
        None => name.clone(),
    }
}

/// Keeps the offsets that the group has already: after an interrupted restore, its consumers may have advanced.
async fn set_offsets(
    cluster: &Cluster,
    group: &str,
    kind: GroupType,
    mut offsets: Vec<(&str, SavedOffset)>,
) -> Result<(), AskError> {
    let present = match cluster.committed_offsets(group, kind).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Offsets::new(),
        present => present?,
    };
    let key = |topic: &str, saved: &SavedOffset| (topic.to_owned(), saved.partition);
    offsets.retain(|(topic, saved)| present.get(&key(topic, saved)).is_none_or(|offset| *offset < 0));
    if kind == GroupType::Share && !offsets.is_empty() {
        let starts = offsets
            .iter()
            .map(|(topic, saved)| (key(topic, saved), saved.offset));
        return cluster.set_offsets(group, kind, &starts.lean_collect()).await;
    }
    let mut by_topic: BTreeMap<&str, Vec<(i32, i64, String)>> = BTreeMap::new();
    for (topic, saved) in offsets {
        by_topic
            .entry(topic)
            .or_default()
            .push((saved.partition, saved.offset, saved.metadata));
    }
    for (topic, commits) in by_topic {
        cluster.set_commits(group, topic, &commits).await?;
    }
    Ok(())
}
