//! Fills one page with the records that a query takes. One request is bounded in bytes and time, and says where to go on.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use engine::batch::{BatchError, RecordIter};
use operations::records::Ranges;
use operations::schema::DecodedRecord;

use super::findings::Findings;
use super::{Connections, Direction, Effort, Extent, Piece, Scan, Sieve, Unpacker, sieve};
use crate::failure::Failure;
use crate::pages::records::query::Query;
use crate::pages::records::row::{Detail, Origin, Row};
use crate::pages::records::turns::{self, Purpose};
use crate::visit::Visit;

/// Decompressed bytes of one request. Larger: less time between the requests of a search. Smaller: the progress shows more often.
const BYTES_MAX: usize = 128 << 20;
const SEARCH_TIME_MAX: Duration = Duration::from_secs(1);
/// A page without a filter must look at each partition to know the newest records, and that is worth a wait.
const LIST_TIME_MAX: Duration = Duration::from_secs(5);
const DAMAGES_MAX: usize = 5;

pub struct Search<'a> {
    pub query: &'a Query,
    pub extent: &'a Extent,
    pub direction: Direction,
    pub count: usize,
    pub detail: Detail,
}

pub struct Found {
    /// In the direction of the search.
    pub rows: Vec<Row>,
    /// The offsets that are left for further requests.
    pub unread: Ranges,
    /// False if a bound or a failure has ended the request.
    pub is_complete: bool,
    pub failure: Option<Failure>,
    /// Batches that could not be read, and were skipped.
    pub damages: Vec<Failure>,
}

struct Work {
    findings: Findings<Row>,
    effort: Effort,
    deadline: reactor::Instant,
    damages: Vec<Failure>,
}

impl Work {
    /// Never before the first batch, so that each request gets further than the last one.
    fn is_spent(&self) -> bool {
        self.effort.bytes >= BYTES_MAX || (self.effort.bytes > 0 && reactor::now() >= self.deadline)
    }
}

impl Search<'_> {
    pub async fn run(&self, visit: &Visit, ranges: &Ranges) -> Result<Found, Failure> {
        let _turn = turns::search(visit).await?;
        let connections = Connections::of(visit);
        let mut scan = Scan::new(
            connections.clone(),
            Purpose::View,
            self.extent,
            ranges,
            self.direction,
        );
        // Java's clients put a key there. Other clients hash differently, and partitions get added, so the rest follows.
        let of_key = |key| client::partition_of_key(key, self.extent.topic.partitions.len()) as i32;
        scan.preferred = self.query.matcher.key().map(of_key);
        let time_max = if self.query.is_search() {
            SEARCH_TIME_MAX
        } else {
            LIST_TIME_MAX
        };
        let mut work = Work {
            findings: Findings::new(ranges, self.direction, self.count),
            effort: Effort::default(),
            deadline: reactor::now() + time_max,
            damages: Vec::new(),
        };
        let failure = match self.scan(&mut scan, &mut work).await {
            Err(failure) if work.effort.bytes == 0 => return Err(failure),
            outcome => outcome.err(),
        };
        if failure.is_none() {
            connections.give_back(visit);
        }
        let is_complete = work.findings.is_complete();
        let (rows, unread) = work.findings.finish();
        Ok(Found {
            rows,
            unread,
            is_complete,
            failure,
            damages: work.damages,
        })
    }

    async fn scan(&self, scan: &mut Scan, work: &mut Work) -> Result<(), Failure> {
        let mut unpacker = Unpacker::default();
        while !scan.is_done() && !work.is_spent() {
            let pieces = scan.next().await?;
            if self.query.is_search() {
                scan.fetch_ahead();
            }
            for piece in pieces {
                self.look_at_piece(&piece, &mut unpacker, work).await?;
            }
            scan.retain(|partition| work.findings.wants(partition));
        }
        Ok(())
    }

    async fn look_at_piece(
        &self,
        piece: &Piece,
        unpacker: &mut Unpacker,
        work: &mut Work,
    ) -> Result<(), Failure> {
        let partition = piece.fetched.partition;
        let mut batches = piece.batches(self.query.isolation)?;
        if self.direction == Direction::Backward {
            batches.reverse();
        }
        if work.is_spent() {
            return Ok(());
        }
        if batches.is_empty() {
            work.effort.add(piece.fetched.records.len()).await;
        }
        for (origin, offsets) in batches {
            if !work.findings.wants(partition) || work.is_spent() {
                return Ok(());
            }
            let outcome = match unpacker.open(piece, origin.batch).await? {
                Ok(records) => self.look_at_batch(origin, &offsets, &records, work).await,
                Err(error) => Err(error),
            };
            if let Err(error) = outcome {
                // The attempt may have cost as much as the largest batch.
                work.effort.add(BYTES_MAX / DAMAGES_MAX + 1).await;
                work.damages.push(piece.damage(offsets.start, error));
            }
            let timestamp = match self.direction {
                Direction::Forward => origin.batch.base_timestamp(),
                Direction::Backward => origin.batch.max_timestamp(),
            };
            work.findings.pass(partition, &offsets, Some(timestamp.0));
        }
        work.findings.pass(partition, &piece.offsets, None);
        Ok(())
    }

    async fn look_at_batch(
        &self,
        origin: Origin<'_>,
        offsets: &Range<i64>,
        records: &[u8],
        work: &mut Work,
    ) -> Result<(), BatchError> {
        let sieve = Sieve::of(self.query, &origin.batch, records).await;
        work.effort.add(records.len()).await;
        let Some(sieve) = sieve else {
            return Ok(());
        };
        // One more than a page holds: the one that finds no room marks where the next page begins.
        let (mut matches, mut parsing) = (VecDeque::new(), Effort::default());
        for record in RecordIter::new(&origin.batch, records) {
            let record = record?;
            let is_match = offsets.contains(&record.offset.0)
                && match sieve.takes(&record) {
                    Some(is_match) => is_match,
                    None => sieve.takes_decoded(&record, &mut parsing).await,
                };
            if is_match {
                match self.direction {
                    Direction::Forward if matches.len() > self.count => break,
                    Direction::Forward => matches.push_back(record),
                    Direction::Backward => {
                        matches.truncate(self.count);
                        matches.push_front(record);
                    }
                }
            }
            parsing.add(record.value.map_or(0, <[u8]>::len)).await;
        }
        let schemas = self.query.schemas.as_deref();
        for record in matches {
            if let Some(schemas) = schemas {
                schemas.load(&record).await;
            }
            let mut cost = 0;
            let row = || {
                let decoded = schemas.map_or_else(DecodedRecord::default, |schemas| schemas.decode(&record));
                cost = sieve::cost(&decoded);
                Row::new(origin, &record, &decoded, self.query, self.detail)
            };
            work.findings
                .offer(origin.partition, record.offset.0, record.timestamp.0, row);
            parsing.add(cost).await;
        }
        Ok(())
    }
}
