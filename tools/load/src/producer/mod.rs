//! Producers that follow a schedule, and the leaders of their partitions.
//!
//! Each record that was due ends as one of three: acknowledged, failed, or unsent.

mod link;
mod producers;
mod queues;
pub mod wire;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use cli::CliError;
use client::{Acks, Cluster, Numbering};
use kafka_protocol::messages::ProduceRequest;
use reactor::sync::Notify;
use reactor::{Instant, Task};
use types::ErrorCode;

use crate::leaders::{Connection, Leaders, LinkError, RETRY_PAUSE};
use crate::payload::Payload;
use crate::run::{Loss, Run};
use crate::schedule::Schedule;
use link::Link;
pub use producers::Producers;
use queues::{Batch, Queues};
pub use queues::{Batching, Due};

/// Kafka's default of `buffer.memory`. A record that finds no room stays due, and its latency grows.
pub const BUFFER_BYTES: u32 = 32 << 20;
/// For all producers together. A waiting record takes 16 bytes, because its content is made when it is sent.
const BUFFERED_RECORDS_MAX: u64 = 8 << 20;
/// The unsent records of a producer enter the histogram in at most so many steps.
const UNSENT_STEPS: u64 = 1000;

/// How a record gets its key.
pub enum Keys {
    None,
    /// The keys are used in turn. The numbers are their partitions.
    InTurn(Vec<usize>),
    Random(Vec<usize>),
}

/// The configuration that all producers of a run share.
pub struct Config {
    pub schedule: Schedule,
    pub payload: Payload,
    pub keys: Keys,
    pub record_bytes: usize,
    pub buffer_bytes: u32,
    pub batching: Batching,
    pub acks: Acks,
    /// Requests on each connection.
    pub in_flight: usize,
    pub producers: usize,
}

type ServedLink = (Rc<Link>, Task<()>);

pub struct Producer {
    config: Rc<Config>,
    run: Rc<Run>,
    leaders: Rc<Leaders>,
    /// The producer id and epoch, if the producer is idempotent.
    numbering: Option<Numbering>,
    queues: RefCell<Queues>,
    /// The number in the ledger of the first queue's stream.
    first_stream: usize,
    /// The next burst of this producer, if there is a rate.
    next: Cell<u64>,
    chance: RefCell<reactor::Chance>,
    /// Connections that were opened before the run.
    opened: RefCell<BTreeMap<i32, Connection>>,
    links: RefCell<BTreeMap<i32, ServedLink>>,
    /// There is room for a request, or another batch.
    changed: Notify,
    /// A partition needs its leader.
    failed: Notify,
    last_error: RefCell<Option<String>>,
}

impl Producer {
    /// Connects to the leaders of the partitions. `number` counts the producers of the run.
    pub async fn connect(
        (config, run): (Rc<Config>, Rc<Run>),
        cluster: &Cluster,
        leaders: Rc<Leaders>,
        partitions: &[i32],
        number: usize,
        numbering: Option<Numbering>,
    ) -> Result<Rc<Producer>, CliError> {
        let mut queues = Queues::new(config.batching, partitions, number);
        let mut opened = BTreeMap::new();
        for broker in queues.route(|partition| leaders.of(partition)) {
            opened.insert(broker, open(cluster, broker).await?);
        }
        let first_stream = run.ledger.borrow_mut().add_streams(partitions.len());
        Ok(Rc::new(Producer {
            first_stream,
            config,
            run,
            leaders,
            numbering,
            queues: RefCell::new(queues),
            next: Cell::new(number as u64),
            chance: RefCell::new(reactor::Chance::new(number as u64)),
            opened: RefCell::new(opened),
            links: RefCell::default(),
            changed: Notify::new(),
            failed: Notify::new(),
            last_error: RefCell::default(),
        }))
    }

    /// Keeps a link to each broker that leads one of the partitions.
    async fn follow_leaders(self: Rc<Self>) {
        loop {
            let brokers = self
                .queues
                .borrow_mut()
                .route(|partition| self.leaders.of(partition));
            for broker in brokers {
                self.links.borrow_mut().entry(broker).or_insert_with(|| {
                    let link = Rc::new(Link::new(broker));
                    (link.clone(), reactor::spawn(self.clone().keep(broker, link)))
                });
            }
            self.changed.notify_waiters();
            let next_try = reactor::now() + RETRY_PAUSE;
            if !self.queues.borrow().lacks_leaders() {
                self.failed.notified().await;
            }
            reactor::sleep_until(next_try).await;
            self.leaders.refresh().await;
        }
    }

    async fn keep(self: Rc<Self>, broker: i32, link: Rc<Link>) {
        let serving = async {
            let opened = self.opened.borrow_mut().remove(&broker);
            let connection = match opened {
                Some(connection) => connection,
                None => {
                    let opening = open(&self.leaders.cluster, broker);
                    let opened = reactor::timeout(self.run.answer_timeout(), opening).await;
                    opened.map_err(|_| LinkError::Silent)??
                }
            };
            link.serve(&self, &connection).await
        };
        if let Err(error) = serving.await {
            self.disconnect(broker, &error);
        }
    }

    /// The requests without an answer will be sent again.
    fn disconnect(&self, broker: i32, error: &LinkError) {
        self.last_error.replace(Some(format!("broker {broker}: {error}")));
        self.drop_link(broker);
        self.failed.notify_waiters();
    }

    fn drop_link(&self, broker: i32) {
        let Some((link, task)) = self.links.borrow_mut().remove(&broker) else {
            return;
        };
        task.abort();
        let mut queues = self.queues.borrow_mut();
        queues.forget(broker, reactor::now());
        link.take_in_flight().for_each(|batch| queues.fail(batch));
    }

    /// When this producer's burst after the next `skipped` ones is due, if that is within the run.
    fn due_at(&self, skipped: u64) -> Option<Instant> {
        let skipped = skipped.saturating_mul(self.config.producers as u64);
        let due = self
            .config
            .schedule
            .due_at(self.next.get().saturating_add(skipped));
        due.filter(|due| *due < self.run.until())
    }

    fn has_room(&self, queues: &Queues) -> bool {
        let config = &self.config;
        let buffer = u64::from(config.buffer_bytes) / config.record_bytes.max(1) as u64;
        let limit = buffer.min(BUFFERED_RECORDS_MAX / config.producers as u64);
        queues.waiting_records() < limit.max(config.batching.batch_records.into())
    }

    /// Moves the records that are due into batches.
    fn fill(&self, now: Instant) {
        let (schedule, mut queues) = (&self.config.schedule, self.queues.borrow_mut());
        let before = queues.waiting_records();
        if !schedule.has_rate() && before == 0 && now < self.run.until() {
            queues.add(now, schedule.take(), now);
        }
        while let Some(at) = self.due_at(0).filter(|at| *at <= now && self.has_room(&queues)) {
            let burst = self.next.replace(self.next.get() + self.config.producers as u64);
            let (partitions, key) = match &self.config.keys {
                Keys::None => {
                    queues.add(at, schedule.records_of(burst), now);
                    continue;
                }
                Keys::InTurn(partitions) => {
                    let own = burst / self.config.producers as u64;
                    (partitions, own as usize % partitions.len())
                }
                Keys::Random(partitions) => (partitions, self.chance.borrow_mut().index(partitions.len())),
            };
            queues.add_keyed(at, key as u16, partitions[key], now);
        }
        if queues.waiting_records() > before && self.links.borrow().len() > 1 {
            self.changed.notify_waiters();
        }
    }

    /// When a request for the broker may be ready. The link sleeps through the records before that, which keep their own times.
    fn wake_at(&self, broker: i32) -> Option<Instant> {
        let queues = self.queues.borrow();
        let bursts = u64::from(queues.records_to_fill()).div_ceil(self.config.schedule.burst_records());
        let lingered = self.due_at(0).map(|due| due + self.config.batching.linger);
        let coming = [lingered, self.due_at(bursts.saturating_sub(1))];
        let coming = coming.into_iter().filter(|_| self.has_room(&queues));
        coming.chain([queues.ready_at(broker)]).flatten().min()
    }

    fn acknowledge(&self, batch: &Batch, now: Instant) {
        self.queues.borrow_mut().acknowledge(batch, now);
        let sequences = batch.first..batch.first + u64::from(batch.records);
        self.run
            .ledger
            .borrow_mut()
            .acknowledge(self.first_stream + batch.queue, sequences);
        let mut tally = self.run.tally.borrow_mut();
        tally.arrived(now, batch.records.into(), batch.bytes);
        for due in &batch.due {
            tally.waited(due.at, now, due.records.into());
        }
    }

    fn refuse(&self, batch: Batch, code: ErrorCode) {
        let mut queues = self.queues.borrow_mut();
        let error = format!("{}-{}: {code}", self.leaders.name, batch.partition);
        if queues.follows_failure(&batch) && code == ErrorCode::OutOfOrderSequenceNumber {
            // the first failure is the cause
        } else if code.is_retriable() {
            self.last_error.replace(Some(error));
        } else {
            self.run.fail(error);
        }
        queues.fail(batch);
        self.failed.notify_waiters();
    }

    fn is_done(&self, now: Instant) -> bool {
        let schedule = &self.config.schedule;
        let has_more = match schedule.has_rate() {
            true => self.due_at(0).is_some(),
            false => !schedule.is_taken() && now < self.run.until(),
        };
        !has_more && self.queues.borrow().is_empty()
    }

    /// Closes the connections that do not answer, and ends the run if a partition makes no progress.
    fn check(&self, now: Instant) {
        let is_silent = |link: &Link| {
            link.silent_since()
                .is_some_and(|since| since + self.run.answer_timeout() <= now)
        };
        let links = self.links.borrow();
        let silent: Vec<i32> = links
            .keys()
            .copied()
            .filter(|broker| is_silent(&links[broker].0))
            .collect();
        drop(links);
        silent
            .into_iter()
            .for_each(|broker| self.disconnect(broker, &LinkError::Silent));
        if self.config.schedule.has_rate() || self.links.borrow().is_empty() {
            self.fill(now);
        }
        let since = now.as_nanos().checked_sub(self.run.timeout.as_nanos() as u64);
        let stalled = since.and_then(|since| self.queues.borrow().stalled_since(Instant::from_nanos(since)));
        if let Some(partition) = stalled {
            let ms = self.run.timeout.as_millis();
            self.fail(partition, &format!("has acknowledged nothing for {ms} ms"));
        }
    }

    fn fail(&self, partition: i32, what: &str) {
        let cause = self
            .last_error
            .take()
            .unwrap_or_else(|| "it has no leader".to_owned());
        self.run
            .fail(format!("{}-{partition} {what}: {cause}", self.leaders.name));
    }

    /// The time for sending is over. A broker that is slow leaves unsent records, but one that is away fails the run.
    fn give_up(&self, now: Instant) {
        let unserved = self.queues.borrow().unserved();
        if let Some(partition) = unserved {
            self.fail(partition, "took no records at the end");
        }
        self.abandon(false, now);
    }

    /// Counts the records that were due and will not be sent. With `sent_too`, also those that will get no answer.
    fn abandon(&self, sent_too: bool, now: Instant) {
        let schedule = &self.config.schedule;
        let (stride, end) = (
            self.config.producers as u64,
            schedule.bursts_before(self.run.until()),
        );
        let mut left = end.saturating_sub(self.next.get()).div_ceil(stride);
        let step = left.div_ceil(UNSENT_STEPS);
        while left > 0 {
            let bursts = step.min(left);
            let last = self.next.get() + (bursts - 1) * stride;
            let records = (bursts - 1) * schedule.burst_records() + schedule.records_of(last);
            let middle = self.due_at(bursts / 2).unwrap_or(now);
            self.run.lose(Loss::Unsent, middle, now, records);
            self.next.set(last + stride);
            left -= bursts;
        }
        for batch in self.queues.borrow_mut().abandon(sent_too) {
            let loss = if batch.was_sent {
                Loss::Failed
            } else {
                Loss::Unsent
            };
            for due in batch.due {
                self.run.lose(loss, due.at, now, due.records.into());
            }
        }
    }
}

async fn open(cluster: &Cluster, broker: i32) -> Result<Connection, CliError> {
    Connection::open::<ProduceRequest>(cluster, broker, wire::VERSIONS.1).await
}
