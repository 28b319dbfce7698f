//! A consumer that follows the leaders of its partitions. It has one connection to each, with one fetch after the other.

mod arrivals;
mod wire;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;

use bytes::BytesMut;
use cli::CliError;
use client::{Cluster, FetchConfig, Position};
use engine::batch::Batch;
use futures_util::future::try_join_all;
use kafka_protocol::messages::FetchRequest;
use reactor::{Instant, SendChunk};

use crate::leaders::{Connection, Leaders, LinkError, RETRY_PAUSE};
use crate::limits::Clients;
use crate::run::Run;
pub use arrivals::Arrivals;
use wire::{PartitionAnswer, Session};

/// Beyond any `--fetch-max-bytes`: a length that is no length ends the connection instead of the memory.
const ANSWER_BYTES_MAX: usize = 1 << 30;

/// The next offset of a partition. The members of a group share it, so that no record counts twice after a rebalance.
#[derive(Debug)]
pub struct Place {
    pub partition: i32,
    pub offset: Cell<i64>,
    /// The first try of a fetch that has not succeeded yet.
    failing_since: Cell<Option<Instant>>,
}

impl Place {
    pub fn new(partition: i32, offset: i64) -> Rc<Place> {
        Rc::new(Place {
            partition,
            offset: Cell::new(offset),
            failing_since: Cell::new(None),
        })
    }
}

/// The new records of one fetch.
#[derive(Debug, Default, Clone, Copy)]
pub struct Brought {
    pub records: u64,
    pub bytes: u64,
}

/// The callbacks of a consumer for its fetches and their batches.
pub trait Reader {
    /// Whether a connection fetches again. This may move its places.
    fn wants_more(&self, _places: &[Rc<Place>]) -> bool {
        true
    }

    fn batch(&self, _batch: Batch<'_>, _now: Instant) {}

    /// `asked` is the first try, if the fetch was repeated.
    fn fetched(&self, _asked: Instant, _now: Instant, _brought: Brought) {}

    /// The fetch is not repeated any more.
    fn failed(&self, _asked: Instant, _why: &str) {}
}

/// The partitions must be distributed over the connections again.
struct LeaderChanged;

pub struct Consumer {
    run: Rc<Run>,
    leaders: Rc<Leaders>,
    config: FetchConfig,
    session: Session,
    /// By partition.
    places: Vec<Rc<Place>>,
    /// Connections that were opened before the run.
    opened: RefCell<BTreeMap<i32, Connection>>,
}

impl Consumer {
    pub fn new(run: Rc<Run>, leaders: Rc<Leaders>, mut places: Vec<Rc<Place>>, config: FetchConfig) -> Self {
        places.sort_by_key(|place| place.partition);
        Consumer {
            run,
            leaders,
            config,
            session: Session::NONE,
            places,
            opened: RefCell::default(),
        }
    }

    /// Uses fetch sessions, as Kafka's Java client does.
    pub fn with_sessions(self) -> Consumer {
        Consumer {
            session: Session::NEW,
            ..self
        }
    }

    /// Opens the connections now, so that their handshakes are not measured.
    pub async fn connect(&self, cluster: &Cluster) -> Result<(), CliError> {
        for broker in self.by_leader().into_keys().flatten() {
            let connection = open(cluster, broker).await?;
            self.opened.borrow_mut().insert(broker, connection);
        }
        Ok(())
    }

    fn by_leader(&self) -> BTreeMap<Option<i32>, Vec<Rc<Place>>> {
        let mut by_leader: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for place in &self.places {
            by_leader
                .entry(self.leaders.of(place.partition))
                .or_default()
                .push(place.clone());
        }
        by_leader
    }

    /// Reads until the reader has enough, or the run has failed.
    pub async fn read(&self, reader: &dyn Reader) {
        loop {
            let by_leader = self.by_leader();
            let reading = by_leader
                .iter()
                .map(|(leader, places)| self.read_from(*leader, places, reader));
            if try_join_all(reading).await.is_ok() {
                return;
            }
        }
    }

    /// An error ends the run if it cannot pass, or lasts for the timeout or until the end. The other leaders are read meanwhile.
    async fn read_from(
        &self,
        leader: Option<i32>,
        places: &[Rc<Place>],
        reader: &dyn Reader,
    ) -> Result<(), LeaderChanged> {
        let mut lane = None;
        let mut failing_since = places.iter().filter_map(|place| place.failing_since.get()).min();
        let timeout = self.config.max_wait + self.run.answer_timeout();
        while reader.wants_more(places) {
            let began = reactor::now();
            let asked = failing_since.unwrap_or(began);
            let fetching = async {
                let lane = match &mut lane {
                    Some(lane) => lane,
                    None => lane.insert(self.lane(leader, places).await?),
                };
                lane.fetch(self, places, reader).await
            };
            let fetched = reactor::timeout(timeout, fetching)
                .await
                .unwrap_or(Err(LinkError::Silent));
            let since = fetched.is_err().then_some(asked);
            if std::mem::replace(&mut failing_since, since) != since {
                places.iter().for_each(|place| place.failing_since.set(since));
            }
            let error = match fetched {
                Ok(brought) => {
                    reader.fetched(asked, reactor::now(), brought);
                    continue;
                }
                Err(error) => error,
            };
            lane = None;
            let is_final = matches!(error, LinkError::Refused(_, code) if !code.is_retriable());
            if !is_final {
                reactor::sleep_until(began + RETRY_PAUSE).await;
                // A refresh retries until a broker answers.
                let _ = reactor::timeout(self.run.answer_timeout() / 2, self.leaders.refresh()).await;
            }
            if is_final || asked + self.run.timeout <= reactor::now() || !reader.wants_more(places) {
                let why = format!("cannot fetch {}: {error}", self.leaders.name);
                reader.failed(asked, &why);
                self.run.fail(why);
                break;
            }
            if places
                .iter()
                .any(|place| self.leaders.of(place.partition) != leader)
            {
                return Err(LeaderChanged);
            }
        }
        Ok(())
    }

    async fn lane(&self, leader: Option<i32>, places: &[Rc<Place>]) -> Result<Lane, LinkError> {
        let partition = places.first().map_or(-1, |place| place.partition);
        let broker = leader.ok_or(LinkError::Refused(
            partition,
            types::ErrorCode::LeaderNotAvailable,
        ))?;
        let opened = self.opened.borrow_mut().remove(&broker);
        Ok(Lane {
            connection: match opened {
                Some(connection) => connection,
                None => open(&self.leaders.cluster, broker).await?,
            },
            session: self.session,
            moved: Vec::new(),
            buffer: BytesMut::new(),
        })
    }
}

async fn open(cluster: &Cluster, broker: i32) -> Result<Connection, CliError> {
    Connection::open::<FetchRequest>(cluster, broker, wire::VERSIONS.1).await
}

/// The connection to one leader.
struct Lane {
    connection: Connection,
    session: Session,
    /// The partitions that had records in the last answer.
    moved: Vec<Position>,
    buffer: BytesMut,
}

impl Lane {
    async fn fetch(
        &mut self,
        consumer: &Consumer,
        places: &[Rc<Place>],
        reader: &dyn Reader,
    ) -> Result<Brought, LinkError> {
        let position = |place: &Rc<Place>| Position {
            partition: place.partition,
            offset: place.offset.get(),
        };
        if self.session.id == 0 {
            self.moved.clear();
            self.moved.extend(places.iter().map(position));
        }
        let (version, topic) = (self.connection.version, &consumer.leaders.name);
        let request = wire::request(version, self.session, topic, &self.moved, consumer.config);
        let request = vec![SendChunk::Bytes(request.freeze())];
        self.connection.transport.send(request).await?;
        self.receive().await?;
        self.moved.clear();
        let (now, mut brought, mut refusal) = (reactor::now(), Brought::default(), None);
        let answer = self.buffer.get(4..).unwrap_or_default();
        let whole = wire::read_answer(version, answer, |answer: PartitionAnswer<'_>| {
            let found = places.binary_search_by_key(&answer.partition, |place| place.partition);
            if !answer.error.is_ok() {
                refusal = Some(LinkError::Refused(answer.partition, answer.error));
            } else if let (Ok(at), false) = (found, answer.records.is_empty()) {
                advance(&places[at].offset, answer.records, &mut brought, |batch| {
                    reader.batch(batch, now)
                });
                self.moved.push(position(&places[at]));
            }
        })?;
        consumer.run.throttled(Clients::Consumers, whole.throttle_ms, now);
        let (error, id) = (whole.error, whole.session_id);
        if id != 0 {
            let epoch = self.session.epoch.checked_add(1).unwrap_or(1);
            self.session = Session { id, epoch };
        }
        match refusal.or((!error.is_ok()).then_some(LinkError::Refused(-1, error))) {
            Some(refusal) => {
                // The places of the other partitions have moved, so their records count.
                if brought.records > 0 {
                    reader.fetched(now, now, brought);
                }
                Err(refusal)
            }
            None => Ok(brought),
        }
    }

    /// Receives one whole frame into the buffer, length included.
    async fn receive(&mut self) -> Result<(), LinkError> {
        self.buffer.clear();
        // Only the length: more would pass through the ring's buffers, and the load would copy those bytes twice.
        self.receive_exactly(4).await?;
        let rest = net::frame::missing_bytes(&self.buffer, ANSWER_BYTES_MAX)?;
        self.receive_exactly(rest.unwrap_or(0)).await
    }

    async fn receive_exactly(&mut self, bytes: usize) -> Result<(), LinkError> {
        match self
            .connection
            .transport
            .recv_exact(&mut self.buffer, bytes)
            .await
        {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(LinkError::Closed),
            received => Ok(received?),
        }
    }
}

/// Counts whole batches by their headers. A batch that begins before the offset counts from there. Brokers may cut the last one.
fn advance(offset: &Cell<i64>, mut records: &[u8], brought: &mut Brought, mut visit: impl FnMut(Batch<'_>)) {
    while let Ok((batch, rest)) = Batch::split_first(records) {
        let next = batch.next_offset().0;
        if next > offset.get() {
            let wanted = next - offset.get().max(batch.base_offset().0);
            brought.records += i64::from(batch.record_count()).min(wanted).max(0) as u64;
            brought.bytes += batch.size_bytes() as u64;
            offset.set(next);
            visit(batch);
        }
        records = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use engine::batch::BatchBuilder;
    use types::{Offset, Timestamp};

    #[test]
    fn batches_are_counted_once_from_the_position_on() {
        let batch = |base, count| {
            let mut batch = BatchBuilder::new(Offset(base));
            for _ in 0..count {
                batch.append(Timestamp(0), None, Some(b"value"));
            }
            batch.build().unwrap()
        };
        let mut records = batch(10, 5);
        let first = records.len();
        records.extend_from_slice(&batch(15, 3));
        records.extend_from_slice(&batch(18, 3)[..40]);
        let (offset, mut brought, mut visited) = (Cell::new(12), Brought::default(), 0);
        advance(&offset, &records, &mut brought, |_| visited += 1);
        assert_eq!((offset.get(), brought.records, visited), (18, 6, 2));
        assert_eq!(brought.bytes as usize, records.len() - 40);
        let mut again = Brought::default();
        advance(&offset, &records[..first], &mut again, |_| visited += 1);
        advance(&offset, &[0xff; 100], &mut again, |_| visited += 1);
        assert_eq!((offset.get(), again.records, again.bytes, visited), (18, 0, 0, 2));
    }
}
