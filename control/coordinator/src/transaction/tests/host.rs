//! A simulated host: it stores the log, allocates producer ids and writes markers.

use std::collections::BTreeMap;

use metadata::image::ClusterImage;
use types::{ErrorCode, LeaderEpoch, ProducerEpoch, ProducerId, Timestamp};

use crate::transaction::*;
use crate::*;

/// Wall clock at the start of a test.
const EPOCH_MS: i64 = 1_700_000_000_000;

/// A producer's identity.
pub(super) type Identity = (ProducerId, ProducerEpoch);

pub(super) struct TestHost {
    pub(super) coordinator: TransactionCoordinator,
    pub(super) version: TransactionVersion,
    pub(super) now_ms: u64,
    pub(super) doubt_ms: i64,
    /// Whether appends are replicated at once.
    pub(super) commits: bool,
    /// Whether partitions get their markers at once.
    pub(super) writes_markers: bool,
    pub(super) has_producer_ids: bool,
    /// Every marker that the coordinator wanted, in order.
    pub(super) markers: Vec<Markers>,
    log: Vec<(Ticket, Vec<EncodedRecord>)>,
    answers: BTreeMap<Token, Response>,
    asked: u64,
    last_producer_id: i64,
    leader_epoch: i32,
}

impl TestHost {
    pub(super) fn new() -> TestHost {
        let mut host = TestHost {
            coordinator: TransactionCoordinator::new(TransactionConfig::default()),
            version: TransactionVersion::V1,
            now_ms: 1000,
            doubt_ms: 0,
            commits: true,
            writes_markers: true,
            has_producer_ids: true,
            markers: Vec::new(),
            log: Vec::new(),
            answers: BTreeMap::new(),
            asked: 0,
            last_producer_id: 999,
            leader_epoch: 0,
        };
        host.load();
        host
    }

    fn load(&mut self) {
        let image = ClusterImage::empty("cluster").into();
        self.coordinator
            .loaded(self.now(), &image, LeaderEpoch(self.leader_epoch));
        self.perform();
    }

    fn now(&self) -> Now {
        Now {
            monotonic: MonotonicMs(self.now_ms),
            wall: Timestamp(EPOCH_MS + self.now_ms as i64),
            doubt_ms: self.doubt_ms,
        }
    }

    fn handle(&mut self, event: Event<Request, Reply>) {
        self.coordinator.handle(self.now(), event);
        self.perform();
    }

    fn perform(&mut self) {
        while let Some(action) = self.coordinator.poll_action() {
            let event = match action {
                Action::Respond { token, response } => {
                    let twice = self.answers.insert(token, response);
                    assert!(twice.is_none(), "{token:?} answered twice");
                    continue;
                }
                Action::Append { ticket, records, .. } => {
                    self.log.push((ticket, records));
                    match self.commits {
                        true => Event::Committed { up_to: ticket },
                        false => continue,
                    }
                }
                Action::Call(Call::AllocateProducerId) => {
                    self.last_producer_id += 1;
                    let id = ProducerId(self.last_producer_id);
                    let allocated = match self.has_producer_ids {
                        true => Ok(id),
                        false => Err(ErrorCode::RequestTimedOut),
                    };
                    Event::Reply(Reply::ProducerId(allocated))
                }
                Action::Call(Call::WriteMarkers(markers)) => {
                    let written = written(&markers);
                    self.markers.push(markers);
                    match self.writes_markers {
                        true => written,
                        false => continue,
                    }
                }
            };
            self.coordinator.handle(self.now(), event);
        }
    }

    /// Replicates all appends.
    pub(super) fn commit(&mut self) {
        if let Some((up_to, _)) = self.log.last() {
            let up_to = *up_to;
            self.handle(Event::Committed { up_to });
        }
    }

    /// The replication of the last append takes too long.
    pub(super) fn time_out(&mut self) {
        let (ticket, _) = self.log.last().expect("something appended");
        let ticket = *ticket;
        self.handle(Event::CommitTimedOut { ticket });
    }

    pub(super) fn append_count(&self) -> usize {
        self.log.len()
    }

    /// Fails the last append.
    pub(super) fn fail_append(&mut self, failure: AppendFailure) {
        let (ticket, _) = self.log.pop().expect("something appended");
        self.handle(Event::AppendFailed { ticket, failure });
    }

    /// All partitions have the last markers.
    pub(super) fn markers_arrive(&mut self) {
        let event = written(self.markers.last().expect("markers"));
        self.handle(event);
    }

    /// Moves the clock, with a tick at every deadline on the way.
    pub(super) fn advance(&mut self, ms: u64) {
        let target = self.now_ms + ms;
        while let Some(deadline) = self.coordinator.next_deadline().filter(|at| at.0 <= target) {
            self.now_ms = self.now_ms.max(deadline.0);
            self.handle(Event::Tick);
        }
        self.now_ms = target;
    }

    /// Another broker takes over, with the records that were replicated.
    pub(super) fn fail_over(&mut self) {
        self.leader_epoch += 1;
        self.coordinator = TransactionCoordinator::new(TransactionConfig::default());
        for record in self.log.iter().flat_map(|(_, records)| records) {
            let replayed = self
                .coordinator
                .replay(None, &record.key, record.value.as_deref());
            assert_eq!(replayed, Ok(()));
        }
        self.log.iter_mut().for_each(|(ticket, _)| *ticket = Ticket(0));
        self.load();
    }

    /// Loses the appends that are not replicated.
    pub(super) fn lose_last_append(&mut self) {
        self.log.pop().expect("something appended");
    }

    pub(super) fn ask(&mut self, request: Request) -> Token {
        self.asked += 1;
        let token = Token(self.asked);
        self.handle(Event::Request {
            token,
            context: RequestContext::default(),
            request,
        });
        token
    }

    pub(super) fn answer(&self, token: Token) -> Option<&Response> {
        self.answers.get(&token)
    }

    fn producer(&mut self, request: Request) -> Result<Identity, ErrorCode> {
        let token = self.ask(request);
        match self.answer(token) {
            Some(Response::Producer(answer)) => *answer,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn init(&mut self, current: Option<Identity>) -> Result<Identity, ErrorCode> {
        self.producer(Request::InitProducerId(init(current)))
    }

    /// Adds partitions of the topic `orders`.
    pub(super) fn add(&mut self, producer: Identity, partitions: &[i32]) -> Result<(), ErrorCode> {
        let mode = AddMode::Add(self.version);
        let missing = self.ask_for_partitions(producer, partitions, mode)?;
        assert!(missing.is_empty());
        Ok(())
    }

    pub(super) fn verify(&mut self, producer: Identity, partitions: &[i32]) -> Result<Partitions, ErrorCode> {
        self.ask_for_partitions(producer, partitions, AddMode::Verify)
    }

    fn ask_for_partitions(
        &mut self,
        producer: Identity,
        partitions: &[i32],
        mode: AddMode,
    ) -> Result<Partitions, ErrorCode> {
        let token = self.ask(add_request(producer, partitions, mode));
        match self.answer(token) {
            Some(Response::Missing(answer)) => answer.clone(),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn end_request(&self, producer: Identity, result: TransactionResult) -> Request {
        Request::EndTransaction(EndTransaction {
            transactional_id: "tx".into(),
            producer_id: producer.0,
            producer_epoch: producer.1,
            result,
            version: self.version,
        })
    }

    pub(super) fn end(
        &mut self,
        producer: Identity,
        result: TransactionResult,
    ) -> Result<Identity, ErrorCode> {
        self.producer(self.end_request(producer, result))
    }

    pub(super) fn commit_transaction(&mut self, producer: Identity) -> Result<Identity, ErrorCode> {
        self.end(producer, TransactionResult::Commit)
    }

    pub(super) fn transaction(&mut self) -> Option<Transaction> {
        let token = self.ask(Request::Describe {
            transactional_id: "tx".into(),
        });
        match self.answer(token) {
            Some(Response::Transactions(Ok(found))) => {
                found.first().map(|(_, transaction)| transaction.clone())
            }
            Some(Response::Transactions(Err(ErrorCode::TransactionalIdNotFound))) => None,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn state(&mut self) -> Option<TransactionState> {
        self.transaction().map(|transaction| transaction.state)
    }

    /// Begins with the last epoch that a client can have.
    pub(super) fn init_with_last_epoch(&mut self) -> Identity {
        let (id, _) = self.init(None).unwrap();
        for _ in 0..i16::MAX - 1 {
            self.init(None).unwrap();
        }
        (id, ProducerEpoch(i16::MAX - 1))
    }
}

pub(super) fn init(current: Option<Identity>) -> InitProducerId {
    InitProducerId {
        transactional_id: "tx".into(),
        timeout_ms: 60_000,
        current,
    }
}

pub(super) fn orders(partitions: &[i32]) -> Partitions {
    [("orders".to_owned(), partitions.iter().copied().collect())].into()
}

pub(super) fn add_request(
    (producer_id, producer_epoch): Identity,
    partitions: &[i32],
    mode: AddMode,
) -> Request {
    Request::AddPartitions(AddPartitions {
        transactional_id: "tx".into(),
        producer_id,
        producer_epoch,
        partitions: orders(partitions),
        mode,
    })
}

/// The identity with another epoch.
pub(super) fn at_epoch(producer: Identity, epoch: i16) -> Identity {
    (producer.0, ProducerEpoch(epoch))
}

fn written(markers: &Markers) -> Event<Request, Reply> {
    Event::Reply(Reply::MarkersWritten {
        transactional_id: markers.transactional_id.clone(),
        producer_id: markers.producer_id,
        producer_epoch: markers.producer_epoch,
    })
}
