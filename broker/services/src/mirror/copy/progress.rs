//! How far the partitions of a link have come, as their leader sees it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use metadata::controller::{mirror_mark, mirror_topics};
use mirror::{Detail, PartitionProgress};
use shard::replication::mirror::log_state;
use shard::{TimeSlice, close_if_unused};
use types::{LeaderEpoch, TopicIdPartition};
use uuid::Uuid;

use super::led_mirrors::{LedMirrors, led_epoch};
use super::worker::VISITS_MAX;

pub(super) struct ProgressQuery {
    pub link: String,
    /// `None`: all.
    pub topics: Option<BTreeSet<Uuid>>,
    pub detail: Detail,
}

/// A log that does not open in this time is left out, so that the others are reported. It goes on opening for the next question.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);

/// Leaves out a partition whose ends are unknown, unless it has a problem to show.
pub(super) async fn answer(led_mirrors: &LedMirrors, question: &ProgressQuery) -> Vec<PartitionProgress> {
    let (shard, detail) = (&led_mirrors.worker.shard, question.detail);
    let (image, mut slice) = (shard.image(), TimeSlice::begin());
    let (mut found, mut closed) = (Vec::new(), Vec::new());
    let topics: Vec<_> = match &question.topics {
        // These need not be mirrors: a link asks whether local topics are empty.
        Some(ids) => ids.iter().filter_map(|id| Some(&**image.topic(*id)?)).collect(),
        None => mirror_topics(&image, &question.link)
            .map(|(topic, _)| topic)
            .collect(),
    };
    for topic in topics {
        let is_wanted = detail == Detail::Ends
            || mirror_mark(&image, &topic.name).is_some_and(|mark| mark.phase.is_read_only());
        for index in topic.partitions.keys().take_while(|_| is_wanted) {
            let key = TopicIdPartition::new(topic.id, *index);
            let Some(epoch) = led_epoch(shard, &image, &key) else {
                continue;
            };
            let needs_log = detail == Detail::Ends
                && shard.partitions.opened(&key).is_none()
                && log_state(shard, &key).is_none_or(|state| state.has_open_transactions);
            match needs_log {
                true => closed.push((key, epoch)),
                false => found.extend(describe(led_mirrors, key, epoch, detail)),
            }
            slice.pause_if_over().await;
        }
        slice.pause_if_over().await;
    }
    let visits = stream::iter(closed).map(|(key, epoch)| async move {
        let partition = reactor::timeout(OPEN_TIMEOUT, shard.visit(&key))
            .await
            .ok()?
            .ok()?;
        let progress = describe(led_mirrors, key, epoch, detail);
        drop(partition);
        let shard = shard.clone();
        reactor::spawn(async move { close_if_unused(&shard, &key).await }).detach();
        progress
    });
    let visited: Vec<Option<PartitionProgress>> = visits.buffered(VISITS_MAX).collect().await;
    found.extend(visited.into_iter().flatten());
    found
}

/// `None` unless this replica leads in `epoch` now. A promotion relies on the ends, and a former leader's may be too low.
fn describe(
    led_mirrors: &LedMirrors,
    key: TopicIdPartition,
    epoch: LeaderEpoch,
    detail: Detail,
) -> Option<PartitionProgress> {
    let (shard, now) = (&led_mirrors.worker.shard, reactor::now());
    let opened = shard.partitions.opened(&key);
    let has_role = opened
        .as_ref()
        .is_none_or(|partition| partition.leads() && partition.leader_epoch() == epoch.0);
    if !has_role || led_epoch(shard, &shard.image(), &key) != Some(epoch) || !shard.node.session.is_live(now)
    {
        return None;
    }
    let entry = led_mirrors.entry(&key).filter(|entry| entry.role.epoch == epoch);
    let problem = entry.as_ref().and_then(|entry| entry.problem(now));
    let (end, high_watermark, has_open_transactions) = match (log_state(shard, &key), &entry) {
        (Some(state), _) => (state.end, state.high_watermark, state.has_open_transactions),
        (None, Some(entry)) if detail == Detail::Lag && problem.is_some() => {
            entry.with(|copy| (copy.end(), copy.end(), false))
        }
        (None, _) => return None,
    };
    let mut progress = PartitionProgress {
        topic_id: key.topic_id,
        partition: key.partition,
        leader_epoch: epoch,
        end,
        high_watermark,
        source_end: None,
        is_partial: true,
        is_verified: false,
        lag_seconds: 0.0,
        problem,
        open_transactions: Vec::new(),
    };
    if let Some(entry) = entry {
        entry.with(|copy| {
            progress.source_end = copy.source_end();
            progress.is_verified = copy.is_verified() && copy.end() == end;
            let lag = copy.full_lag(now);
            (progress.lag_seconds, progress.is_partial) = (lag.seconds, lag.is_partial);
        });
    }
    if detail == Detail::Ends && has_open_transactions {
        let producers = opened?.log.producers().into_iter();
        let open = producers.filter(|producer| producer.current_transaction_start.is_some());
        progress.open_transactions = open.map(|producer| producer.producer_id).collect();
        progress.open_transactions.sort();
    }
    Some(progress)
}
