//! Fetches ranges of partitions piece by piece, and follows leaders that change.
//!
//! One fetch is on its way at a time, to the leader of the lane that is furthest behind in time. That bounds the memory whatever
//! the number of brokers, and a shard gets the next request only when it has answered the last one.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use client::{AskError, FetchedBatches, OffsetSpec, Position, Topic};
use net::client::ClientError;
use net::frame_receiver::LostConnection;
use operations::records::Ranges;
use reactor::Instant;
use reactor::sync::Reservation;
use types::{ErrorCode, LeanSort};

use super::lane::{Direction, FETCH_BYTES, Lane};
use super::request::{Fetching, Request};
use super::{Connections, Extent};
use crate::failure::Failure;
use crate::pages::records::turns::{self, Purpose};

/// How long a page waits for a leader that is gone, or for the user's quota. A download waits longer.
const VIEW_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const FIRST_FETCH_BYTES: Range<usize> = 16 << 10..256 << 10;

pub struct Scan {
    connections: Connections,
    purpose: Purpose,
    topic: Topic,
    lanes: Vec<Lane>,
    /// This partition is read before all others.
    pub preferred: Option<i32>,
    ahead: Option<Fetching>,
    /// Since when the fetches have brought nothing.
    stuck_since: Option<Instant>,
}

/// Batches of one partition. Its offsets border on those of the partition's piece before.
pub struct Piece {
    pub fetched: FetchedBatches,
    pub offsets: Range<i64>,
    pub(super) purpose: Purpose,
    /// The turn for large batches, if the answer has needed it.
    pub(super) turn: Option<Rc<Reservation>>,
}

impl Scan {
    pub fn new(
        connections: Connections,
        purpose: Purpose,
        extent: &Extent,
        ranges: &Ranges,
        direction: Direction,
    ) -> Scan {
        let share = FETCH_BYTES / ranges.0.len().max(1);
        let max_bytes = share.clamp(FIRST_FETCH_BYTES.start, FIRST_FETCH_BYTES.end);
        let lanes = ranges.0.iter().filter(|(_, offsets)| !offsets.is_empty());
        let lanes = lanes.filter_map(|(partition, offsets)| {
            let stable = extent.logs.get(partition)?.stable;
            Some(Lane::new(
                *partition,
                offsets.clone(),
                stable,
                direction,
                max_bytes,
            ))
        });
        Scan {
            connections,
            purpose,
            topic: extent.topic.clone(),
            lanes: lanes.collect(),
            preferred: None,
            ahead: None,
            stuck_since: None,
        }
    }

    pub fn is_done(&self) -> bool {
        self.lanes.is_empty()
    }

    /// Reads no more of the other partitions.
    pub fn retain(&mut self, is_wanted: impl Fn(i32) -> bool) {
        self.lanes.retain(|lane| is_wanted(lane.partition));
    }

    /// Lets the broker answer the next fetch while the caller looks at the last one.
    pub fn fetch_ahead(&mut self) {
        if self.ahead.is_some() {
            return;
        }
        self.ahead = self.plan().map(|request| request.start(&self.connections));
    }

    /// The pieces of one fetch, which may be none. The caller drops them before it asks again.
    pub async fn next(&mut self) -> Result<Vec<Piece>, Failure> {
        self.fetch_ahead();
        let Some(mut fetching) = self.ahead.take() else {
            return Ok(Vec::new());
        };
        let timeout = self.fetch_timeout();
        let answer = reactor::timeout(timeout, &mut fetching.task).await;
        let mut answer = answer.unwrap_or(Err(ClientError::Timeout(timeout).into()));
        let mut turn = None;
        if let Err(AskError::Connection(ClientError::Lost(LostConnection::Frame(_)))) = answer {
            turn = Some(Rc::new(turns::large_batch(self.purpose).await?));
            // A connection keeps the buffer of its largest answer, so this one serves once.
            let roomy = self.connections.0.beside(self.connections.0.timeout());
            answer = fetching.request.send(&roomy).await;
        }
        let (answer, mut trouble) = match answer {
            Ok(answer) => (answer, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        let (mut pieces, mut has_moved) = (Vec::new(), false);
        for fetched in answer {
            let lane = self
                .lanes
                .iter_mut()
                .find(|lane| lane.partition == fetched.partition);
            match (lane, &fetched.outcome) {
                // The caller has given up the partition while the fetch was on its way.
                (None, _) => has_moved = true,
                (Some(_), Err(_)) => trouble = fetched.outcome.err(),
                (Some(lane), Ok(())) => {
                    let position = lane.position();
                    let offsets = lane.take(&fetched.records);
                    has_moved |= offsets.is_some() || lane.position() > position;
                    pieces.extend(offsets.map(|offsets| Piece {
                        fetched,
                        offsets,
                        purpose: self.purpose,
                        turn: turn.clone(),
                    }));
                }
            }
        }
        self.lanes.retain(|lane| !lane.unread.is_empty());
        // A lane in trouble stays behind in time, so it soon is the only one that is asked for.
        match has_moved {
            true => self.stuck_since = None,
            false => self.recover(trouble).await?,
        }
        Ok(pieces)
    }

    fn fetch_timeout(&self) -> Duration {
        match self.purpose {
            Purpose::View => VIEW_TIMEOUT,
            Purpose::Download => self.connections.0.timeout(),
        }
    }

    fn plan(&mut self) -> Option<Request> {
        let preferred = self.preferred;
        self.lanes
            .lean_sort_by_key(|lane| (Some(lane.partition) != preferred, lane.reached));
        let source = |lane: &Lane| (self.topic.leader(lane.partition).ok(), lane.isolation());
        let (leader, isolation) = source(self.lanes.first()?);
        let (mut positions, mut bytes) = (Vec::new(), 0);
        for lane in self
            .lanes
            .iter()
            .filter(|lane| source(lane) == (leader, isolation))
        {
            bytes += lane.max_bytes;
            if bytes > FETCH_BYTES {
                break;
            }
            let (partition, offset) = (lane.partition, lane.position());
            positions.push((Position { partition, offset }, lane.max_bytes));
        }
        Some(Request {
            topic: self.topic.name.clone(),
            leader,
            isolation,
            positions,
        })
    }

    /// After a fetch that has brought nothing: pauses, and learns of new leaders and of deleted records.
    async fn recover(&mut self, trouble: Option<AskError>) -> Result<(), AskError> {
        let since = *self.stuck_since.get_or_insert_with(reactor::now);
        let is_deleted = trouble.as_ref().and_then(AskError::code) == Some(ErrorCode::OffsetOutOfRange);
        let is_final = trouble
            .as_ref()
            .is_some_and(|error| !error.is_retriable() && !is_deleted);
        let is_timeout = matches!(trouble, Some(AskError::Connection(ClientError::Timeout(_))));
        if is_final || is_timeout || reactor::now().saturating_since(since) > self.fetch_timeout() {
            return Err(trouble.unwrap_or(ClientError::Timeout(self.fetch_timeout()).into()));
        }
        reactor::sleep(RETRY_PAUSE).await;
        let cluster = &self.connections.0;
        match cluster.topic(&self.topic.name).await? {
            topic if topic.id == self.topic.id => self.topic = topic,
            // created again: the positions mean nothing in the new topic
            topic => return Err(AskError::NoTopic { topic: topic.name }),
        }
        if is_deleted {
            let topics = std::slice::from_ref(&self.topic);
            let starts = cluster
                .offsets_now(topics, |_, _| true, OffsetSpec::Earliest)
                .await?;
            for lane in &mut self.lanes {
                let start = starts.get(&(self.topic.name.clone(), lane.partition));
                lane.unread.start = lane.unread.start.max(start.copied().unwrap_or(0));
            }
            self.lanes.retain(|lane| !lane.unread.is_empty());
        }
        Ok(())
    }
}
