//! Compares the source's topics with this cluster's, and lists the changes. It changes nothing, so `check` uses it, too.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use client::{AskError, Cluster, ConfigEntry, Topic};
use config::{
    ConfigView, MIRROR, MirrorLink, MirrorPhase, MirrorTopic, Overrides, REMOTE_STORAGE_ENABLE,
    is_local_to_mirror, is_losing_lead,
};
use futures_util::{StreamExt, stream};
use metadata::controller::{
    SYNC_PARTITIONS_MAX, SourceTopic, broker_count, mirror_fence, mirror_mark, mirror_topics,
};
use metadata::image::{ClusterImage, ConfigResource, ResourceKind};
use mirror::topics::{
    self as rules, ConfigRules, NameConflict, SCHEMAS, SourceConfig, Target, TopicFacts, Verdict,
};
use mirror::{Omission, Problem, ProblemKind};
use node::Node;
use shard::Router;
use types::{ErrorCode, LeaderEpoch, LeanSort};

use super::{ConfigRefresh, SourceTopics, TopicsOutcome, adoption};
use crate::mirror::source::problem_of;

/// The configs of one topic take about 2 KiB in a response.
pub const TOPICS_PER_REQUEST: usize = 200;
/// Hides the round trips to a distant source.
const REQUESTS_IN_FLIGHT: usize = 4;
/// Partitions that a topic gains in one pass.
const GROWTH_MAX: usize = SYNC_PARTITIONS_MAX;

pub(super) struct Plan<'a> {
    /// New partitions and leader epochs of existing mirrors. They do not depend on the configs.
    pub growth: Vec<Change>,
    /// New mirrors, adopted topics and changed configs. [`Plan::read_configs`] finds them.
    pub changes: Vec<Change>,
    pub outcome: TopicsOutcome,
    link: &'a MirrorLink,
    image: &'a ClusterImage,
    rules: ConfigRules,
    broker_count: usize,
    /// The replicas that a new topic gets without a count.
    default_factor: usize,
    /// The topics whose configs are needed.
    wanted: Vec<&'a Topic>,
    /// The topics whose name another local topic has.
    taken: Vec<&'a Topic>,
    /// The topics with a taken name that have this problem unless the local topic is empty.
    contested: Vec<(&'a Topic, Problem)>,
    /// The local topics that were found empty. They need a fence before their change.
    pub empty: BTreeSet<String>,
    is_promoting: bool,
}

pub(super) struct Change {
    pub topic: SourceTopic,
    pub new_partition_count: usize,
    /// Known only with the configs.
    pub is_source_tiered: bool,
}

impl<'a> Plan<'a> {
    pub fn new(
        node: &Node,
        image: &'a ClusterImage,
        link: &'a MirrorLink,
        topics: &'a SourceTopics,
        refresh: &ConfigRefresh,
    ) -> Plan<'a> {
        let has_registry = node.config.registry.is_some();
        let broker_count = broker_count(image, 0);
        let mut plan = Plan {
            growth: Vec::new(),
            changes: Vec::new(),
            outcome: TopicsOutcome {
                is_complete: !topics.unavailable().any(|name| topics.selection.has_topic(name)),
                ..TopicsOutcome::default()
            },
            link,
            image,
            rules: with_view(node, image, |view| ConfigRules::new(view, has_registry)),
            broker_count,
            default_factor: node.config.controller.replication_factor_among(broker_count),
            wanted: Vec::new(),
            taken: Vec::new(),
            contested: Vec::new(),
            empty: BTreeSet::new(),
            is_promoting: link.is_closed
                && mirror_topics(image, &link.name).any(|(_, mark)| mark.phase == MirrorPhase::Promoting),
        };
        let blocker = blocker(node, image, link);
        for topic in topics.all() {
            let (name, local) = (topic.name.as_str(), plan.local(&topic.name));
            let is_selected = topics.selection.has_topic(name);
            let verdict = rules::judge(link, name, is_selected, &topic_facts(topic, None), local.as_ref());
            if matches!(verdict, Verdict::Create | Verdict::TooLate | Verdict::Taken) {
                plan.outcome.unmirrored.insert(name.to_owned());
            }
            if let (Verdict::Create | Verdict::Taken, Some(problem)) = (&verdict, &topics.obstacle) {
                plan.outcome.fail(Some(name), problem.clone());
                continue;
            }
            match verdict {
                Verdict::Ignore if local.is_none() && topics.selection.skips_vendor_topic(name) => {
                    plan.omit(
                        name,
                        "The source's brokers or their monitors write it. To copy it, too, use --topic '.*' --topic NAME.",
                    );
                }
                Verdict::Ignore => {}
                Verdict::Create => match (&blocker, image.colliding_topic(name)) {
                    (Some(problem), _) => plan.outcome.fail(None, problem.clone()),
                    (None, Some(other)) => plan.outcome.fail(Some(name), rules::name_collides(other)),
                    (None, None) => plan.wanted.push(topic),
                },
                Verdict::Follow => {
                    let change = plan.change(topic, local.as_ref());
                    if change.new_partition_count > 0 || plan.is_outdated(&change.topic, local.as_ref()) {
                        plan.growth.push(change);
                    }
                    plan.outcome.findings.insert(name.to_owned(), None);
                    plan.wanted.extend(refresh.includes(name).then_some(topic));
                }
                Verdict::TooLate => plan.leave_behind(name),
                Verdict::Taken => plan.taken.push(topic),
                Verdict::Replaced(problem) => plan.outcome.report(Some(name), problem),
            }
        }
        for name in topics
            .unavailable()
            .filter(|name| topics.selection.has_topic(name))
        {
            if mirror_mark(image, name).is_none_or(|mark| mark.link_id != link.id) {
                plan.outcome.unmirrored.insert(name.to_owned());
            }
        }
        for (topic, mark) in mirror_topics(image, &link.name) {
            if mark.link_id == link.id && mark.phase.copies() && topics.lacks(&topic.name) {
                plan.outcome
                    .report(Some(&*topic.name), rules::source_deleted(link));
            }
        }
        plan
    }

    /// Reads the configs of the source's topics. The changes found so far stay in the plan if the future is dropped.
    pub async fn read_configs(&mut self, main: &Rc<Router>, node: &Arc<Node>, source: &Cluster) {
        let taken = std::mem::take(&mut self.taken);
        self.read(source, &taken, Some(&[MIRROR]), Self::judge_taken)
            .await;
        Box::pin(self.find_empty(main, node)).await;
        let mut wanted = std::mem::take(&mut self.wanted);
        // Records are unreadable without their schemas.
        wanted.lean_sort_by_key(|topic| topic.name != SCHEMAS);
        self.read(source, &wanted, None, Self::carry_configs).await;
    }

    async fn find_empty(&mut self, main: &Rc<Router>, node: &Arc<Node>) {
        let contested = std::mem::take(&mut self.contested);
        let names = Vec::from_iter(contested.iter().map(|(topic, _)| topic.name.as_str()));
        let found = adoption::inspect(main, node, self.link, &names).await;
        for ((topic, taken), (content, _)) in contested.into_iter().zip(found) {
            let local_count = self.local(&topic.name).map_or(0, |local| local.partition_count);
            match rules::judge_empty(content, local_count, topic.partitions.len(), taken) {
                Ok(()) => {
                    self.empty.insert(topic.name.clone());
                    self.wanted.push(topic);
                }
                Err(problem) => self.outcome.fail(Some(topic.name.as_str()), problem),
            }
        }
    }

    /// Reports a selected topic that gets no mirror, because the link is closed.
    fn leave_behind(&mut self, name: &str) {
        if !self.is_promoting {
            return self.omit(name, "The whole link was promoted or failed over, so it takes no new topics. Another link can copy them.");
        }
        let cause = "The topic has no mirror, and the link takes no new topics during its promotion.";
        let remedy = format!(
            "Run `ringlog mirror promote {0} --cancel`, and promote again. Or leave the topic behind with `ringlog mirror alter {0} \
             --exclude PATTERN`.",
            self.link.name
        );
        self.outcome
            .report(Some(name), Problem::new(ProblemKind::Other, cause, remedy));
    }

    fn omit(&mut self, name: &str, reason: &str) {
        let omission = Omission::of_topic(name, "all records", reason);
        self.outcome.findings_of(name).omissions.push(omission);
    }

    async fn read(
        &mut self,
        source: &Cluster,
        topics: &[&'a Topic],
        keys: Option<&[&str]>,
        visit: fn(&mut Self, &'a Topic, Result<Vec<ConfigEntry>, AskError>),
    ) {
        let requests = topics.chunks(TOPICS_PER_REQUEST).map(|topics| async move {
            let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
            (topics, source.topic_configs(&names, keys).await)
        });
        let mut responses = stream::iter(requests).buffered(REQUESTS_IN_FLIGHT);
        while let Some((topics, response)) = responses.next().await {
            let mut configs = match response {
                Ok(configs) => configs,
                Err(error) => return self.outcome.lose_source(&error),
            };
            for &topic in topics {
                match configs.remove(&topic.name) {
                    // It has just been deleted. The next pass sees that.
                    Some(Err(error)) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                        self.outcome.is_complete = false;
                    }
                    Some(configs) => visit(self, topic, configs),
                    None => self.outcome.fail_configs(&topic.name, no_configs()),
                }
            }
        }
    }

    fn judge_taken(&mut self, topic: &'a Topic, configs: Result<Vec<ConfigEntry>, AskError>) {
        let mark = match configs {
            Ok(configs) => {
                let mark = configs.into_iter().find(|config| config.name == MIRROR);
                mark.and_then(|mark| MirrorTopic::parse(&mark.value?).ok())
            }
            Err(error) if self.link.is_failback => {
                return self.outcome.fail_configs(&topic.name, unreadable(&error));
            }
            Err(_) => None,
        };
        let Some(local) = self.local(&topic.name) else {
            return;
        };
        match rules::judge_taken(self.link, &topic.name, &topic_facts(topic, mark), &local) {
            Ok(NameConflict::Ignore) => _ = self.outcome.unmirrored.remove(&topic.name),
            _ if self.link.is_closed => self.leave_behind(&topic.name),
            Ok(NameConflict::Adopt) => self.wanted.push(topic),
            Err(problem) if local.mark.is_none() => self.contested.push((topic, problem)),
            Err(problem) => self.outcome.fail(Some(topic.name.as_str()), problem),
        }
    }

    fn carry_configs(&mut self, topic: &'a Topic, configs: Result<Vec<ConfigEntry>, AskError>) {
        let name = topic.name.as_str();
        let configs: Vec<SourceConfig> = match configs {
            Ok(configs) if configs.is_empty() => return self.outcome.fail_configs(name, no_configs()),
            Ok(configs) => configs.into_iter().map(SourceConfig::from).collect(),
            Err(error) => return self.outcome.fail_configs(name, unreadable(&error)),
        };
        let (image, local, none) = (self.image, self.local(name), Overrides::new());
        let mut change = self.change(topic, local.as_ref());
        let overrides = image.config(&ConfigResource::topic(name));
        let overrides = overrides.map_or(&none, |overrides| &**overrides);
        let existing = image.topic_by_name(name);
        let empty = existing.filter(|_| self.empty.contains(name));
        if let Some(count) =
            empty.and_then(|empty| empty.partitions.values().map(|one| one.replicas.len()).min())
        {
            change.topic.replication_factor = i16::try_from(count).unwrap_or(i16::MAX);
        }
        let target = match local {
            Some(_) if empty.is_none() => Target::Existing {
                overrides,
                replica_count: existing.map_or(1, |existing| existing.replica_count_max()),
            },
            Some(_) | None => Target::New {
                replication_factor: change.topic.replication_factor,
                source_replication_factor: replica_counts(topic).min().unwrap_or(1),
                is_tiered: self.link.is_tiered,
            },
        };
        let carried = self.rules.carry(name, &configs, target);
        self.outcome.findings_of(name).omissions = carried.omissions;
        if change.topic.partition_count as usize >= topic.partitions.len() {
            self.outcome.current.insert(name.to_owned());
        }
        let followed = overrides.iter().filter(|(name, _)| !is_local_to_mirror(name));
        if local.is_none() || change.topic.adopts.is_some() || !followed.eq(&carried.followed) {
            change.is_source_tiered = configs.iter().any(is_tiered);
            change.topic.configs = Some(carried.followed.into_iter().collect());
            change.topic.local_configs = carried.local.into_iter().collect();
            self.changes.push(change);
        }
    }

    /// The change without configs.
    fn change(&mut self, topic: &Topic, local: Option<&TopicFacts>) -> Change {
        let present_count = local.map_or(0, |local| local.partition_count);
        let missing_count = topic.partitions.len().saturating_sub(present_count);
        self.outcome.is_complete &= missing_count <= GROWTH_MAX;
        let new_partition_count = missing_count.min(GROWTH_MAX);
        let mark = local.and_then(|local| local.mark.as_ref());
        let is_own = mark.is_some_and(|mark| mark.link_id == self.link.id);
        let epochs = topic.partitions.iter().map(|partition| partition.leader_epoch);
        let (replication_factor, wanted_replication_factor) = rules::replication_factors(
            self.link,
            replica_counts(topic),
            self.default_factor,
            self.broker_count,
        );
        Change {
            topic: SourceTopic {
                name: topic.name.clone(),
                source_topic_id: topic.id,
                partition_count: i32::try_from(present_count + new_partition_count).unwrap_or(i32::MAX),
                replication_factor,
                wanted_replication_factor,
                source_epoch: LeaderEpoch(epochs.fold(0, i32::max)),
                configs: None,
                local_configs: Vec::new(),
                adopts: local.filter(|_| !is_own).map(|local| local.id),
            },
            new_partition_count,
            is_source_tiered: false,
        }
    }

    /// Whether the source's epochs have come near the mirror's, or an upgrade has given its topic an id. The copier sees only the
    /// epochs of batches, but the offsets of groups carry later ones.
    fn is_outdated(&self, source: &SourceTopic, local: Option<&TopicFacts>) -> bool {
        let mark = local.and_then(|local| local.mark.as_ref());
        let gains_id =
            mark.is_some_and(|mark| mark.source_topic_id.is_nil()) && !source.source_topic_id.is_nil();
        let topic = self.image.topic_by_name(&source.name);
        gains_id
            || topic.is_some_and(|topic| {
                topic
                    .partitions
                    .values()
                    .any(|partition| is_losing_lead(partition.leader_epoch, source.source_epoch))
            })
    }

    fn local(&self, name: &str) -> Option<TopicFacts> {
        let topic = self.image.topic_by_name(name)?;
        Some(TopicFacts {
            id: topic.id,
            partition_count: topic.partition_count(),
            // A fenced topic is not a mirror yet.
            mark: mirror_mark(self.image, name).filter(|mark| {
                !mark.link_id.is_nil() || mirror_fence(self.image, &self.link.name, name).is_none()
            }),
        })
    }
}

/// Calls `read` with this broker's configuration under the image's dynamic configs.
pub(super) fn with_view<T>(node: &Node, image: &ClusterImage, read: impl FnOnce(ConfigView<'_>) -> T) -> T {
    let none = Overrides::new();
    let all_brokers = image.config(&ConfigResource::all_brokers());
    let this_broker = image.config(&ConfigResource::new(ResourceKind::Broker, &node.id.to_string()));
    let view = ConfigView::new(
        &node.config,
        all_brokers.map_or(&none, |configs| &**configs),
        this_broker.map_or(&none, |configs| &**configs),
    );
    read(view.among(broker_count(image, 0)))
}

fn is_tiered(config: &SourceConfig) -> bool {
    config.name == REMOTE_STORAGE_ENABLE && config.value.as_deref() == Some("true")
}

fn topic_facts(topic: &Topic, mark: Option<MirrorTopic>) -> TopicFacts {
    TopicFacts {
        id: topic.id,
        partition_count: topic.partitions.len(),
        mark,
    }
}

fn replica_counts(topic: &Topic) -> impl Iterator<Item = usize> {
    topic.partitions.iter().map(|partition| partition.replicas.len())
}

/// A setting of the link that keeps it from creating any mirror.
fn blocker(node: &Node, image: &ClusterImage, link: &MirrorLink) -> Option<Problem> {
    if link.is_tiered && node.config.remote.is_none() {
        return Some(Problem::new(
            ProblemKind::Other,
            "The link creates tiered mirrors, but this cluster has no bucket.",
            "Set ringlog.remote.url on all brokers, or create the link without --tiered.",
        ));
    }
    let (factor, broker_count) = (link.replication_factor?, image.brokers().len());
    (usize::from(factor.unsigned_abs()) > broker_count).then(|| {
        Problem::new(
            ProblemKind::Other,
            format!("The link's replication factor of {factor} exceeds the number of brokers, which is {broker_count}."),
            "Add brokers, or create the link with a lower --replication-factor.",
        )
    })
}

fn unreadable(error: &AskError) -> Problem {
    match error.code() {
        Some(ErrorCode::TopicAuthorizationFailed) => Problem::new(
            ProblemKind::Denied,
            "The link may not read the topic's configs on the source. Without them, a mirror could delete records that the source keeps.",
            "On the source, allow the link's principal DESCRIBE_CONFIGS on the topic.",
        ),
        _ => problem_of(error),
    }
}

fn no_configs() -> Problem {
    Problem::new(
        ProblemKind::Other,
        "The source has sent no configs for the topic. Without them, a mirror could delete records that the source keeps.",
        "Check that `ringlog config describe` shows them on the source, or leave the topic out of the link with --exclude.",
    )
}
