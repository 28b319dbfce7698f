//! The order of a producer's batches while the coordinator confirms its transaction.
//!
//! The leader asks the coordinator before it appends the first batch of a transaction. Timeline of the loss otherwise:
//! the transaction has timed out, its markers are written, and then a late batch arrives. It would open a transaction that
//! the coordinator does not know. Nobody would ever end it, and `read_committed` consumers would stop there for ever.
//!
//! Later batches of the producer wait meanwhile, in order. If a batch is rejected, later ones must not be stored before its
//! retry: the log accepts any first sequence of a producer that it does not know.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use coordinator::transaction::TransactionVersion;
use engine::batch::BatchProducer;
use node::log_dirs::RejectedBatch;
use types::{ErrorCode, ProducerEpoch, ProducerId, Sequence};

use super::partition::Partition;

/// Rejected producers that a partition remembers. A guess: far more than begin a transaction at the same time.
const REJECTED_MAX: usize = 10_000;

#[derive(Default)]
pub struct TransactionQueues {
    /// A queue exists while somebody is in it.
    queues: RefCell<HashMap<ProducerId, Rc<Queue>>>,
    /// The lowest sequence that was rejected, of producers that the log does not know.
    rejected: RefCell<HashMap<ProducerId, (ProducerEpoch, Sequence)>>,
}

#[derive(Default)]
struct Queue {
    waiting: RefCell<BTreeMap<u64, Option<Waker>>>,
    next_ticket: Cell<u64>,
    /// Markers since the queue began.
    markers: Cell<u64>,
}

impl TransactionQueues {
    fn has(&self, producer: ProducerId) -> bool {
        self.queues.borrow().contains_key(&producer)
    }

    fn join(self: &Rc<Self>, producer: ProducerId) -> AppendTicket {
        let queue = self.queues.borrow_mut().entry(producer).or_default().clone();
        let ticket = queue.next_ticket.get();
        queue.next_ticket.set(ticket + 1);
        queue.waiting.borrow_mut().insert(ticket, None);
        AppendTicket {
            owner: self.clone(),
            producer,
            queue,
            ticket,
        }
    }

    /// The rejected batches, to keep while the log is closed.
    pub(super) fn rejected(&self) -> Box<[RejectedBatch]> {
        self.rejected.borrow().clone().into_iter().collect()
    }

    pub(super) fn restore_rejected(&self, rejected: &[RejectedBatch]) {
        self.rejected.borrow_mut().extend(rejected.iter().copied());
    }

    pub(super) fn has_rejected(&self) -> bool {
        !self.rejected.borrow().is_empty()
    }

    /// A marker has ended the producer's transaction.
    pub(super) fn void(&self, producer: ProducerId) {
        if let Some(queue) = self.queues.borrow().get(&producer) {
            queue.markers.set(queue.markers.get() + 1);
        }
    }
}

impl Partition {
    /// `None` if the transaction is open here and no earlier batch waits: the next one can be appended at once.
    pub fn transaction_ticket(&self, producer: ProducerId, epoch: ProducerEpoch) -> Option<AppendTicket> {
        let is_confirmed = self.log.has_open_transaction(producer, epoch);
        let may_pass = is_confirmed && !self.transaction_queues.has(producer);
        (!may_pass).then(|| self.transaction_queues.join(producer))
    }

    /// Whether the producer has to send an earlier batch again before this one.
    pub fn is_after_rejected(&self, batch: &BatchProducer) -> bool {
        let mut rejected = self.transaction_queues.rejected.borrow_mut();
        match rejected.get(&batch.id) {
            Some((epoch, lowest)) if *epoch == batch.epoch && !self.log.has_producer(batch.id) => {
                *lowest < batch.base_sequence
            }
            Some(_) => {
                rejected.remove(&batch.id);
                false
            }
            None => false,
        }
    }

    /// The producer will not send its rejected batch again, so later ones need not wait for it.
    pub(super) fn forget_rejected(&self, producer: ProducerId) {
        self.transaction_queues.rejected.borrow_mut().remove(&producer);
    }

    /// The coordinator did not confirm the transaction of this batch, its schema ids could not be looked up, or a promotion is under way.
    pub fn note_rejected(&self, batch: &BatchProducer) {
        if !batch.base_sequence.is_some() || self.log.has_producer(batch.id) {
            return;
        }
        let mut rejected = self.transaction_queues.rejected.borrow_mut();
        if rejected.len() >= REJECTED_MAX {
            rejected.clear();
        }
        let lowest = rejected
            .entry(batch.id)
            .or_insert((batch.epoch, batch.base_sequence));
        if lowest.0 != batch.epoch || batch.base_sequence < lowest.1 {
            *lowest = (batch.epoch, batch.base_sequence);
        }
    }
}

/// A place in a queue. It resolves when all earlier batches have been appended or rejected. Keep it until the append:
/// dropping it lets the next batch continue.
pub struct AppendTicket {
    owner: Rc<TransactionQueues>,
    producer: ProducerId,
    queue: Rc<Queue>,
    ticket: u64,
}

/// The state of the partition when its leader asks the coordinator.
#[derive(Clone, Copy)]
pub struct Asked {
    markers: u64,
    leader_epoch: i32,
}

impl AppendTicket {
    pub fn asked(&self, partition: &Partition) -> Asked {
        Asked {
            markers: self.queue.markers.get(),
            leader_epoch: partition.leader_epoch(),
        }
    }

    /// Checks that the coordinator's answer still holds. After a marker, it is about a transaction that has ended, even if the
    /// state of the producer looks the same.
    ///
    /// # Errors
    /// The code for the producer.
    pub fn check_answer(
        &self,
        partition: &Partition,
        asked: Asked,
        version: TransactionVersion,
    ) -> Result<(), ErrorCode> {
        let now = self.asked(partition);
        if now.leader_epoch != asked.leader_epoch {
            return Err(ErrorCode::NotLeaderOrFollower); // another leader may have appended a marker
        }
        match version {
            TransactionVersion::V1 if now.markers != asked.markers => Err(ErrorCode::InvalidTxnState),
            // Each transaction has its own epoch: the log rejects a batch of one that has ended.
            TransactionVersion::V1 | TransactionVersion::V2 => Ok(()),
        }
    }
}

impl Future for AppendTicket {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let mut waiting = self.queue.waiting.borrow_mut();
        if waiting
            .first_key_value()
            .is_some_and(|(first, _)| *first == self.ticket)
        {
            return Poll::Ready(());
        }
        if let Some(waker) = waiting.get_mut(&self.ticket) {
            *waker = Some(cx.waker().clone());
        }
        Poll::Pending
    }
}

impl Drop for AppendTicket {
    fn drop(&mut self) {
        let mut waiting = self.queue.waiting.borrow_mut();
        let left = waiting.remove(&self.ticket);
        let next = waiting.first_key_value().and_then(|(_, waker)| waker.clone());
        let is_empty = waiting.is_empty();
        drop(waiting);
        drop(left);
        if is_empty {
            self.owner.queues.borrow_mut().remove(&self.producer);
        }
        if let Some(next) = next {
            next.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partition::Marker;
    use crate::partition::role::RoleFacts;
    use crate::partition::tests::{partition, reopened};

    /// Breaks in production: the second batch of a transaction overtakes the first, and the producer gets
    /// OUT_OF_ORDER_SEQUENCE_NUMBER.
    #[test]
    fn batches_wait_in_order_for_the_coordinator() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            let order = Rc::new(RefCell::new(Vec::new()));
            let join = || {
                partition
                    .transaction_ticket(ProducerId(7), ProducerEpoch(0))
                    .unwrap()
            };
            let mut first = join();
            (&mut first).await;
            let later: Vec<_> = (1..4)
                .map(|number| {
                    let (ticket, order) = (join(), order.clone());
                    reactor::spawn(async move {
                        ticket.await;
                        order.borrow_mut().push(number);
                    })
                })
                .collect();
            reactor::yield_now().await;
            assert!(order.borrow().is_empty());
            drop(first);
            for task in later {
                task.await;
            }
            assert_eq!(*order.borrow(), [1, 2, 3]);
            assert!(
                !partition.transaction_queues.has(ProducerId(7)),
                "no memory stays"
            );
        })
        .unwrap();
    }

    /// Breaks in production: a late batch opens a transaction that nobody ends, and blocks consumers of committed records.
    #[test]
    fn a_marker_that_overtakes_the_answer_makes_it_void() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            let ticket = partition
                .transaction_ticket(ProducerId(7), ProducerEpoch(0))
                .unwrap();
            let asked = ticket.asked(&partition);
            let check = |version| ticket.check_answer(&partition, asked, version);
            assert_eq!(check(TransactionVersion::V1), Ok(()));
            let marker = Marker {
                producer_id: ProducerId(7),
                producer_epoch: ProducerEpoch(0),
                is_committed: false,
                coordinator_epoch: 0,
                has_own_epoch: false,
            };
            partition.append_marker(&marker).unwrap();
            assert_eq!(check(TransactionVersion::V1), Err(ErrorCode::InvalidTxnState));
            assert_eq!(check(TransactionVersion::V2), Ok(()));
            partition.take_role(RoleFacts::alone(5));
            assert_eq!(check(TransactionVersion::V2), Err(ErrorCode::NotLeaderOrFollower));
        })
        .unwrap();
    }

    /// Breaks in production: the second batch is stored, and the first one is out of order for ever.
    #[test]
    fn the_rejected_batch_comes_first_again() {
        let temp = tempfile::tempdir().unwrap();
        reactor::run(reactor::Config::default(), async {
            let partition = partition(temp.path()).await;
            let batch = |sequence: i32| BatchProducer {
                id: ProducerId(7),
                epoch: ProducerEpoch(0),
                base_sequence: Sequence(sequence),
                last_sequence: Sequence(sequence),
            };
            assert!(!partition.is_after_rejected(&batch(5)));
            partition.note_rejected(&batch(5));
            partition.note_rejected(&batch(6));
            assert!(partition.is_after_rejected(&batch(6)));
            assert!(!partition.is_after_rejected(&batch(5)));
            let role = RoleFacts::alone(partition.leader_epoch());
            let moved = reopened(partition, temp.path(), role).await;
            assert!(moved.is_after_rejected(&batch(6)));
        })
        .unwrap();
    }
}
