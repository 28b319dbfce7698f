//! The batches of one producer, from the time at which their records are due until they are acknowledged. Pure: no I/O, no clock.
//!
//! Batches are formed as in Kafka's Java client. A broker gets a request as soon as one of its partitions has a batch that is full or
//! has lingered, and the request takes along the first batch of each other partition.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use reactor::Instant;

#[derive(Debug, Clone, Copy)]
pub struct Batching {
    pub batch_records: u32,
    pub linger: Duration,
    pub request_batches: usize,
    /// A request has at least one batch, also if that has more records.
    pub request_records: u64,
}

/// Records that are due at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Due {
    pub at: Instant,
    pub records: u32,
    pub key: Option<u16>,
}

impl Due {
    pub fn unkeyed(at: Instant, records: u32) -> Due {
        Due {
            at,
            records,
            key: None,
        }
    }
}

/// A batch without its content, which is made when it is sent.
#[derive(Debug)]
pub struct Batch {
    pub partition: i32,
    /// The number of earlier records of this producer in the partition.
    pub first: u64,
    pub records: u32,
    pub due: Vec<Due>,
    pub was_sent: bool,
    /// The size of the batch as it was sent.
    pub bytes: u64,
    /// The index of the partition among those of the producer.
    pub queue: usize,
}

#[derive(Debug, Default)]
struct Queue {
    partition: i32,
    /// `None` after a failure, until [`Queues::route`].
    leader: Option<i32>,
    waiting: VecDeque<Batch>,
    in_flight: usize,
    records: u64,
    /// Since when the partition owes an acknowledgement. The wait for a turn on a busy connection does not count.
    owes_since: Option<Instant>,
}

/// The queues that have batches for one broker.
#[derive(Debug, Default)]
struct Turns {
    queues: VecDeque<usize>,
    ready_at: Option<Instant>,
}

#[derive(Debug)]
pub struct Queues {
    batching: Batching,
    queues: Vec<Queue>,
    turns: BTreeMap<i32, Turns>,
    /// The queue of records without a key, and how many it has got in a row.
    sticky: (usize, u32),
    /// The most records that an open batch has got since the last request.
    fullest: u32,
    waiting_records: u64,
    in_flight: usize,
}

impl Queues {
    /// `partitions` must not be empty. Records without a key go to the one at `first` first.
    pub fn new(batching: Batching, partitions: &[i32], first: usize) -> Queues {
        let queue = |partition: &i32| Queue {
            partition: *partition,
            ..Queue::default()
        };
        Queues {
            batching,
            queues: partitions.iter().map(queue).collect(),
            turns: BTreeMap::new(),
            sticky: (first % partitions.len(), 0),
            fullest: 0,
            waiting_records: 0,
            in_flight: 0,
        }
    }

    pub fn waiting_records(&self) -> u64 {
        self.waiting_records
    }

    pub fn is_empty(&self) -> bool {
        self.waiting_records == 0 && self.in_flight == 0
    }

    /// Records without a key stay with one partition until it has got a batch of them (KIP-794).
    pub fn add(&mut self, at: Instant, mut records: u64, now: Instant) {
        while records > 0 {
            if self.sticky.1 >= self.batching.batch_records && self.open_records(self.sticky.0) == 0 {
                self.sticky = ((self.sticky.0 + 1) % self.queues.len(), 0);
            }
            let room = self.batching.batch_records - self.open_records(self.sticky.0);
            let taken = records.min(room.into()) as u32;
            self.append(self.sticky.0, Due::unkeyed(at, taken), now);
            self.sticky.1 = self.sticky.1.saturating_add(taken);
            records -= u64::from(taken);
        }
    }

    /// Adds one record to the partition with this index.
    pub fn add_keyed(&mut self, at: Instant, key: u16, queue: usize, now: Instant) {
        let (records, key) = (1, Some(key));
        self.append(queue, Due { at, records, key }, now);
    }

    /// The records of the batch that can take more; 0 if there is none.
    fn open_records(&self, queue: usize) -> u32 {
        let last = self.queues[queue].waiting.back();
        let open = last.filter(|batch| !batch.was_sent && batch.records < self.batching.batch_records);
        open.map_or(0, |batch| batch.records)
    }

    fn append(&mut self, index: usize, due: Due, now: Instant) {
        let is_open = self.open_records(index) > 0;
        let queue = &mut self.queues[index];
        let has_turn = !queue.waiting.is_empty();
        match queue.waiting.back_mut().filter(|_| is_open) {
            Some(batch) => {
                batch.records += due.records;
                batch.due.push(due);
            }
            None => queue.waiting.push_back(Batch {
                partition: queue.partition,
                first: queue.records,
                records: due.records,
                due: vec![due],
                was_sent: false,
                bytes: 0,
                queue: index,
            }),
        }
        queue.records += u64::from(due.records);
        if queue.leader.is_none() {
            queue.owes_since.get_or_insert(now);
        }
        self.waiting_records += u64::from(due.records);
        self.fullest = self.fullest.max(self.open_records(index));
        self.offer(index, !has_turn);
    }

    /// Tells the queue's broker of its first batch.
    fn offer(&mut self, index: usize, needs_turn: bool) {
        let queue = &self.queues[index];
        if let (Some(leader), Some(ready_at)) = (queue.leader, queue.ready_at(self.batching)) {
            let turns = self.turns.entry(leader).or_default();
            turns.ready_at = Some(turns.ready_at.map_or(ready_at, |earlier| earlier.min(ready_at)));
            if needs_turn {
                turns.queues.push_back(index);
            }
        }
    }

    /// When the broker gets a request, unless further records fill a batch earlier.
    pub fn ready_at(&self, broker: i32) -> Option<Instant> {
        self.turns.get(&broker)?.ready_at
    }

    /// The fewest further records that can fill a batch.
    pub fn records_to_fill(&self) -> u32 {
        self.batching.batch_records - self.fullest.max(self.open_records(self.sticky.0))
    }

    /// The batches of the next request to a broker, if one is ready. Each must return to [`Queues::acknowledge`] or [`Queues::fail`].
    pub fn take(&mut self, broker: i32, now: Instant) -> Vec<Batch> {
        let is_ready = |turns: &&mut Turns| turns.ready_at.is_some_and(|ready_at| ready_at <= now);
        let Some(turns) = self.turns.get_mut(&broker).filter(is_ready) else {
            return Vec::new();
        };
        let (mut batches, mut records) = (Vec::new(), 0);
        for _ in 0..turns.queues.len().min(self.batching.request_batches) {
            let Some(&index) = turns.queues.front() else { break };
            let queue = &mut self.queues[index];
            let fits = |batch: &Batch| records + u64::from(batch.records) <= self.batching.request_records;
            if !batches.is_empty() && !queue.waiting.front().is_some_and(fits) {
                break;
            }
            turns.queues.pop_front();
            let Some(batch) = queue.waiting.pop_front() else {
                continue;
            };
            queue.in_flight += 1;
            queue.owes_since.get_or_insert(now);
            if !queue.waiting.is_empty() {
                turns.queues.push_back(index);
            }
            records += u64::from(batch.records);
            batches.push(batch);
        }
        let left = turns.queues.iter();
        let times = left.filter_map(|index| self.queues[*index].ready_at(self.batching));
        turns.ready_at = times.clone().find(|at| *at <= now).or_else(|| times.min());
        self.waiting_records -= records;
        self.in_flight += batches.len();
        self.fullest = 0;
        batches
    }

    pub fn acknowledge(&mut self, batch: &Batch, now: Instant) {
        let queue = &mut self.queues[batch.queue];
        queue.in_flight -= 1;
        self.in_flight -= 1;
        queue.owes_since = (queue.in_flight > 0 || queue.leader.is_none()).then_some(now);
    }

    /// Whether an earlier batch of the partition has failed, so that the broker must refuse this one as out of order.
    pub fn follows_failure(&self, batch: &Batch) -> bool {
        self.queues[batch.queue].leader.is_none()
    }

    /// Puts a batch back. Its partition sends nothing until all its other batches are back, too, and it has a leader again.
    pub fn fail(&mut self, mut batch: Batch) {
        let (index, queue) = (batch.queue, &mut self.queues[batch.queue]);
        queue.in_flight -= 1;
        self.in_flight -= 1;
        self.waiting_records += u64::from(batch.records);
        batch.was_sent = true;
        let place = queue
            .waiting
            .partition_point(|earlier| earlier.first < batch.first);
        queue.waiting.insert(place, batch);
        if let Some(turns) = queue.leader.take().and_then(|leader| self.turns.get_mut(&leader)) {
            turns.queues.retain(|other| *other != index);
        }
    }

    /// The connection to a broker is lost.
    pub fn forget(&mut self, broker: i32, now: Instant) {
        self.turns.remove(&broker);
        for queue in self
            .queues
            .iter_mut()
            .filter(|queue| queue.leader == Some(broker))
        {
            queue.leader = None;
            if !queue.waiting.is_empty() {
                queue.owes_since.get_or_insert(now);
            }
        }
    }

    pub fn lacks_leaders(&self) -> bool {
        self.queues.iter().any(|queue| queue.leader.is_none())
    }

    /// Gives leaders to the partitions that lack one, and returns all brokers that lead partitions.
    pub fn route(&mut self, leader_of: impl Fn(i32) -> Option<i32>) -> Vec<i32> {
        for index in 0..self.queues.len() {
            let queue = &mut self.queues[index];
            if queue.leader.is_none() && queue.in_flight == 0 {
                queue.leader = leader_of(queue.partition);
                if queue.waiting.is_empty() {
                    queue.owes_since = None;
                }
                if let Some(leader) = queue.leader {
                    self.turns.entry(leader).or_default();
                }
                self.offer(index, true);
            }
        }
        self.turns.keys().copied().collect()
    }

    /// A partition that has owed an acknowledgement since this time.
    pub fn stalled_since(&self, time: Instant) -> Option<i32> {
        let owes = |queue: &&Queue| queue.in_flight > 0 || !queue.waiting.is_empty();
        let mut owing = self.queues.iter().filter(owes);
        let stalled = owing.find(|queue| queue.owes_since.is_some_and(|since| since <= time));
        stalled.map(|queue| queue.partition)
    }

    /// A partition whose batches wait because of a failure, and not for their turn.
    pub fn unserved(&self) -> Option<i32> {
        let is_unserved =
            |queue: &&Queue| queue.owes_since.is_some() && queue.in_flight == 0 && !queue.waiting.is_empty();
        self.queues.iter().find(is_unserved).map(|queue| queue.partition)
    }

    /// Removes the batches that were never sent, and with `sent_too` also those that wait for a retry.
    pub fn abandon(&mut self, sent_too: bool) -> Vec<Batch> {
        let mut abandoned = Vec::new();
        for turns in self.turns.values_mut() {
            *turns = Turns::default();
        }
        for index in 0..self.queues.len() {
            let waiting = &mut self.queues[index].waiting;
            let kept = waiting.partition_point(|batch| batch.was_sent && !sent_too);
            abandoned.extend(waiting.drain(kept..));
            self.offer(index, true);
        }
        self.waiting_records -= abandoned
            .iter()
            .map(|batch| u64::from(batch.records))
            .sum::<u64>();
        abandoned
    }
}

impl Queue {
    fn ready_at(&self, batching: Batching) -> Option<Instant> {
        let batch = self.waiting.front()?;
        let begun = batch.due.first()?.at;
        let lingers = !batch.was_sent && batch.records < batching.batch_records;
        Some(if lingers { begun + batching.linger } else { begun })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Instant {
        Instant::default() + Duration::from_millis(ms)
    }

    /// Partitions 10 and 11 are on broker 1, and 12 is on broker 2. Batches have 4 records, and linger for 5 ms.
    fn queues(request_batches: usize) -> Queues {
        let batching = Batching {
            batch_records: 4,
            linger: Duration::from_millis(5),
            request_batches,
            request_records: u64::MAX,
        };
        let mut queues = Queues::new(batching, &[10, 11, 12], 0);
        assert_eq!(queues.route(|partition| Some(1 + partition / 12)), [1, 2]);
        queues
    }

    fn shapes(batches: &[Batch]) -> Vec<(i32, u64, u32)> {
        let shape = |batch: &Batch| (batch.partition, batch.first, batch.records);
        batches.iter().map(shape).collect()
    }

    #[test]
    fn a_request_waits_for_a_full_batch_or_the_linger_and_takes_the_other_partitions_along() {
        let mut queues = queues(usize::MAX);
        queues.add_keyed(ms(0), 0, 0, ms(0));
        queues.add_keyed(ms(1), 0, 2, ms(1));
        assert_eq!((queues.ready_at(1), queues.records_to_fill()), (Some(ms(5)), 3));
        assert!(queues.take(1, ms(4)).is_empty());
        (0..5).for_each(|_| queues.add_keyed(ms(4), 0, 1, ms(4)));
        assert_eq!(shapes(&queues.take(1, ms(4))), [(10, 0, 1), (11, 0, 4)]);
        assert_eq!(queues.ready_at(1), Some(ms(9)));
        assert!(queues.take(2, ms(5)).is_empty());
        assert_eq!(shapes(&queues.take(2, ms(6))), [(12, 0, 1)]);
    }

    /// Breaks in production: the load would stay below its rate when a connection has fewer partitions than a
    /// request may have batches.
    #[test]
    fn a_burst_is_sent_whole_whatever_the_number_of_partitions() {
        let mut queues = queues(5);
        queues.add(ms(0), 18, ms(0));
        assert_eq!(shapes(&queues.take(1, ms(0))), [(10, 0, 4), (11, 0, 4)]);
        assert_eq!(shapes(&queues.take(1, ms(0))), [(10, 4, 4), (11, 4, 2)]);
        assert_eq!(shapes(&queues.take(2, ms(0))), [(12, 0, 4)]);
        assert_eq!(queues.waiting_records(), 0);
    }

    /// An idempotent producer's broker refuses any other order, and a retry with further records would be dropped as a duplicate.
    #[test]
    fn failed_batches_go_to_the_new_leader_in_their_order_and_unchanged() {
        let mut queues = queues(1);
        (0..6).for_each(|_| queues.add_keyed(ms(0), 0, 0, ms(0)));
        let [first, second] = [(); 2].map(|()| queues.take(1, ms(5)).remove(0));
        assert!(!queues.follows_failure(&first));
        queues.fail(first);
        assert!(queues.follows_failure(&second));
        queues.route(|_| Some(3));
        assert!(queues.lacks_leaders() && queues.take(3, ms(9)).is_empty());
        queues.fail(second);
        queues.add_keyed(ms(6), 0, 0, ms(6));
        assert_eq!(queues.route(|_| Some(3)), [1, 2, 3]);
        assert_eq!(shapes(&queues.abandon(false)), [(10, 6, 1)]);
        assert_eq!(
            (queues.stalled_since(ms(4)), queues.stalled_since(ms(5))),
            (None, Some(10))
        );
        let sent = [(); 2].map(|()| queues.take(3, ms(9)).remove(0));
        assert_eq!(shapes(&sent), [(10, 0, 4), (10, 4, 2)]);
        sent.iter().for_each(|batch| queues.acknowledge(batch, ms(10)));
        assert!(queues.is_empty() && queues.stalled_since(ms(99)).is_none());
    }

    /// A slow broker that answers has not failed, however long the queues are.
    #[test]
    fn only_a_partition_that_was_asked_or_has_no_leader_can_stall() {
        let mut queues = queues(1);
        queues.add(ms(0), 12, ms(0));
        assert_eq!((queues.stalled_since(ms(99)), queues.unserved()), (None, None));
        queues.forget(2, ms(50));
        assert_eq!(queues.unserved(), Some(12));
        assert_eq!(
            (queues.stalled_since(ms(49)), queues.stalled_since(ms(50))),
            (None, Some(12))
        );
    }
}
