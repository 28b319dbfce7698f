//! Samples the counters of the shards, and answers the questions of [`net::activity`].

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::ConsoleMode;
use metadata::broker_settings;
use net::activity::{self, INTERVAL_MS, Question, Report, Store, Throttled};
use node::Node;
use node::access::RequestContext;
use node::metrics::Histogram;
use node::quotas::{Account, Delays};
use shard::coordinators::source_commits;
use shard::{Router, Shard, ShardGone};
use types::{AclOperation, ErrorCode, LeanSort, ResourceType};

use super::{
    client_list, damage, disk_usage, group_explanation, lag, metadata_log, quorum, setup, stalls, tiers,
};
use crate::history::{History, Sample, ShardSample};

const PRODUCE: i16 = 0;
/// Bounds of a report. Clients choose their ids, and how many there are.
const THROTTLED_MAX: usize = 200;
const NAME_CHARS_MAX: usize = 255;

/// Keeps the broker's history until a shard ends. Runs on the main thread.
pub async fn keep_history(node: Arc<Node>, main: Rc<Router>) {
    let mut samples_lag = false;
    loop {
        // Only the console and the metrics read the samples of lag.
        if !samples_lag
            && (node.config.console.mode != ConsoleMode::Off || History::of(&node).lag.is_scraped())
        {
            samples_lag = true;
            reactor::spawn(lag::keep_history(node.clone(), main.clone())).detach();
        }
        let answers = main.everywhere(async |shard: Rc<Shard>| sample(&shard)).await;
        let Ok(shards) = answers.into_iter().collect::<Result<Vec<_>, _>>() else {
            return;
        };
        let now_ms = reactor::wall_ms();
        History::of(&node).add(Sample::of(reactor::now(), now_ms, &shards));
        // The wall clock may be a little behind the timer. That must not end an interval twice.
        let end_ms = (now_ms + INTERVAL_MS / 10).div_euclid(INTERVAL_MS) * INTERVAL_MS + INTERVAL_MS;
        reactor::sleep(Duration::from_millis(end_ms.abs_diff(now_ms))).await;
    }
}

fn sample(shard: &Shard) -> ShardSample {
    ShardSample {
        traffic: shard.partitions.traffic(),
        produce_latency: shard.metrics.latency(PRODUCE),
        cpu: reactor::thread_cpu(),
    }
}

/// The answer to an encoded question, or why the client gets none.
pub async fn answer(
    shard: &Rc<Shard>,
    context: &mut RequestContext,
    question: &[u8],
) -> Result<Result<Bytes, ErrorCode>, ShardGone> {
    Ok(match Question::decode(question) {
        None => Err(ErrorCode::InvalidRequest),
        Some(Question::Broker { with_history }) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => {
                let mut report = report(shard).await?;
                if with_history {
                    report.history = History::of(&shard.node).intervals();
                }
                Ok(activity::encode(&report))
            }
        },
        Some(Question::Clients { selection }) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => client_list::answer(shard, selection).await?,
        },
        Some(Question::DiskUsage) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => disk_usage::measure(shard, context)
                .await?
                .map(|usage| activity::encode(&usage)),
        },
        Some(Question::Clock) => context
            .require_on_cluster(AclOperation::Describe)
            .map(|()| activity::encode(&shard.node.session.clock().skew_ms())),
        Some(Question::Panics) => context
            .require_on_cluster(AclOperation::Describe)
            .map(|()| activity::encode(&reactor::metrics().tasks_panicked)),
        Some(Question::Impairments) => context.require_on_cluster(AclOperation::Describe).map(|()| {
            let image = shard.image();
            let impaired = image
                .brokers()
                .values()
                .filter_map(|broker| Some((broker.id.0, broker.impairment?.description())));
            activity::encode(&Vec::from_iter(impaired))
        }),
        Some(Question::HiddenTopics) => Box::pin(super::hidden_topics::count(shard, context))
            .await
            .map(|hidden| activity::encode(&hidden)),
        Some(Question::WrongAddress) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => {
                let mut moved = Box::pin(quorum::moved_controllers(shard)).await;
                moved.extend(shard.node.control.wrong_address().map(|at| (shard.node.id.0, at)));
                let moved = Vec::from_iter(moved.iter().map(|(id, at)| (*id, at.to_string())));
                Ok(activity::encode(&moved))
            }
        },
        Some(Question::Settings) => context
            .require_on_cluster(AclOperation::DescribeConfigs)
            .map(|()| activity::encode(&broker_settings::compare(&shard.image()))),
        Some(Question::Setup) => Box::pin(setup::describe(shard, context))
            .await
            .map(|setup| activity::encode(&setup)),
        Some(Question::MetadataLog { from }) => match context.require_on_cluster(AclOperation::ClusterAction)
        {
            Err(code) => Err(code),
            Ok(()) => metadata_log::page(shard, from).await,
        },
        Some(Question::Bucket) => context
            .require_on_cluster(AclOperation::Describe)
            .map(|()| activity::encode(&tiers::bucket(&shard.node, context))),
        Some(Question::Upload { is_first }) => context
            .require_on_cluster(AclOperation::Alter)
            .map(|()| activity::encode(&tiers::upload(shard, context, is_first))),
        Some(Question::Damage) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => Ok(activity::encode(&damage::missing_offsets(shard, context).await?)),
        },
        Some(Question::Stalls) => match context.require_on_cluster(AclOperation::Describe) {
            Err(code) => Err(code),
            Ok(()) => Ok(activity::encode(&stalls::stalled_work(shard, context).await?)),
        },
        Some(Question::Tiers { topics }) => Ok(activity::encode(
            &tiers::partitions(shard, context, topics).await?,
        )),
        Some(Question::Unread { cursors, lookup }) => Ok(activity::encode(
            &lag::unread(shard, context, cursors, lookup).await?,
        )),
        Some(Question::LagHistory { groups, span_ms }) => Ok(activity::encode(
            &lag::history(shard, context, groups, span_ms).await,
        )),
        Some(Question::SourceCommit { search, partitions }) => {
            match context.require_on_cluster(AclOperation::ClusterAction) {
                Err(code) => Err(code),
                Ok(()) => Ok(activity::encode(
                    &source_commits::evidence(shard, search, partitions).await,
                )),
            }
        }
        Some(Question::Mirror { request }) => Ok(activity::encode(
            &super::mirror::answer(shard, context, request).await,
        )),
        Some(Question::Balance {
            request,
            is_forwarded,
        }) => Ok(super::balance::answer(shard, context, request, is_forwarded).await),
        Some(Question::Store { .. } | Question::Stop { .. } | Question::DeletedTopics { .. }) => {
            Err(ErrorCode::InvalidRequest)
        }
        Some(Question::Group { group }) => {
            match context.require(AclOperation::Describe, ResourceType::Group, &group) {
                Err(code) => Err(code),
                Ok(()) => {
                    let group: Arc<str> = group.into();
                    let explain = async move |shard: Rc<Shard>| group_explanation::page(&shard, &group);
                    let page = shard.everywhere(explain).await?.into_iter().flatten().next();
                    Ok(activity::encode(&page))
                }
            }
        }
    })
}

async fn report(shard: &Rc<Shard>) -> Result<Report, ShardGone> {
    let parts = shard.everywhere(async |shard: Rc<Shard>| {
        let connection_count = shard.clients().map(|all| all.counters().connections_open.get());
        let delays = shard.quotas.throttled.recent(reactor::now());
        (sample(&shard), (connection_count.unwrap_or(0), delays))
    });
    let (samples, (connection_counts, delays)): (Vec<_>, (Vec<_>, Vec<_>)) = parts.await?.into_iter().unzip();
    let (node, now) = (&shard.node, reactor::now());
    let fresh = Sample::of(now, reactor::wall_ms(), &samples);
    let (recent, core_loads) = History::of(node).recent(&fresh);
    let position = shard.image().position();
    let last_write = node.control.log_writes().last_append();
    Ok(Report {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        io_backend: node.backend.to_string(),
        uptime_ms: History::of(node).age(now).as_millis() as u64,
        connection_count: connection_counts.into_iter().sum(),
        store: Store {
            kind: node.control.store().to_owned(),
            offset: position.offset.0,
            controller_epoch: position.epoch.0,
            last_write_age_ms: last_write.map(|at| now.saturating_since(at).as_millis() as u64),
        },
        recent,
        core_loads,
        history: Vec::new(),
        latency_bounds_us: Histogram::default().bounds_us().to_vec(),
        throttled: throttled(delays.into_iter().flatten()),
    })
}

/// Clients of one account may be connected to several shards.
fn throttled(of_shards: impl Iterator<Item = (Account, Delays)>) -> Vec<Throttled> {
    let mut accounts: BTreeMap<Account, (Duration, Duration)> = BTreeMap::new();
    for (account, delays) in of_shards {
        let (last, total) = accounts.entry(account).or_default();
        *last = delays.last.max(*last);
        *total += delays.total;
    }
    let mut accounts = Vec::from_iter(accounts);
    accounts.lean_sort_by_key(|(_, (last, _))| Reverse(*last));
    let shortened = |name: Arc<str>| name.chars().take(NAME_CHARS_MAX).collect();
    let listed = accounts.into_iter().take(THROTTLED_MAX);
    let listed = listed.map(|((key, entity), (last, total))| Throttled {
        user: entity.user.map(shortened),
        client_id: entity.client_id.map(shortened),
        quota: key.name().to_owned(),
        delay_ms: last.as_millis() as u64,
        total_ms: total.as_millis() as u64,
    });
    listed.collect()
}
