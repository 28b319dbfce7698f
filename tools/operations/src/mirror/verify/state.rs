//! One snapshot of the topics, configs, log bounds, group offsets and ACLs of both clusters.
//!
//! The mirror is always asked first. Otherwise it could seem to be ahead of its source.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, GroupType, ListedGroup, OffsetSpec, Offsets, Topic};
use config::{MirrorPhase, MirrorSelection};
use metadata::acl::AclBinding;
use mirror::LinkStatus;
use mirror::access::{Acl, AclScope, AclVerdict};
use mirror::topics::{SourceConfig, differing_configs};
use types::{AclOperation, ErrorCode, PatternType, PermissionType, ResourceType};

use super::settling::{Subject, Values};
use super::{Comparison, MIRROR, SOURCE};
use crate::listed;
use crate::mirror::Status;

pub struct State {
    pub status: LinkStatus,
    /// The compared topics that both clusters have.
    pub phases: BTreeMap<String, MirrorPhase>,
    /// The partitions of these topics that both clusters have.
    pub partitions: BTreeMap<(String, i32), [Bounds; 2]>,
    /// The topics whose source must have no later records: they had neither a failover nor a rollback.
    pub ends_at_promotion: BTreeSet<String>,
    pub values: Values,
    pub not_compared: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub leader: i32,
    pub start: i64,
    pub stable: i64,
    pub end: i64,
}

/// A topic has about 2 kB of configs.
const CONFIG_TOPICS_PER_REQUEST: usize = 200;

impl State {
    /// One try. It reads the configs of `config_topics`, or of all topics.
    #[reactor::boxed(?Send)]
    pub async fn read(
        comparison: &Comparison,
        clusters: [&Cluster; 2],
        selection: &MirrorSelection,
        config_topics: Option<&BTreeSet<String>>,
    ) -> Result<State, AskError> {
        let mut state = State {
            status: Status::of(&comparison.link, &[])
                .only_link(clusters[MIRROR])
                .await?,
            phases: BTreeMap::new(),
            partitions: BTreeMap::new(),
            ends_at_promotion: BTreeSet::new(),
            values: Values::new(),
            not_compared: Vec::new(),
        };
        let mut here = clusters[MIRROR].topics(None).await?;
        let mut there = clusters[SOURCE].topics(None).await?;
        state.add_topics(comparison, selection, &there);
        for topics in [&mut here, &mut there] {
            topics.retain(|topic| state.phases.contains_key(&topic.name));
        }
        let here = bounds(clusters[MIRROR], &here).await?;
        for (partition, source) in bounds(clusters[SOURCE], &there).await? {
            if let Some(mirror) = here.get(&partition) {
                state.add_partition(partition, source, *mirror);
            }
        }
        state.add_configs(clusters, config_topics).await?;
        if !comparison.skips_groups {
            state.add_groups(clusters, selection).await?;
        }
        if !comparison.skips_acls {
            state.add_acls(clusters, selection).await?;
        }
        Ok(state)
    }

    fn add_topics(&mut self, comparison: &Comparison, selection: &MirrorSelection, source: &[Topic]) {
        let mut counts = BTreeMap::new();
        counts.extend(
            source
                .iter()
                .map(|topic| (&topic.name, topic.partitions.len() as i64)),
        );
        for mirror in self
            .status
            .topics
            .iter()
            .filter(|topic| comparison.has_topic(&topic.name))
        {
            let count = counts.remove(&mirror.name);
            self.phases
                .extend(count.map(|_| (mirror.name.clone(), mirror.phase)));
            if matches!(
                mirror.phase,
                MirrorPhase::Promoted {
                    is_failover: false,
                    ..
                }
            ) && !mirror.is_in_rollback
            {
                self.ends_at_promotion.insert(mirror.name.clone());
            }
            // After a promotion, each cluster may add partitions.
            if mirror.phase.copies() || count.is_none() {
                let both = [count, Some(mirror.partition_count.into())];
                self.values
                    .insert(Subject::PartitionCount(mirror.name.clone()), both);
            }
        }
        for (name, count) in counts {
            if comparison.has_topic(name) && selection.has_topic(name) {
                self.values
                    .insert(Subject::PartitionCount(name.clone()), [Some(count), None]);
            }
        }
    }

    fn add_partition(&mut self, (topic, index): (String, i32), source: Bounds, mirror: Bounds) {
        if self.phases.get(&topic).is_some_and(|phase| phase.copies()) {
            let mut add = |subject, source, mirror| self.values.insert(subject, [Some(source), Some(mirror)]);
            add(
                Subject::LogStart(topic.clone(), index),
                source.start,
                mirror.start,
            );
            add(Subject::LogEnd(topic.clone(), index), source.end, mirror.end);
            if mirror.end == source.end {
                add(
                    Subject::StableOffset(topic.clone(), index),
                    source.stable,
                    mirror.stable,
                );
            }
        }
        self.partitions.insert((topic, index), [source, mirror]);
    }

    /// After a promotion, each cluster may change its configs.
    async fn add_configs(
        &mut self,
        clusters: [&Cluster; 2],
        only: Option<&BTreeSet<String>>,
    ) -> Result<(), AskError> {
        let topics = self.phases.iter();
        let topics =
            topics.filter(|(name, phase)| phase.copies() && only.is_none_or(|only| only.contains(*name)));
        let names = Vec::from_iter(topics.map(|(name, _)| name.as_str()));
        for names in names.chunks(CONFIG_TOPICS_PER_REQUEST) {
            let here = configs(clusters[MIRROR], names).await?;
            let there = configs(clusters[SOURCE], names).await?;
            for (topic, (source, mirror)) in names.iter().zip(there.iter().zip(&here)) {
                for [name, source, mirror] in differing_configs(source, mirror) {
                    let subject = Subject::Config {
                        topic: (*topic).to_owned(),
                        name: name.to_owned(),
                        values: [source, mirror].map(str::to_owned),
                    };
                    self.values.insert(subject, [Some(1), None]);
                }
            }
        }
        Ok(())
    }

    async fn add_groups(
        &mut self,
        clusters: [&Cluster; 2],
        selection: &MirrorSelection,
    ) -> Result<(), AskError> {
        let here = groups(clusters[MIRROR], selection).await?;
        let there = groups(clusters[SOURCE], selection).await?;
        let mut local = BTreeSet::new();
        for (id, (group, _)) in &here {
            let is_own = !there.contains_key(id);
            // Without a protocol type, the group has had no members here. A tool has then changed its offsets.
            let has_run =
                !group.protocol_type.is_empty() && (is_own || self.status.groups.moved.contains(id));
            if group.has_members() || has_run {
                local.insert(id);
            }
        }
        for (side, groups) in [(SOURCE, &there), (MIRROR, &here)] {
            for (group, (_, offsets)) in groups.iter().filter(|(id, _)| !local.contains(id)) {
                for ((topic, partition), offset) in offsets {
                    let subject = Subject::GroupOffset {
                        group: group.clone(),
                        topic: topic.clone(),
                        partition: *partition,
                    };
                    let follows = match self.phases.get(topic) {
                        _ if self.ends_at_promotion.contains(topic) => {
                            !self.status.groups.moved.contains(group)
                                && (side == SOURCE || self.values.contains_key(&subject))
                        }
                        phase => phase.is_some_and(|phase| phase.copies()),
                    };
                    if follows {
                        self.values.entry(subject).or_default()[side] = Some(*offset);
                    }
                }
            }
        }
        if !local.is_empty() {
            let groups = listed("group", &Vec::from_iter(local));
            self.not_compared.push(format!(
                "The offsets of {groups}, whose consumers have run on this cluster."
            ));
        }
        Ok(())
    }

    async fn add_acls(
        &mut self,
        clusters: [&Cluster; 2],
        selection: &MirrorSelection,
    ) -> Result<(), AskError> {
        let LinkStatus { link, topics, .. } = &self.status;
        if link.skips_acls || (link.is_closed && !topics.iter().any(|topic| topic.phase.copies())) {
            self.not_compared
                .push("ACLs, which the link does not copy now.".to_owned());
            return Ok(());
        }
        let here = acls(clusters[MIRROR]).await?.unwrap_or_default();
        let Some(there) = acls(clusters[SOURCE]).await? else {
            self.not_compared
                .push("ACLs, because the source has no authorizer.".to_owned());
            return Ok(());
        };
        let scope = AclScope {
            link,
            selection,
            topics: topics.iter().map(|topic| topic.name.clone()).collect(),
            upcoming: Default::default(),
        };
        for (side, acls) in [(SOURCE, there), (MIRROR, here)] {
            for acl in acls {
                if let Some(AclVerdict::Copy | AclVerdict::CopyBeyondSelection) = verdict(&scope, &acl) {
                    self.values.entry(Subject::Acl(acl.to_string())).or_default()[side] = Some(1);
                }
            }
        }
        Ok(())
    }
}

/// In the order of `names`.
#[reactor::boxed(?Send)]
async fn configs(cluster: &Cluster, names: &[&str]) -> Result<Vec<Vec<SourceConfig>>, AskError> {
    let mut found = cluster.topic_configs(names, None).await?;
    let of_topic = |name: &&str| {
        let configs = found.remove(*name).ok_or_else(|| AskError::Incomplete {
            what: "DescribeConfigs",
            lacks: format!("topic {name}"),
        })??;
        Ok(configs.into_iter().map(SourceConfig::from).collect())
    };
    names.iter().map(of_topic).collect()
}

async fn bounds(cluster: &Cluster, topics: &[Topic]) -> Result<BTreeMap<(String, i32), Bounds>, AskError> {
    let mut found = Vec::new();
    for spec in [OffsetSpec::Earliest, OffsetSpec::LastStable, OffsetSpec::Latest] {
        found.push(cluster.offsets_now(topics, |_, _| true, spec).await?);
    }
    let mut bounds = BTreeMap::new();
    for topic in topics {
        for partition in topic.indexes() {
            let key = (topic.name.clone(), partition);
            let [Some(start), Some(stable), Some(end)] = [0, 1, 2].map(|at| found[at].get(&key).copied())
            else {
                return Err(AskError::NoLeader {
                    topic: key.0,
                    partition,
                });
            };
            bounds.insert(
                key,
                Bounds {
                    leader: topic.leader(partition)?,
                    start,
                    stable,
                    end,
                },
            );
        }
    }
    Ok(bounds)
}

#[reactor::boxed(?Send)]
async fn groups(
    cluster: &Cluster,
    selection: &MirrorSelection,
) -> Result<BTreeMap<String, (ListedGroup, Offsets)>, AskError> {
    let listed = cluster.groups(&[], &[]).await?;
    let (mut groups, mut requests) = (BTreeMap::new(), BTreeMap::<_, Vec<&str>>::new());
    for group in listed.iter().filter(|group| selection.has_group(&group.id)) {
        requests
            .entry((group.coordinator, group.is_share()))
            .or_default()
            .push(&group.id);
        groups.insert(group.id.clone(), (group.clone(), Offsets::new()));
    }
    for ((coordinator, is_share), ids) in requests {
        let kind = if is_share {
            GroupType::Share
        } else {
            GroupType::Classic
        };
        for (id, found) in cluster.find_commits(coordinator, kind, &ids).await? {
            let commits = match found {
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => continue,
                found => found?.commits,
            };
            if let Some((_, offsets)) = groups.get_mut(&id) {
                offsets.extend(
                    commits
                        .into_iter()
                        .map(|(partition, commit)| (partition, commit.offset)),
                );
            }
        }
    }
    Ok(groups)
}

/// `None`: the cluster has no authorizer.
async fn acls(cluster: &Cluster) -> Result<Option<Vec<AclBinding>>, AskError> {
    let resources = match cluster.portable_acls().await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        resources => resources?,
    };
    let bindings = resources.iter().flat_map(|resource| {
        resource.acls.iter().map(move |acl| AclBinding {
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.to_string(),
            pattern_type: resource.pattern_type,
            principal: acl.principal.to_string(),
            host: acl.host.to_string(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        })
    });
    Ok(Some(bindings.collect()))
}

/// `None`: ringlog does not know this kind of ACL.
fn verdict(scope: &AclScope<'_>, acl: &AclBinding) -> Option<AclVerdict> {
    Some(scope.judge(Acl {
        resource_type: ResourceType::from_code(acl.resource_type)?,
        name: &acl.resource_name,
        pattern: PatternType::from_code(acl.pattern_type)?,
        principal: &acl.principal,
        operation: AclOperation::from_code(acl.operation)?,
        permission: PermissionType::from_code(acl.permission_type)?,
    }))
}
