//! Downloads: all that a query finds as the lines of `consume --json`, or one key or value. With `decode`, both have the JSON
//! of schemas in place of bytes.

use std::cell::Cell;

use bytes::Bytes;
use client::{AskError, NoRegistry, TransactionOutcome};
use engine::batch::{Record, RecordIter};
use operations::Choice;
use operations::records::{Ranges, decoded_json_line};
use operations::schema::{DecodedRecord, Side};
use types::LeanCollect;

use super::chunks::{Writer, written_by};
use super::listing::offsets_in;
use super::query::Query;
use super::read::{Connections, Direction, Effort, Extent, Scan, Search, Sieve, Unpacker, cost};
use super::row::Detail;
use super::single::Address;
use super::turns::{self, Purpose};
use crate::failure::Failure;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

const CHUNK_BYTES: usize = 64 << 10;

pub async fn lines(visit: &Visit) -> Outcome {
    let turn = turns::download(visit)?;
    let query = Query::of(visit)?;
    let decodes = decodes(visit)?;
    let mut extent = Extent::of(&visit.cluster, &query).await?;
    extent.apply_end(&visit.cluster, &query).await?;
    let ranges = match visit.query.get("ranges") {
        Some(text) => {
            let ranges: Ranges = text
                .parse()
                .map_err(|why| Failure::usage(format!("invalid ranges: {why}")))?;
            extent.require(|partition| ranges.0.contains_key(&partition))?;
            extent.within(&ranges)
        }
        None if query.is_last => {
            extent.require(|_| true)?;
            newest(visit, &query, &extent).await?
        }
        None => {
            let starts = extent
                .locate(
                    &visit.cluster,
                    query.from.unwrap_or(operations::records::OffsetTarget::Earliest),
                )
                .await?;
            extent.require(|_| true)?;
            extent.beyond(&starts, Direction::Forward)
        }
    };
    let scan = Scan::new(
        Connections::of(visit),
        Purpose::Download,
        &extent,
        &ranges,
        Direction::Forward,
    );
    let name = format!("{}.jsonl", query.topic);
    let content = written_by(|writer| async move {
        let _turn = turn;
        let (mut chunk, mut effort) = (String::new(), Effort::default());
        let write = async |partition, transaction_outcome, record: &Record<'_>| {
            let decoded = match decodes {
                true => query.decoded(record).await,
                false => DecodedRecord::default(),
            };
            effort.add(cost(&decoded)).await;
            for piece in decoded_json_line(&query.topic, partition, transaction_outcome, record, &decoded) {
                chunk.push_str(&piece);
                if chunk.len() >= CHUNK_BYTES {
                    writer.send(std::mem::take(&mut chunk)).await;
                }
            }
        };
        for_each_record(scan, &query, Some(&writer), write).await?;
        writer.send(chunk).await;
        Ok(())
    });
    let content = content.await?;
    Ok(Reply::Download { name, content })
}

/// The offsets that hold the records of From = `-N`. The page finds them with the same search.
async fn newest(visit: &Visit, query: &Query, extent: &Extent) -> Result<Ranges, Failure> {
    let mut unread = extent.beyond(&extent.ends(), Direction::Backward);
    let mut missing = query.count;
    while missing > 0 && offsets_in(&unread) > 0 {
        let search = Search {
            query,
            extent,
            direction: Direction::Backward,
            count: missing,
            detail: Detail::of_list(query.count, false),
        };
        let found = search.run(visit, &unread).await?;
        if let Some(failure) = found.failure {
            return Err(failure);
        }
        (missing, unread) = (missing - found.rows.len(), found.unread);
    }
    let starts = unread
        .0
        .into_iter()
        .map(|(partition, offsets)| (partition, offsets.end));
    Ok(extent.beyond(&starts.lean_collect(), Direction::Forward))
}

pub async fn bytes(visit: &Visit) -> Outcome {
    let turn = turns::download(visit)?;
    let address = Address::of(visit).await?;
    let decodes = decodes(visit)?;
    let side = if visit.query.get("part") == Some("key") {
        Side::Key
    } else {
        Side::Value
    };
    let (part, ending) = (side.word(), if decodes { ".json" } else { "" });
    let name = format!(
        "{}-{}-{}.{part}{ending}",
        address.query.topic, address.partition, address.offset
    );
    let scan = address.scan(visit, Purpose::Download);
    let content = written_by(|writer| async move {
        let _turn = turn;
        let outcome = Cell::new(Err(address.not_found()));
        let write = async |_, _, record: &Record<'_>| {
            let decoded;
            let bytes = match side.of(record) {
                // An empty file would pass for an empty value.
                None => Err(Failure::not_found(format!("the {part} is null"))),
                Some(_) if decodes => {
                    decoded = address.query.decoded(record).await;
                    decoded.texts()[side as usize]
                        .ok_or_else(|| Failure::usage(format!("no schema decodes the {part}")))
                }
                Some(bytes) => Ok(bytes),
            };
            for chunk in bytes.iter().flat_map(|bytes| bytes.chunks(CHUNK_BYTES)) {
                writer.send(Bytes::copy_from_slice(chunk)).await;
            }
            outcome.set(bytes.map(|_| ()));
        };
        for_each_record(scan, &address.query, None, write).await?;
        outcome.into_inner()
    });
    let content = content.await?;
    Ok(Reply::Download { name, content })
}

fn decodes(visit: &Visit) -> Result<bool, Failure> {
    match visit.query.has("decode") {
        true if !visit.has_registry => Err(AskError::NoRegistry(NoRegistry::Off).into()),
        decodes => Ok(decodes),
    }
}

/// `begin` gets an empty chunk when the first records have arrived. A refusal then still has a page, and a long search does not
/// keep the browser waiting for the response.
pub async fn for_each_record(
    mut scan: Scan,
    query: &Query,
    mut begin: Option<&Writer>,
    mut write: impl AsyncFnMut(i32, TransactionOutcome, &Record<'_>),
) -> Result<(), Failure> {
    let (mut unpacker, mut effort) = (Unpacker::default(), Effort::default());
    while !scan.is_done() {
        let pieces = scan.next().await?;
        scan.fetch_ahead();
        if let Some(writer) = begin.take() {
            writer.send(Bytes::new()).await;
        }
        for piece in &pieces {
            for (origin, offsets) in piece.batches(query.isolation)? {
                let damage = |error| piece.damage(offsets.start, error);
                let records = unpacker.open(piece, origin.batch).await?.map_err(damage)?;
                effort.add(records.len()).await;
                let Some(sieve) = Sieve::of(query, &origin.batch, &records).await else {
                    continue;
                };
                for record in RecordIter::new(&origin.batch, &records) {
                    let record = record.map_err(damage)?;
                    let is_match = offsets.contains(&record.offset.0)
                        && match sieve.takes(&record) {
                            Some(is_match) => is_match,
                            None => sieve.takes_decoded(&record, &mut effort).await,
                        };
                    if is_match {
                        write(origin.partition, origin.transaction_outcome, &record).await;
                    }
                    effort.add(0).await;
                }
            }
        }
    }
    Ok(())
}
