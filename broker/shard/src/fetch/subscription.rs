//! The partitions of one consumer, and what the broker knows of them between its fetches. Pure: the caller passes the time.
//!
//! A partition is *current* if its last read reached the end of the log, the consumer asks for that offset, and no news have come since.
//! A fetch reads only the others, so an idle partition costs no work and no call of its shard.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use hashbrown::{Equivalent, HashMap};
use kafka_protocol::protocol::StrBytes;
use net::fetch::{FetchRequest, FetchTopic};
use reactor::Instant;
use uuid::Uuid;

use super::read::{FetchSpec, LogEnd, PartitionRead};
use crate::partition::{FetchWaiter, Signal};

/// Memory for a partition: its entry, its waiter, and its places in the lists and maps, which grow by doubling.
pub const PARTITION_BYTES: usize = size_of::<Option<Entry>>() + 96;
/// Memory for a topic, without its name.
const TOPIC_BYTES: usize = 192;

/// A current partition is read again now and then, so that its log stays open and its cache knows the consumer
/// (`engine::cache::readers`). The first such read also lets the cache drop the records that the consumer got last.
const REFRESH_MIN: Duration = Duration::from_millis(500);
pub const REFRESH_MAX: Duration = Duration::from_secs(60);
/// The interval is this multiple of the time for which the consumer has had the partition. The cache allows ten.
const REFRESH_FACTOR: u32 = 8;

/// A topic in a fetch: its id from version 13 on, and its name before. The other field is empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TopicRef {
    pub name: StrBytes,
    pub id: Uuid,
}

/// Finds a [`TopicRef`] in a map, without a copy of its name. Both hash the same fields.
#[derive(Hash)]
struct Named<'a>(&'a StrBytes, Uuid);

impl Equivalent<Rc<TopicRef>> for Named<'_> {
    fn equivalent(&self, topic: &Rc<TopicRef>) -> bool {
        self.1 == topic.id && *self.0 == topic.name
    }
}

/// Everything outside a partition that decides the result of its read. After a change, no partition is current.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conditions {
    pub placement_version: u64,
    pub acl_version: u64,
    pub has_broker_session: bool,
    pub offline_dir_count: usize,
    /// The console has changed the connection's principal.
    pub has_actor: bool,
    pub api_version: i16,
    pub read_committed: bool,
    pub rack: Option<Arc<str>>,
}

struct Entry {
    topic: Rc<TopicRef>,
    partition: i32,
    spec: FetchSpec,
    /// The order of reading. Partitions that had records move to the end, so that none starves under `max_bytes`.
    rank: u64,
    end: Option<LogEnd>,
    waiter: Option<Arc<FetchWaiter>>,
    added: Instant,
    refresh_at: Instant,
    /// The high watermark and the log start offset in the last response.
    sent: (i64, i64),
    is_touched: bool,
}

const NEVER_SENT: (i64, i64) = (i64::MIN, i64::MIN);

impl Entry {
    fn current_end(&self) -> Option<LogEnd> {
        self.end.filter(|end| end.offset == self.spec.fetch_offset)
    }

    fn touch(&mut self, index: usize, touched: &mut Vec<usize>) {
        if !std::mem::replace(&mut self.is_touched, true) {
            touched.push(index);
        }
    }
}

/// The state of a fetch session, or of a connection that fetches without one.
#[derive(Default)]
pub struct Subscription {
    /// An entry's index is its source in `signal`.
    entries: Vec<Option<Entry>>,
    free: Vec<usize>,
    indexes: HashMap<Rc<TopicRef>, HashMap<i32, usize>>,
    topic_bytes: usize,
    /// The entries that the next response may name. All others are current.
    touched: Vec<usize>,
    /// The entries of the last [`Subscription::select`], in the order of `touched`.
    selected: Vec<usize>,
    signal: Arc<Signal>,
    conditions: Option<Conditions>,
    last_rank: u64,
    next_refresh: Instant,
}

impl Subscription {
    pub fn partition_count(&self) -> usize {
        self.entries.len() - self.free.len()
    }

    pub fn memory_bytes(&self) -> usize {
        self.entries.len() * PARTITION_BYTES + self.topic_bytes
    }

    pub fn signal(&self) -> &Signal {
        &self.signal
    }

    /// Takes the partitions of a full fetch, whose response names them all in its order.
    pub(super) fn replace(&mut self, now: Instant, request: &FetchRequest) {
        let count: usize = request.topics.iter().map(|topic| topic.partitions.len()).sum();
        if count < self.entries.len() / 4 {
            *self = Subscription::default(); // returns the memory
        }
        let outdated_rank = self.last_rank;
        for topic in &request.topics {
            self.name(now, topic, outdated_rank);
        }
        if self.last_rank - outdated_rank < self.partition_count() as u64 {
            for index in 0..self.entries.len() {
                if matches!(&self.entries[index], Some(entry) if entry.rank <= outdated_rank) {
                    self.remove(index);
                }
            }
            self.touched.retain(|index| self.entries[*index].is_some());
        }
    }

    /// Takes the changes of an incremental fetch.
    pub(super) fn update(&mut self, now: Instant, request: &FetchRequest) {
        for topic in &request.topics {
            self.name(now, topic, 0);
        }
        for topic in &request.forgotten_topics {
            let known = self.indexes.get(&Named(&topic.name, topic.topic_id));
            let indexes = topic.partitions.iter().filter_map(|index| known?.get(index));
            for index in Vec::from_iter(indexes.copied()) {
                self.remove(index);
            }
        }
        self.touched.retain(|index| self.entries[*index].is_some());
    }

    /// Adds or updates the partitions of a topic. New entries, and those up to `outdated_rank`, get the next rank and a response.
    fn name(&mut self, now: Instant, named: &FetchTopic, outdated_rank: u64) {
        let id = named.topic_id;
        let Some((topic, indexes)) = self.indexes.get_key_value_mut(&Named(&named.name, id)) else {
            if !named.partitions.is_empty() {
                // A slice would keep the whole request in memory.
                let name = StrBytes::from_string(named.name.to_string());
                self.topic_bytes += TOPIC_BYTES + name.len();
                self.indexes
                    .insert(Rc::new(TopicRef { name, id }), HashMap::new());
                self.name(now, named, outdated_rank);
            }
            return;
        };
        for partition in &named.partitions {
            let index = *indexes.entry(partition.index).or_insert_with(|| {
                self.free.pop().unwrap_or_else(|| {
                    if self.entries.len() == self.entries.capacity() {
                        self.entries.reserve_exact(1 + self.entries.len() / 8);
                    }
                    self.entries.push(None);
                    self.entries.len() - 1
                })
            });
            let spec = FetchSpec::from(partition);
            let entry = self.entries[index].get_or_insert_with(|| Entry {
                topic: topic.clone(),
                partition: partition.index,
                spec,
                rank: 0,
                end: None,
                waiter: None,
                added: now,
                refresh_at: now,
                sent: NEVER_SENT,
                is_touched: false,
            });
            if !spec.passes_checks_of(&entry.spec) {
                entry.end = None;
            }
            entry.spec = spec;
            if entry.rank <= outdated_rank {
                self.last_rank += 1;
                (entry.rank, entry.sent) = (self.last_rank, NEVER_SENT);
            }
            entry.touch(index, &mut self.touched);
        }
    }

    /// The caller removes the index from `touched`.
    fn remove(&mut self, index: usize) {
        let Some(entry) = self.entries[index].take() else {
            return;
        };
        self.free.push(index);
        if let Some(indexes) = self.indexes.get_mut(&entry.topic) {
            indexes.remove(&entry.partition);
            if indexes.is_empty() {
                self.indexes.remove(&entry.topic);
                self.topic_bytes -= TOPIC_BYTES + entry.topic.name.len();
            } else if indexes.len() < indexes.capacity() / 4 {
                indexes.shrink_to_fit();
            }
        }
    }

    /// Lets the next fetch read the partitions that are due for a refresh.
    pub(super) fn refresh(&mut self, now: Instant) {
        if now >= self.next_refresh {
            self.next_refresh = now + REFRESH_MIN;
            self.outdate(|entry| entry.refresh_at <= now);
        }
    }

    fn outdate(&mut self, is_outdated: impl Fn(&Entry) -> bool) {
        for (index, entry) in self.entries.iter_mut().enumerate() {
            if let Some(entry) = entry.as_mut().filter(|entry| is_outdated(entry)) {
                entry.end = None;
                entry.touch(index, &mut self.touched);
            }
        }
    }

    /// Passes each partition that is not current to `read`, with the waiter that the read must leave. The signal then counts
    /// `wanted_bytes` of later news.
    pub fn select(
        &mut self,
        conditions: Conditions,
        wanted_bytes: u64,
        mut read: impl FnMut(&TopicRef, i32, FetchSpec, Arc<FetchWaiter>),
    ) {
        if self.conditions.as_ref() != Some(&conditions) {
            self.conditions = Some(conditions);
            self.outdate(|_| true);
        }
        self.signal.take(wanted_bytes, |index| {
            if let Some(Some(entry)) = self.entries.get_mut(index) {
                entry.end = None;
                entry.touch(index, &mut self.touched);
            }
        });
        self.touched
            .sort_unstable_by_key(|index| self.entries[*index].as_ref().map(|entry| entry.rank));
        self.selected.clear();
        for index in &self.touched {
            let entry = self.entries[*index].as_mut();
            if let Some(entry) = entry.filter(|entry| entry.current_end().is_none()) {
                // A waiter that a partition still has would count its news twice.
                entry.waiter.take_if(|waiter| Arc::get_mut(waiter).is_none());
                let new_waiter = || FetchWaiter::new(self.signal.clone(), *index);
                let waiter = entry.waiter.get_or_insert_with(new_waiter);
                read(&entry.topic, entry.partition, entry.spec, waiter.clone());
                self.selected.push(*index);
            }
        }
    }

    /// The partition at this position of the last [`Subscription::select`].
    pub fn selected(&self, position: usize) -> Option<(&TopicRef, i32, FetchSpec)> {
        let entry = self.entries[*self.selected.get(position)?].as_ref()?;
        Some((&entry.topic, entry.partition, entry.spec))
    }

    /// Takes the results for the last [`Subscription::select`], in its order.
    pub fn note_reads(&mut self, now: Instant, reads: &[PartitionRead], refresh_max: Duration) {
        for (index, read) in self.selected.iter().zip(reads) {
            if let Some(entry) = &mut self.entries[*index] {
                let interval = match read.bytes {
                    0 => (now.saturating_since(entry.added) * REFRESH_FACTOR).max(REFRESH_MIN),
                    _ => REFRESH_MIN,
                };
                (entry.end, entry.refresh_at) = (read.log_end(), now + interval.min(refresh_max));
            }
        }
    }

    /// The topics of the last [`Subscription::select`], one for each result.
    pub fn selected_topics(&self) -> impl Iterator<Item = &TopicRef> {
        let entries = self.selected.iter().flat_map(|index| &self.entries[*index]);
        entries.map(|entry| &*entry.topic)
    }

    /// Passes the partitions of the response to `send`: those with records, an error or new offsets. `reads` are the results for the last
    /// [`Subscription::select`].
    pub fn respond(
        &mut self,
        reads: Vec<PartitionRead>,
        mut send: impl FnMut(&TopicRef, i32, PartitionRead),
    ) {
        let (mut selected, mut reads) = (self.selected.iter().peekable(), reads.into_iter());
        self.touched.retain(|index| {
            let Some(entry) = &mut self.entries[*index] else {
                return false;
            };
            let read = match selected.next_if_eq(&index) {
                Some(_) => reads.next(),
                None => entry.current_end().map(PartitionRead::from),
            };
            if let Some(read) = read {
                if read.bytes > 0 {
                    self.last_rank += 1;
                    entry.rank = self.last_rank;
                }
                let offsets = (read.high_watermark, read.log_start_offset);
                if std::mem::replace(&mut entry.sent, offsets) != offsets
                    || read.bytes > 0
                    || read.is_urgent()
                {
                    send(&entry.topic, entry.partition, read);
                }
            }
            entry.is_touched = entry.current_end().is_none();
            entry.is_touched
        });
    }
}
