//! Collects the facts from which a [`Verdict`](super::Verdict) follows.

use std::collections::BTreeMap;

use config::{MIN_INSYNC_REPLICAS, MinInsync, SettingDifference, SettingsComparison};
use futures_util::future::{join, join5};
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{DescribeLogDirsRequest, DescribeQuorumRequest, MetadataRequest, TopicName};
use mirror::{LinkStatus, MirrorRequest};
use net::activity::{Question, decode};
use net::client::ClientError;
use net::damage::MissingOffsets;
use net::hidden_topics::HiddenTopics;
use net::stalls::StalledWork;
use net::tiers::Bucket;
use reactor::join_all;
use types::AclOperation;

use super::notes::crowded_topics;
use super::summary::{brokers, controller, is_allowed, may_describe, metadata_log};
use super::{AddedReplicas, Broker, Fact, MetadataLog, NoAnswer, Unanswered, unanswered};
use crate::{AskError, Cluster, ConfigEntry, Topic, link_statuses, refused, retry, text};

/// A broker refuses records below 16 MiB plus 8 MiB for each core. This covers 62 cores.
const FULL_BYTES: u64 = 512 << 20;
/// The usual threshold of alerts for disks.
const LOW_PERCENT: u64 = 10;
/// Healthy voters fetch from the leader several times a second.
const VOTER_SILENCE_MS: i64 = 2_000;

#[derive(Debug, Clone, Default)]
pub struct Observation {
    pub cluster_id: String,
    /// All registered brokers.
    pub brokers: Vec<Broker>,
    pub controller: Option<i32>,
    /// The broker that answers for a dedicated controller.
    pub stand_in: Option<i32>,
    /// The scheme of `ringlog.store`, if the brokers tell it.
    pub store: Option<String>,
    pub metadata_log: MetadataLog,
    pub live_brokers: Vec<i32>,
    /// Empty for an older cluster, which does not name them.
    pub fenced_brokers: Vec<i32>,
    /// Live brokers that do not answer this client, with the error.
    pub unreachable_brokers: Vec<(i32, String)>,
    /// Empty if no quorum has the metadata, or its leader does not answer.
    pub voters: Vec<i32>,
    /// Voters of the metadata quorum that do not fetch from its leader.
    pub silent_voters: Vec<i32>,
    /// Voters that do not answer at their address in the metadata log, with that address.
    pub moved_voters: Vec<(i32, String)>,
    /// Empty also if the client may not describe the cluster's configs.
    pub setting_differences: Vec<SettingDifference>,
    pub directories: Vec<Directory>,
    /// Bucket status of each broker that has tiered storage.
    pub buckets: Vec<(i32, Bucket)>,
    /// By broker.
    pub missing_offsets: Vec<(i32, MissingOffsets)>,
    /// By broker. Brokers of 0.7.0 and earlier report none.
    pub stalls: Vec<(i32, StalledWork)>,
    /// By how much each broker's clock is ahead of most brokers.
    pub clock_skews_ms: Vec<(i32, i64)>,
    /// The number of tasks that have panicked on each broker since its start.
    pub panic_counts: Vec<(i32, u64)>,
    /// With the cause.
    pub impaired_brokers: Vec<(i32, String)>,
    /// Empty also while a broker does not answer.
    pub links: Vec<LinkStatus>,
    pub topics: Vec<Topic>,
    /// Empty also if the client may not list reassignments.
    pub added_replicas: AddedReplicas,
    /// `None`: the cluster has no balancer, its controller is away, or the client may not ask.
    pub balancer: Option<balancer::Status>,
    /// `min.insync.replicas` of the topics that have an under-replicated partition, or two replicas of one in a rack.
    pub min_insync_replicas: BTreeMap<String, MinInsync>,
    /// The client may not describe the cluster or the configs of a topic, so some of the above is missing.
    pub lacks_permission: bool,
    /// The topics that `topics` lacks. Nothing is counted if the client may not describe the cluster.
    pub hidden: HiddenTopics,
    /// The fields above show no problem for these questions, although there may be one.
    pub unanswered: Vec<Unanswered>,
}

#[derive(Debug, Clone)]
pub struct Directory {
    pub broker: i32,
    pub path: String,
    pub is_online: bool,
    /// Free and total bytes of its file system, if the broker tells them.
    pub space: Option<(u64, u64)>,
}

impl Directory {
    /// Whether the directory rejects records, or soon will.
    pub fn is_full(&self) -> bool {
        self.space.is_some_and(|(free, _)| free < FULL_BYTES)
    }

    /// Whether the directory is not full yet, but needs space soon.
    pub fn is_low(&self) -> bool {
        self.space
            .is_some_and(|(free, total)| (FULL_BYTES..total / 100 * LOW_PERCENT).contains(&free))
    }
}

impl Cluster {
    #[reactor::boxed(?Send)]
    pub async fn observe(&self) -> Result<Observation, AskError> {
        retry(self.timeout(), async || observe_now(self).await).await
    }
}

async fn observe_now(cluster: &Cluster) -> Result<Observation, AskError> {
    let mut seen = Observation::default();
    let registered = cluster.registered_brokers().await?;
    // A broker that is about to fail, or has just restarted, shows in the partitions later than here. So they come last.
    cluster.metadata(Some(&[])).await?;
    // For some seconds, the metadata still names a broker that was fenced.
    let is_fenced = |id: &i32| {
        registered
            .brokers
            .iter()
            .any(|broker| broker.broker_id.0 == *id && broker.is_fenced)
    };
    seen.live_brokers = cluster
        .brokers()
        .into_keys()
        .filter(|id| !is_fenced(id))
        .collect();
    let fenced = registered.brokers.iter().map(|broker| broker.broker_id.0);
    seen.fenced_brokers = fenced.filter(|id| !seen.live_brokers.contains(id)).collect();
    seen.lacks_permission = !may_describe(&registered);
    // At once, because the controller may be a broker that hangs.
    let ((), control) = join(seen.ask_brokers(cluster), cluster.control_state()).await;
    let control = control?;
    seen.controller = controller(control.as_ref(), registered.controller_id.0);
    seen.stand_in = control.as_ref().and_then(|control| control.stand_in);
    seen.store = control.as_ref().and_then(|control| control.store.clone());
    seen.metadata_log = metadata_log(control);
    if seen.store.as_deref() == Some("quorum") {
        // A connection from before the move out of etcd or ZooKeeper.
        cluster.forget_connections_without::<DescribeQuorumRequest>();
    }
    seen.ask_quorum(cluster).await?;
    seen.ask_ringlog(cluster).await;
    if seen.metadata_log != MetadataLog::Unknown {
        let may_ask = is_allowed(&registered, AclOperation::DescribeConfigs);
        Box::pin(seen.ask_settings(cluster, may_ask)).await;
    }
    seen.ask_balancer(cluster).await;
    seen.topics = cluster.topics(None).await?;
    // Boxed, because the compiler limits the depth of types.
    Box::pin(seen.ask_reassignments(cluster)).await;
    seen.cluster_id = registered.cluster_id.to_string();
    let partitions = seen.topics.iter().flat_map(|topic| &topic.partitions);
    seen.brokers = brokers(&registered, partitions, seen.controller);
    for broker in &mut seen.brokers {
        broker.is_fenced = !seen.live_brokers.contains(&broker.id);
    }
    seen.ask_configs(cluster).await?;
    Ok(seen)
}

impl Observation {
    pub(crate) fn is_unreachable(&self, broker: i32) -> bool {
        self.unreachable_brokers.iter().any(|(id, _)| *id == broker)
    }

    /// Whether `topics`, and the brokers' counts of partitions, may lack some.
    pub fn may_lack_topics(&self) -> bool {
        self.lacks_permission || self.hidden.topic_count > 0
    }

    pub(super) fn controller_broker(&self) -> Option<i32> {
        self.controller
            .map(|controller| self.stand_in.unwrap_or(controller))
    }

    async fn ask_brokers(&mut self, cluster: &Cluster) {
        // An empty list of topics: only the directories.
        let request = DescribeLogDirsRequest::default().with_topics(Some(Vec::new()));
        let lacks_permission = self.lacks_permission;
        let ask = async |broker| {
            if lacks_permission {
                // Everybody may ask this, and it shows whether the broker answers.
                let request = MetadataRequest::default().with_topics(Some(Vec::new()));
                return cluster
                    .ask_broker_briefly(broker, &request)
                    .await
                    .map(|_| Vec::new());
            }
            let answer = cluster.ask_broker_briefly(broker, &request).await?;
            refused("log directories", answer.error_code, None)?;
            Ok::<_, AskError>(answer.results)
        };
        let answers = join_all(self.live_brokers.iter().copied().map(ask)).await;
        for (broker, answer) in self.live_brokers.iter().copied().zip(answers) {
            match answer {
                Ok(directories) => self.directories.extend(directories.iter().map(|dir| {
                    Directory {
                        broker,
                        path: dir.log_dir.to_string(),
                        is_online: dir.error_code == 0,
                        space: u64::try_from(dir.usable_bytes)
                            .ok()
                            .zip(u64::try_from(dir.total_bytes).ok()),
                    }
                })),
                Err(error) if error.is_forbidden() => self.lacks_permission = true,
                Err(error) => self.unreachable_brokers.push((broker, error.to_string())),
            }
        }
    }

    /// Asks about buckets, damaged replicas, stalls, clocks, panics, addresses, mirrors, impairments and hidden topics. Asks only brokers
    /// that have just described their directories, so that a broker that hangs costs no second timeout.
    async fn ask_ringlog(&mut self, cluster: &Cluster) {
        let mut brokers: Vec<i32> = self.directories.iter().map(|dir| dir.broker).collect();
        brokers.dedup();
        // The controller's broker answers for dedicated controllers.
        let for_controllers = self.controller_broker().filter(|_| !self.voters.is_empty());
        let mut voters = brokers.clone();
        voters.retain(|id| self.voters.contains(id) || for_controllers == Some(*id));
        // An impaired broker may lack the newest metadata.
        let controller = self.controller_broker().filter(|id| brokers.contains(id));
        // The asked broker asks all others, and would wait for one that hangs.
        let is_asked = self.metadata_log != MetadataLog::Unknown && self.unreachable_brokers.is_empty();
        let links = async {
            let Some(&broker) = brokers.first().filter(|_| is_asked) else {
                return Vec::new();
            };
            let request = MirrorRequest::Status {
                link: None,
                topics: Vec::new(),
                with_partitions: false,
            };
            let answer = cluster.mirror_at(broker, &request).await;
            vec![(broker, answer.and_then(link_statuses).map_err(NoAnswer::from))]
        };
        let any = controller.or(brokers.first().copied());
        let (buckets, damage, clocks, links, (impaired, moved, panic_counts, stalls, hidden)) = join5(
            ask_each::<Option<Bucket>>(cluster, &brokers, &Question::Bucket, decode),
            ask_each::<Vec<MissingOffsets>>(cluster, &brokers, &Question::Damage, decode),
            ask_each::<i64>(cluster, &brokers, &Question::Clock, decode),
            links,
            join5(
                ask_each::<Vec<(i32, String)>>(
                    cluster,
                    controller.as_slice(),
                    &Question::Impairments,
                    decode,
                ),
                ask_each::<Vec<(i32, String)>>(cluster, &voters, &Question::WrongAddress, decode),
                ask_each::<u64>(cluster, &brokers, &Question::Panics, decode),
                ask_each::<Vec<StalledWork>>(cluster, &brokers, &Question::Stalls, decode),
                ask_each::<HiddenTopics>(cluster, any.as_slice(), &Question::HiddenTopics, decode),
            ),
        )
        .await;
        self.hidden = self
            .answered(Fact::HiddenTopics, hidden)
            .pop()
            .unwrap_or_default()
            .1;
        self.moved_voters = without_brokers(self.answered(Fact::VoterAddresses, moved));
        self.impaired_brokers = without_brokers(self.answered(Fact::Impairments, impaired));
        self.links = without_brokers(self.answered(Fact::Mirrors, links));
        self.clock_skews_ms = self.answered(Fact::Clock, clocks);
        self.panic_counts = self.answered(Fact::Panics, panic_counts);
        self.stalls = by_broker(self.answered(Fact::Stalls, stalls));
        self.buckets = by_broker(self.answered(Fact::Bucket, buckets));
        self.missing_offsets = by_broker(self.answered(Fact::Damage, damage));
    }

    /// Returns the answers that have arrived, and notes the others as [unanswered](Self::unanswered).
    pub(super) fn answered<T>(
        &mut self,
        fact: Fact,
        answers: Vec<(i32, Result<T, NoAnswer>)>,
    ) -> Vec<(i32, T)> {
        let mut known = Vec::new();
        for (broker, answer) in answers {
            match answer {
                Ok(answer) => known.push((broker, answer)),
                Err(cause) => self.unanswered.push(Unanswered { broker, fact, cause }),
            }
        }
        known
    }

    /// Any broker knows the settings of all. During an upgrade, the first ones may not know the question.
    async fn ask_settings(&mut self, cluster: &Cluster, is_allowed: bool) {
        let mut brokers: Vec<i32> = self.directories.iter().map(|dir| dir.broker).collect();
        brokers.dedup();
        let mut last = None;
        for broker in brokers {
            let answer = match is_allowed {
                true => {
                    unanswered::ask::<SettingsComparison>(cluster, broker, &Question::Settings, decode).await
                }
                // The question would leave a denial in the broker's log.
                false => Err(NoAnswer::Forbidden),
            };
            if last.insert((broker, answer)).1.is_ok() {
                break;
            }
        }
        if let Some((_, comparison)) = self.answered(Fact::Settings, Vec::from_iter(last)).pop() {
            self.setting_differences = comparison.differences;
        }
    }

    async fn ask_quorum(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        let topic = TopicData::default()
            .with_topic_name(TopicName(text("__cluster_metadata")))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        // Another broker would forward the request, and its connection would wait with it for a leader that hangs.
        let answer = match self.controller_broker() {
            _ if self.lacks_permission => return Ok(()),
            Some(id) if self.is_unreachable(id) || !self.live_brokers.contains(&id) => return Ok(()),
            Some(id) => cluster.ask_broker_briefly(id, &request).await,
            None => cluster.ask_any(&request).await,
        };
        let answer = match answer {
            // etcd or ZooKeeper has the metadata.
            Err(AskError::Connection(ClientError::NotServed { .. })) => return Ok(()),
            Err(error) if error.is_lost_connection() && self.controller.is_some() => {
                let silent = self.controller_broker().map(|id| (id, error.to_string()));
                self.unreachable_brokers.extend(silent);
                return Ok(());
            }
            answer => answer?,
        };
        // Other errors mean that the quorum has no leader, which the control state tells.
        self.lacks_permission |=
            refused("quorum", answer.error_code, None).is_err_and(|error| error.is_forbidden());
        let logs = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let voters = logs.flat_map(|log| &log.current_voters);
        self.voters = voters.clone().map(|voter| voter.replica_id.0).collect();
        // The leader reports its own last fetch as now, by its own clock.
        let now_ms = voters.clone().map(|voter| voter.last_fetch_timestamp).max();
        let silent =
            voters.filter(|voter| Some(voter.last_fetch_timestamp.saturating_add(VOTER_SILENCE_MS)) < now_ms);
        self.silent_voters = silent.map(|voter| voter.replica_id.0).collect();
        Ok(())
    }

    async fn ask_configs(&mut self, cluster: &Cluster) -> Result<(), AskError> {
        let topics = self.topics.iter();
        let short = topics.filter(|topic| self.added_replicas.is_short(topic));
        let minimums = min_insync_replicas(cluster, short.collect()).await?;
        self.note_minimums(minimums)?;
        // Only notes need these, so a failure changes no verdict.
        let mut crowded = crowded_topics(self);
        crowded.retain(|topic| !self.min_insync_replicas.contains_key(&topic.name));
        let minimums = min_insync_replicas(cluster, crowded).await.unwrap_or_default();
        let known = minimums
            .into_iter()
            .filter_map(|(topic, minimum)| Some((topic, minimum.ok()??)));
        self.min_insync_replicas.extend(known);
        Ok(())
    }

    fn note_minimums(&mut self, minimums: Vec<Minimum>) -> Result<(), AskError> {
        for (topic, minimum) in minimums {
            match minimum {
                Err(error) if error.is_forbidden() => self.lacks_permission = true,
                minimum => self
                    .min_insync_replicas
                    .extend(minimum?.map(|minimum| (topic, minimum))),
            }
        }
        Ok(())
    }
}

/// The answer of each broker.
async fn ask_each<T>(
    cluster: &Cluster,
    brokers: &[i32],
    question: &Question,
    decode: fn(&[u8]) -> Option<T>,
) -> Vec<(i32, Result<T, NoAnswer>)> {
    let ask = async |broker| (broker, unanswered::ask(cluster, broker, question, decode).await);
    join_all(brokers.iter().copied().map(ask)).await
}

/// The elements of all answers, each with its broker.
fn by_broker<T>(answers: Vec<(i32, impl IntoIterator<Item = T>)>) -> Vec<(i32, T)> {
    let answers = answers.into_iter();
    answers
        .flat_map(|(broker, all)| all.into_iter().map(move |one| (broker, one)))
        .collect()
}

fn without_brokers<T>(answers: Vec<(i32, Vec<T>)>) -> Vec<T> {
    answers.into_iter().flat_map(|(_, all)| all).collect()
}

/// A topic's name, and its `min.insync.replicas` if the broker tells it.
type Minimum = (String, Result<Option<MinInsync>, AskError>);

async fn min_insync_replicas(cluster: &Cluster, topics: Vec<&Topic>) -> Result<Vec<Minimum>, AskError> {
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let names = Vec::from_iter(topics.iter().map(|topic| topic.name.as_str()));
    let described = cluster
        .topic_configs(&names, Some(&[MIN_INSYNC_REPLICAS]))
        .await?;
    let minimums = described.into_iter().map(|(topic, configs)| {
        (
            topic,
            configs.map(|configs| ConfigEntry::min_insync_replicas(&configs)),
        )
    });
    Ok(minimums.collect())
}
