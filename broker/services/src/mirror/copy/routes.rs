//! The task that asks the source for the leaders of the partitions that wait for one. One request serves all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::text;
use config::host_and_port;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use kafka_protocol::messages::{MetadataRequest, MetadataResponse, TopicName};
use mirror::Problem;
use mirror::copy::problems;
use net::client::Client;
use reactor::Instant;
use types::{Backoff, ErrorCode, LeaderEpoch, LeanCollect};
use uuid::Uuid;

use super::actions;
use super::entry::Entry;
use super::link::Link;
use crate::mirror::source::{self, connect_to_broker, problem_of};

/// The least time between two requests, as Kafka's `retry.backoff.ms`. It doubles while the requests fail.
const BACKOFF: Backoff = Backoff::from_millis(100, 2_000);
/// A broker that has lost its controller answers with old leaders. So partitions that still wait after this time ask another one.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(10);

struct Router {
    link: Rc<Link>,
    /// The connection to the source, with the time at which it is given up.
    connection: Option<(Rc<Client>, Instant)>,
    /// The position of the address that the next connection tries first.
    first_address: usize,
}

/// Runs until the link closes. While no partition waits, it has no connection and no timer.
pub(super) async fn run(link: Rc<Link>) {
    let mut router = Router {
        link: link.clone(),
        connection: None,
        first_address: 0,
    };
    let mut failures = 0;
    while !link.is_closed() {
        let now = reactor::now();
        let next_due = link.waiting.borrow().keys().next().map(|(at, _)| *at);
        let has_ended = |(client, until): &mut (Rc<Client>, Instant)| {
            now >= *until || client.is_lost() || client.is_expiring()
        };
        if router.connection.take_if(has_ended).is_some() && next_due.is_some() {
            router.first_address += 1;
        }
        if next_due.is_some_and(|at| at <= now) {
            let is_refreshed = router.refresh(now).await;
            failures = if is_refreshed { 0 } else { failures + 1 };
            reactor::sleep(BACKOFF.delay_at(failures)).await;
            continue;
        }
        let ends = router.connection.as_ref().map(|(_, until)| *until);
        match next_due.into_iter().chain(ends).min() {
            Some(at) => {
                let _woken_or_late = reactor::timeout(at.saturating_since(now), link.wake.notified()).await;
            }
            None => link.wake.notified().await,
        }
    }
}

/// Never creates a topic: that would bring a deleted one back on the source.
pub(super) fn metadata_request<'a>(entries: impl Iterator<Item = &'a Rc<Entry>>) -> MetadataRequest {
    let names: BTreeSet<&str> = entries.map(|entry| &*entry.topic).lean_collect();
    let named = |name: &str| MetadataRequestTopic::default().with_name(Some(TopicName(text(name))));
    MetadataRequest::default()
        .with_topics(Some(names.into_iter().map(named).collect()))
        .with_allow_auto_topic_creation(false)
}

pub(super) fn topics_by_name(response: &MetadataResponse) -> BTreeMap<&str, &MetadataResponseTopic> {
    let topics = response.topics.iter();
    topics
        .filter_map(|topic| Some((topic.name.as_ref()?.0.as_str(), topic)))
        .lean_collect()
}

impl Router {
    /// Returns whether the source has answered.
    async fn refresh(&mut self, now: Instant) -> bool {
        let mut due = Vec::new();
        while let Some(first) = self
            .link
            .waiting
            .borrow_mut()
            .first_entry()
            .filter(|first| first.key().0 <= now)
        {
            due.push(first.remove());
        }
        due.retain(|entry| !entry.is_retired());
        if due.is_empty() {
            return true;
        }
        let answer = self.ask(&metadata_request(due.iter())).await;
        due.retain(|entry| !entry.is_retired());
        match answer {
            Ok(response) => {
                self.apply(&response, &due);
                true
            }
            Err(problem) => {
                (self.connection, self.first_address) = (None, self.first_address + 1);
                let problem = Arc::new(problem);
                for entry in due.iter().filter(|entry| entry.fetcher().is_none()) {
                    actions::fail(entry, problem.clone());
                }
                false
            }
        }
    }

    async fn ask(&mut self, request: &MetadataRequest) -> Result<MetadataResponse, Problem> {
        let client = match &self.connection {
            Some((client, _)) => client.clone(),
            None => {
                let (link, addresses) = (&self.link, self.addresses());
                let client = connect_to_broker(&link.worker.shard.node, &link.settings, &addresses).await?;
                self.connection = Some((client.clone(), reactor::now() + CONNECTION_AGE_MAX));
                client
            }
        };
        let response = client
            .call(request)
            .await
            .map_err(|error| problem_of(&error.into()))?;
        client::refused("Metadata", response.error_code, None).map_err(|error| problem_of(&error))?;
        Ok(response)
    }

    fn addresses(&self) -> String {
        let brokers = self.link.brokers.borrow();
        let mut addresses = source::addresses(&self.link.settings, &brokers);
        let first = self.first_address % addresses.len();
        addresses.rotate_left(first);
        addresses.join(",")
    }

    fn apply(&self, response: &MetadataResponse, due: &[Rc<Entry>]) {
        let brokers = response.brokers.iter();
        let brokers: BTreeMap<i32, String> = brokers
            .map(|broker| (broker.node_id.0, host_and_port(&broker.host, broker.port)))
            .lean_collect();
        let topics = topics_by_name(response);
        let partitions: BTreeMap<(&str, i32), &MetadataResponsePartition> = topics
            .iter()
            .flat_map(|(name, topic)| {
                topic
                    .partitions
                    .iter()
                    .map(move |one| ((*name, one.partition_index), one))
            })
            .lean_collect();
        let locate = |entry: &Entry| -> Result<(&String, Uuid, LeaderEpoch), Problem> {
            let unknown = || problems::refused(ErrorCode::UnknownTopicOrPartition);
            let topic = topics.get(&*entry.topic).ok_or_else(unknown)?;
            if topic.error_code != 0 {
                return Err(problems::refused(ErrorCode::from_code(topic.error_code)));
            }
            let Some(partition) = partitions.get(&(&*entry.topic, entry.key.partition.0)) else {
                // The topic may have been created again with fewer partitions.
                let known_id = entry.with(|copy| copy.source().0);
                let is_replaced =
                    !known_id.is_nil() && !topic.topic_id.is_nil() && known_id != topic.topic_id;
                return Err(if is_replaced {
                    problems::replaced()
                } else {
                    unknown()
                });
            };
            let address = brokers.get(&partition.leader_id.0);
            let address = address.ok_or_else(|| problems::refused(ErrorCode::LeaderNotAvailable))?;
            Ok((address, topic.topic_id, LeaderEpoch(partition.leader_epoch)))
        };
        for entry in due {
            let (known_id, known_epoch) = entry.with(|copy| copy.source());
            match (locate(entry), entry.fetcher()) {
                (Err(problem), None) => actions::fail(entry, problem),
                // The leader knows better than a broker whose metadata may be old.
                (Err(_), Some(_)) => {}
                (Ok((address, id, epoch)), Some(fetcher))
                    if id == known_id
                        && (epoch < known_epoch || epoch == known_epoch && *address == fetcher.address) => {}
                (Ok((address, id, epoch)), _) => self.link.route(entry, address, id, epoch),
            }
        }
        self.link.brokers.replace(brokers);
    }
}
