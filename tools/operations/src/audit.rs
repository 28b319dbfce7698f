//! `ringlog audit`: the newest events of the audit topic.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use client::{AskError, Cluster, FetchConfig, Isolation, OffsetSpec, Reader, Topic, list_offsets};
use futures_util::future::join;
use metadata::controller::InternalTopic;
use reactor::join_all;
use serde_json::{Value, json};

use crate::{Answer, Error, request};

/// Far above 10,000 usual events. Clients choose the names in an event, and so its size.
const KEPT_BYTES_MAX: usize = 8 << 20;
const FETCH_BYTES: i32 = 256 << 10;
pub const LAST_MAX: u16 = 10_000;

request! {
    pub struct Audit: "audit" -> Trail {
        last: u16 => "last",
    }
}

pub struct Trail {
    /// The value of `ringlog.audit.topic.events`. `None`: the user may not see it.
    pub recorded: Option<Vec<String>>,
    /// Oldest first.
    pub events: Vec<Event>,
    /// Partitions whose leader is missing or has not answered.
    pub unread: Vec<i32>,
}

/// A record of the audit topic. Most events lack some of the fields.
pub struct Event {
    pub time: Option<String>,
    pub principal: Option<String>,
    pub host: Option<String>,
    pub client_id: Option<String>,
    pub api: Option<String>,
    pub operation: Option<String>,
    pub resource_type: Option<String>,
    pub resource: Option<String>,
    pub details: Option<String>,
    pub outcome: Option<String>,
    pub times: Option<u64>,
}

/// The newest events that were read so far, by time, partition and offset.
#[derive(Default)]
struct Newest {
    events: BTreeMap<(i64, i32, i64), Vec<u8>>,
    bytes: usize,
}

impl Audit {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Trail>, Error> {
        let (configs, topic) = join(
            cluster.configs_of_any_broker(),
            cluster.topic(InternalTopic::AUDIT),
        )
        .await;
        let mut configs = configs.unwrap_or_default().into_iter();
        let recorded = configs.find(|config| config.name == "ringlog.audit.topic.events");
        let recorded = recorded.map(|config| {
            let value = config.value.unwrap_or_default();
            let kinds = value.split(',').map(str::trim).filter(|kind| !kind.is_empty());
            kinds.map(str::to_owned).collect()
        });
        let (events, unread) = match topic {
            Err(AskError::NoTopic { .. }) => Default::default(),
            topic => self.read(cluster, &topic?).await?,
        };
        let json = json!({"recorded": recorded, "events": events, "unread_partitions": unread});
        let warning = format!("events may be missing: no leader answers for the partitions {unread:?}");
        let warning = (!unread.is_empty()).then_some(warning);
        let events = events.iter().map(Event::of).collect();
        Ok(Answer::new(
            json,
            Trail {
                recorded,
                events,
                unread,
            },
        )
        .warning(warning))
    }

    /// Returns the events, and the partitions that could not be read.
    async fn read(&self, cluster: &Cluster, topic: &Topic) -> Result<(Vec<Value>, Vec<i32>), AskError> {
        let mut by_leader: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        for partition in &topic.partitions {
            by_leader
                .entry(partition.leader)
                .or_default()
                .push(partition.index);
        }
        let mut unread = by_leader.remove(&-1).unwrap_or_default();
        let newest = RefCell::default();
        let reads = by_leader
            .values()
            .map(|partitions| self.read_ends(cluster, topic, partitions, &newest));
        for (partitions, read) in by_leader.values().zip(join_all(reads).await) {
            match read {
                Some(Ok(())) => {}
                Some(Err(error)) if !error.is_retriable() => return Err(error),
                Some(Err(_)) | None => unread.extend(partitions),
            }
        }
        unread.sort_unstable();
        let events = newest.into_inner().events.into_values();
        let events = events.filter_map(|event| serde_json::from_slice(&event).ok());
        Ok((events.collect(), unread))
    }

    /// Reads the last events of the partitions of one leader. `None`: it has not answered in time.
    async fn read_ends(
        &self,
        cluster: &Cluster,
        topic: &Topic,
        partitions: &[i32],
        newest: &RefCell<Newest>,
    ) -> Option<Result<(), AskError>> {
        let timeout = cluster.broker_timeout();
        let offsets = |spec| list_offsets(cluster, &topic.name, partitions, spec);
        let both = join(offsets(OffsetSpec::Earliest), offsets(OffsetSpec::Latest));
        let (starts, ends) = match reactor::timeout(timeout, both).await.ok()? {
            (Ok(starts), Ok(ends)) => (starts, ends),
            (Err(error), _) | (_, Err(error)) => return Some(Err(error)),
        };
        let config = FetchConfig {
            max_wait: Duration::ZERO,
            min_bytes: 0,
            max_bytes: FETCH_BYTES,
            partition_max_bytes: FETCH_BYTES,
        };
        let mut reader = Reader::new(Isolation::ReadUncommitted, config);
        for (partition, end) in ends {
            let start = starts.get(&partition).copied().unwrap_or(end);
            reader.add(
                topic,
                partition,
                start.max(end - i64::from(self.last)).min(end)..end,
            );
        }
        while !reader.is_done() {
            let read = reader.read(cluster, |batch| {
                batch.for_each_record(|record| {
                    let place = (record.timestamp.0, batch.partition, record.offset.0);
                    let event = record.value.unwrap_or_default();
                    newest.borrow_mut().add(place, event, self.last.into());
                    true
                })
            });
            if let Err(error) = reactor::timeout(timeout, read).await.ok()? {
                return Some(Err(error));
            }
        }
        Some(Ok(()))
    }
}

impl Newest {
    fn add(&mut self, place: (i64, i32, i64), event: &[u8], count_max: usize) {
        self.bytes += event.len();
        self.events.insert(place, event.to_vec());
        while (self.events.len() > count_max || self.bytes > KEPT_BYTES_MAX)
            && let Some((_, oldest)) = self.events.pop_first()
        {
            self.bytes -= oldest.len();
        }
    }
}

impl Trail {
    pub fn is_off(&self) -> bool {
        self.recorded.as_ref().is_some_and(Vec::is_empty)
    }
}

impl Event {
    fn of(event: &Value) -> Event {
        let text = |key: &str| event[key].as_str().map(str::to_owned);
        Event {
            time: text("time"),
            principal: text("principal"),
            host: text("host"),
            client_id: text("client_id"),
            api: text("api"),
            operation: text("operation"),
            resource_type: text("resource_type"),
            resource: text("resource"),
            details: text("details"),
            outcome: text("outcome"),
            times: event["times"].as_u64(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: one busy broker hides the newer events of another, or long names exhaust the memory.
    #[test]
    fn the_newest_events_are_kept_within_both_bounds() {
        let mut newest = Newest::default();
        for (time, partition) in [(5, 0), (1, 0), (9, 1), (3, 1), (7, 2)] {
            newest.add((time, partition, 0), b"{}", 3);
        }
        let times = |newest: &Newest| newest.events.keys().map(|place| place.0).collect::<Vec<_>>();
        assert_eq!(times(&newest), [5, 7, 9]);
        newest.add((10, 0, 1), &vec![0; KEPT_BYTES_MAX - 2], 3);
        assert_eq!(times(&newest), [9, 10]);
    }
}
