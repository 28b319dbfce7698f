//! `ringlog bench groups`: what a large group costs. How long it takes until all members have their partitions, how much
//! processor time their heartbeats need, and how many offsets they can commit.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use cli::target::Target;
use cli::{CliError, output};
use client::{
    AskError, Cluster, Endpoint, NewTopic, Topic, encode_assignment, encode_subscription, refused, text,
};
use futures_util::future::try_join_all;
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions as Owned;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, GroupId, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse,
    OffsetCommitRequest, SyncGroupRequest, TopicName,
};
use net::client::{Client, ClientOptions};
use reactor::join_all;
use reactor::sync::Notify;
use serde_json::json;
use types::ErrorCode;

use super::figures::Figures;
use super::flags::parse_seconds;
use super::progress::{Intervals, Progress, Shown};
use super::properties::client_config;
use super::run::Run;
use super::setup::connected;
use super::usage::Watch;

/// Kafka's default for consumers.
const REBALANCE_TIMEOUT_MS: i32 = 300_000;
const SESSION_TIMEOUT_MS: i32 = 45_000;
const PROTOCOL: &str = "range";
/// Connections are made in groups of this size, or the broker's backlog would be full.
const CONNECTED_AT_ONCE: usize = 64;

#[derive(Debug, Args)]
pub struct Groups {
    #[command(flatten)]
    target: Target,
    /// The topic. It is created with a partition for each member if it does not exist.
    #[arg(long, value_name = "TOPIC", default_value = "ringlog-bench-groups")]
    topic: String,
    /// Number of members, each with its own connection.
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u16).range(1..))]
    members: u16,
    /// How the members get their partitions.
    #[arg(long, value_enum, default_value = "classic")]
    protocol: Protocol,
    /// Seconds of heartbeats, and seconds of commits.
    #[arg(long, value_name = "S", default_value = "10", value_parser = parse_seconds)]
    seconds: Duration,
    /// Members that commit offsets, each as fast as the broker answers.
    #[arg(long, value_name = "N", default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..))]
    committers: u16,
    /// A process on this machine, usually the broker, whose processor time is also reported.
    #[arg(long, value_name = "PID")]
    watch_pid: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Protocol {
    /// A member assigns them (`group.protocol=classic`).
    Classic,
    /// The broker assigns them (`group.protocol=consumer`).
    Consumer,
}

struct Member {
    client: Client,
    id: RefCell<String>,
    /// The generation of a classic group.
    epoch: Cell<i32>,
    partitions: RefCell<Vec<i32>>,
}

struct Group {
    id: String,
    topic: Topic,
    members: Vec<Rc<Member>>,
    /// A member has got another assignment.
    changed: Notify,
}

impl Groups {
    pub fn run(self) -> Result<(), CliError> {
        let config = client_config(&self.target, |_| Ok(()))?;
        connected(config, async |cluster| self.measure(&cluster).await)
    }

    async fn measure(&self, cluster: &Cluster) -> Result<(), CliError> {
        let topic = NewTopic {
            partitions: i32::from(self.members),
            ..NewTopic::named(&self.topic)
        };
        cluster.ensure_topic(topic).await?;
        let topic = cluster.topic(&self.topic).await?;
        let id = format!("ringlog-bench-{:016x}", reactor::random_u64());
        let coordinator = cluster.coordinator(&id).await?;
        let endpoint = cluster.endpoint(coordinator).await?;
        let group = Rc::new(Group {
            id,
            topic,
            members: self.connect(&endpoint).await?,
            changed: Notify::new(),
        });

        let watch = Watch::start(self.watch_pid, reactor::now());
        let begun = reactor::now();
        let joining: Vec<_> = group
            .members
            .iter()
            .map(|member| reactor::spawn(join(self.protocol, group.clone(), member.clone())))
            .collect();
        let stable = reactor::timeout(
            Duration::from_millis(self.target.timeout_ms),
            group.await_stable(),
        );
        if stable.await.is_err() {
            return Err(CliError::Usage(format!(
                "the group is not stable after {} ms: {}",
                self.target.timeout_ms,
                group.state()
            )));
        }
        let stable_s = reactor::now().saturating_since(begun).as_secs_f64();
        let joined = watch.finish();
        for task in joining {
            task.abort();
        }

        let heartbeats = self.timed(&group, self.members, Duration::from_secs(1), |group, member| {
            let protocol = self.protocol;
            async move { beat(protocol, &group, &member).await }
        });
        let (mut last, heartbeats) = heartbeats.await?;
        let mut commits = None;
        if last.is_whole() && heartbeats.errors == 0 {
            let request = |group: Rc<Group>, member: Rc<Member>| async move { commit(&group, &member).await };
            let (run, figures) = self
                .timed(&group, self.committers, Duration::ZERO, request)
                .await?;
            (last, commits) = (run, Some(figures));
        }
        let to_json = || {
            json!({
                "members": self.members,
                "stable_s": stable_s,
                "stable_usage": joined.as_ref().map(|usage| usage.to_json()),
                "heartbeats": heartbeats.to_json(),
                "commits": commits.as_ref().map(Figures::to_json),
            })
        };
        let to_text = || {
            let members = output::number::counted(self.members.into(), "member");
            let mut lines = vec![format!("the group of {members} was stable after {stable_s:.2} s")];
            lines.extend(joined.as_ref().map(|usage| usage.to_text()));
            lines.push(heartbeats.requests_to_text("heartbeats", "request to answer"));
            lines.extend(
                commits
                    .as_ref()
                    .map(|figures| figures.requests_to_text("commits", "request to answer")),
            );
            lines.join("\n")
        };
        output::emit(self.target.json, to_json, to_text);
        last.verdict(commits.as_ref().unwrap_or(&heartbeats))
    }

    async fn connect(&self, endpoint: &Endpoint) -> Result<Vec<Rc<Member>>, CliError> {
        let options = ClientOptions {
            timeout: Duration::from_millis(self.target.timeout_ms),
            ..ClientOptions::default()
        };
        let mut members = Vec::with_capacity(self.members.into());
        while members.len() < self.members.into() {
            let count = CONNECTED_AT_ONCE.min(usize::from(self.members) - members.len());
            let clients = (0..count).map(|_| endpoint.client(options.clone()));
            let clients = try_join_all(clients).await.map_err(AskError::from)?;
            members.extend(clients.into_iter().map(|client| {
                Rc::new(Member {
                    client,
                    id: RefCell::default(),
                    epoch: Cell::new(0),
                    partitions: RefCell::default(),
                })
            }));
        }
        Ok(members)
    }

    /// Lets members repeat a request for the given time, `every` so often. Returns its figures.
    async fn timed<F: Future<Output = Result<(), AskError>>>(
        &self,
        group: &Rc<Group>,
        count: u16,
        every: Duration,
        request: impl Fn(Rc<Group>, Rc<Member>) -> F,
    ) -> Result<(Rc<Run>, Figures), CliError> {
        let progress = Progress::start(&Intervals::default(), self.target.json, Shown::Requests, None)?;
        let run = Run::new(Duration::from_millis(self.target.timeout_ms), 0);
        run.begin(
            reactor::now(),
            Duration::ZERO,
            Some(self.seconds.max(Duration::from_millis(100))),
        );
        let members = group.members.iter().take(count.into()).enumerate();
        let loops = members.map(async |(at, member)| {
            let mut next = run.start() + every.mul_f64(at as f64 / f64::from(count));
            while next < run.until() {
                reactor::sleep_until(next).await;
                let asked = reactor::now();
                let answered = request(group.clone(), member.clone()).await;
                let mut tally = run.tally.borrow_mut();
                tally.completed(asked, reactor::now(), answered.is_ok().into(), 0);
                if let Err(error) = answered {
                    tally.failed(1, || error.to_string());
                }
                next = (next + every).max(reactor::now());
            }
        });
        run.supervise_requests(&progress, self.watch_pid, join_all(loops))
            .await;
        let figures = run.figures_of(&run.tally);
        Ok((run, figures))
    }
}

impl Group {
    /// Waits until all partitions are spread evenly, and all members have the same epoch.
    async fn await_stable(&self) {
        loop {
            let changed = self.changed.notified();
            let counts = self.members.iter().map(|member| member.partitions.borrow().len());
            let is_even = counts.clone().max().unwrap_or(0) <= counts.clone().min().unwrap_or(0) + 1;
            let epoch = self.members.first().map(|member| member.epoch.get());
            let has_epoch = |member: &Rc<Member>| Some(member.epoch.get()) == epoch && member.epoch.get() > 0;
            let is_whole = counts.sum::<usize>() == self.topic.partitions.len();
            if is_whole && is_even && self.members.iter().all(has_epoch) {
                return;
            }
            changed.await;
        }
    }

    fn state(&self) -> String {
        let mut epochs: BTreeMap<i32, (usize, usize)> = BTreeMap::new();
        for member in &self.members {
            let (members, partitions) = epochs.entry(member.epoch.get()).or_default();
            *members += 1;
            *partitions += member.partitions.borrow().len();
        }
        let epochs = epochs.into_iter().map(|(epoch, (members, partitions))| {
            format!("{members} members in epoch {epoch} with {partitions} partitions")
        });
        epochs.collect::<Vec<_>>().join(", ")
    }

    fn group_id(&self) -> GroupId {
        GroupId(text(&self.id))
    }
}

/// Joins, and stays a member until the task is aborted.
async fn join(protocol: Protocol, group: Rc<Group>, member: Rc<Member>) {
    loop {
        let joined = match protocol {
            Protocol::Classic => join_classic(&group, &member).await,
            Protocol::Consumer => join_consumer(&group, &member).await,
        };
        if let Err(error) = joined {
            tracing::debug!(%error, "a member joins again");
            reactor::sleep(Duration::from_millis(100)).await;
        }
    }
}

async fn join_classic(group: &Group, member: &Member) -> Result<(), AskError> {
    let joined = loop {
        let protocol = JoinGroupRequestProtocol::default()
            .with_name(text(PROTOCOL))
            .with_metadata(encode_subscription(std::slice::from_ref(&group.topic.name)));
        let request = JoinGroupRequest::default()
            .with_group_id(group.group_id())
            .with_session_timeout_ms(SESSION_TIMEOUT_MS)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_member_id(text(&member.id.borrow()))
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![protocol]);
        let answer = member.client.call(&request).await?;
        member.id.replace(answer.member_id.to_string());
        if answer.error_code != ErrorCode::MemberIdRequired.code() {
            refused("JoinGroup".to_owned(), answer.error_code, None)?;
            break answer;
        }
    };
    let request = SyncGroupRequest::default()
        .with_group_id(group.group_id())
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id.clone())
        .with_protocol_type(Some(text("consumer")))
        .with_protocol_name(Some(text(PROTOCOL)))
        .with_assignments(assignments(group, &joined));
    let answer = member.client.call(&request).await?;
    refused("SyncGroup".to_owned(), answer.error_code, None)?;
    let assigned = client::decode_assignment(&answer.assignment).unwrap_or_default();
    member
        .partitions
        .replace(assigned.into_values().flatten().collect());
    member.epoch.set(joined.generation_id);
    group.changed.notify_waiters();
    loop {
        reactor::sleep(Duration::from_secs(3)).await; // Kafka's default for consumers
        beat(Protocol::Classic, group, member).await?;
    }
}

/// Only the leader gets the members, and has to assign the partitions.
fn assignments(group: &Group, joined: &JoinGroupResponse) -> Vec<SyncGroupRequestAssignment> {
    let (members, partitions) = (joined.members.len(), &group.topic.partitions);
    let members = joined.members.iter().enumerate().map(|(at, member)| {
        let own = partitions
            .iter()
            .skip(at)
            .step_by(members)
            .map(|partition| partition.index);
        let assigned = [(group.topic.name.clone(), own.collect())].into();
        SyncGroupRequestAssignment::default()
            .with_member_id(member.member_id.clone())
            .with_assignment(encode_assignment(&assigned))
    });
    members.collect()
}

async fn join_consumer(group: &Group, member: &Member) -> Result<(), AskError> {
    if member.id.borrow().is_empty() {
        let id = format!("{:016x}{:016x}", reactor::random_u64(), reactor::random_u64());
        member.id.replace(id);
    }
    member.epoch.set(0);
    member.partitions.replace(Vec::new());
    loop {
        let joins = member.epoch.get() == 0;
        let owned = Owned::default()
            .with_topic_id(group.topic.id)
            .with_partitions(member.partitions.borrow().clone());
        let owned = if member.partitions.borrow().is_empty() {
            Vec::new()
        } else {
            vec![owned]
        };
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group.group_id())
            .with_member_id(text(&member.id.borrow()))
            .with_member_epoch(member.epoch.get())
            .with_rebalance_timeout_ms(if joins { REBALANCE_TIMEOUT_MS } else { -1 })
            .with_subscribed_topic_names(joins.then(|| vec![TopicName(text(&group.topic.name))]))
            .with_topic_partitions(Some(owned));
        let answer = member.client.call(&request).await?;
        refused(
            "ConsumerGroupHeartbeat".to_owned(),
            answer.error_code,
            answer.error_message.as_ref(),
        )?;
        member.epoch.set(answer.member_epoch);
        let has_news = answer.assignment.is_some();
        if let Some(assignment) = answer.assignment {
            let topics = assignment.topic_partitions.into_iter();
            member
                .partitions
                .replace(topics.flat_map(|topic| topic.partitions).collect());
        }
        group.changed.notify_waiters();
        if !has_news {
            let pause = u64::try_from(answer.heartbeat_interval_ms).unwrap_or(0);
            reactor::sleep(Duration::from_millis(pause)).await;
        }
    }
}

async fn beat(protocol: Protocol, group: &Group, member: &Member) -> Result<(), AskError> {
    let code = match protocol {
        Protocol::Classic => {
            let request = HeartbeatRequest::default()
                .with_group_id(group.group_id())
                .with_generation_id(member.epoch.get())
                .with_member_id(text(&member.id.borrow()));
            member.client.call(&request).await?.error_code
        }
        Protocol::Consumer => {
            let request = ConsumerGroupHeartbeatRequest::default()
                .with_group_id(group.group_id())
                .with_member_id(text(&member.id.borrow()))
                .with_member_epoch(member.epoch.get())
                .with_rebalance_timeout_ms(-1)
                .with_subscribed_topic_names(None)
                .with_topic_partitions(None);
            member.client.call(&request).await?.error_code
        }
    };
    refused("heartbeat".to_owned(), code, None)
}

async fn commit(group: &Group, member: &Member) -> Result<(), AskError> {
    let partition = member.partitions.borrow().first().copied().unwrap_or(0);
    let partition = OffsetCommitRequestPartition::default()
        .with_partition_index(partition)
        .with_committed_offset(1);
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(text(&group.topic.name)))
        .with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(group.group_id())
        .with_generation_id_or_member_epoch(member.epoch.get())
        .with_member_id(text(&member.id.borrow()))
        .with_topics(vec![topic]);
    let answer = member.client.call(&request).await?;
    let mut codes = answer.topics.iter().flat_map(|topic| &topic.partitions);
    let code = codes
        .next()
        .map_or(ErrorCode::UnknownServerError.code(), |found| found.error_code);
    refused("OffsetCommit".to_owned(), code, None)
}
