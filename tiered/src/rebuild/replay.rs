//! Goes through the list of a partition, and builds indexes and segments again from the batches that are left.
//!
//! The producers and the epochs at the start of a segment come from the indexes before it. The outcome of a transaction comes from its
//! marker, or from any sound indexes that it overlaps.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use engine::batch::{Batch, BatchBuilder, ControlRecordType, EndTransactionMarker, MAX_DECOMPRESSED_BYTES};
use engine::format::AbortedTransaction;
use engine::format::epoch_cache::EpochEntry;
use engine::producers::{ProducerBatch, ProducerStates, producer_snapshot};
use types::{LeaderEpoch, LeanCollect, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use super::Damage;
use super::batches::SoundBatches;
use super::chain::Link;
use crate::catalog::{Catalog, CatalogError};
use crate::format::{ChunkTable, Entry, FormatError, Indexes, ObjectName, RandomId};

/// The broker that loads a snapshot lets its producers expire.
const NO_EXPIRY_MS: i64 = i64::MAX;
/// The place of the leader epoch in a batch. No CRC covers it.
const EPOCH_FIELD: Range<usize> = 12..16;

/// The objects to write for one entry.
#[derive(Debug)]
pub(super) struct Rebuilt {
    pub(super) name: ObjectName,
    pub(super) indexes: Indexes,
    /// The segment from which the parts are copied. If it is `name`, only the indexes are new.
    pub(super) source: ObjectName,
    pub(super) parts: Vec<Part>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Part {
    Copied(Range<u64>),
    New(Bytes),
}

pub(super) struct Replayed {
    pub(super) entries: Vec<Entry>,
    pub(super) rebuilt: Vec<Rebuilt>,
    pub(super) epochs: Vec<EpochEntry>,
    pub(super) damage: Damage,
}

pub(super) struct Replay<'a> {
    catalog: &'a Catalog,
    damage: Damage,
    entries: Vec<Entry>,
    /// The rebuilt segments, with the positions of their entries.
    rebuilt: Vec<(usize, Rebuilt)>,
    /// The indexes of the last segment, if they are sound. `producers` and `epochs` are outdated then.
    previous: Option<Indexes>,
    producers: ProducerStates,
    epochs: Vec<EpochEntry>,
    /// By the offset of the marker. It has all that overlap a segment which was read.
    aborted: BTreeMap<Offset, AbortedTransaction>,
    /// The first offsets of the open transactions that no sound indexes overlap.
    undecided: BTreeMap<ProducerId, Offset>,
}

/// The segment that takes the place of a link.
#[derive(Default)]
struct Output {
    table: ChunkTable,
    parts: Vec<Part>,
}

impl<'a> Replay<'a> {
    pub(super) fn new(catalog: &'a Catalog, damage: Damage) -> Self {
        Replay {
            catalog,
            damage,
            entries: Vec::new(),
            rebuilt: Vec::new(),
            previous: None,
            producers: ProducerStates::default(),
            epochs: Vec::new(),
            aborted: BTreeMap::new(),
            undecided: BTreeMap::new(),
        }
    }

    /// Takes the next segment as it is.
    pub(super) fn keep(&mut self, entry: Entry, indexes: Indexes) {
        if self.previous.is_none() {
            self.learn_outcomes(&indexes);
        }
        self.entries.push(entry);
        self.previous = Some(indexes);
    }

    /// Downloads the next segment. `stored_bytes` is the size of its object, and the error of `indexes` is their fault.
    pub(super) async fn read(
        &mut self,
        link: &Link,
        stored_bytes: Option<u64>,
        indexes: Result<Indexes, String>,
    ) -> Result<(), CatalogError> {
        let (entry, key) = (link.entry, self.catalog.folder.segment(link.entry.name));
        self.resume();
        if let Ok(own) = &indexes {
            self.learn_outcomes(own);
            self.epochs.clone_from(&own.leader_epochs);
        }
        let (output, is_damaged) = self.read_batches(link, stored_bytes, indexes.is_ok()).await?;
        let is_absent = stored_bytes.is_none() && entry.size_bytes == 0;
        match (is_damaged, stored_bytes) {
            (true, Some(_)) => self.damage.faults.push(format!("{key} is damaged")),
            (true, None) if !is_absent => self.damage.faults.push(format!("{key} is missing")),
            (true, None) | (false, _) => {}
        }
        let is_same = !is_damaged && link.from == entry.base_offset;
        let own = match indexes {
            Ok(own) if is_same => {
                self.keep(entry, own);
                return Ok(());
            }
            Ok(own) => Some(own),
            Err(fault) => {
                // The name of an absent segment may be invented.
                self.damage.faults.push(match is_absent {
                    true => format!("{} has no segment at offset {}", self.catalog.folder, link.from),
                    false => fault,
                });
                None
            }
        };
        // With the writer of the original, because `chain` tells by the writer whether a segment has diverged.
        let new_name = || ObjectName {
            base_offset: link.from,
            random: RandomId(reactor::random_u64()),
            ..entry.name
        };
        let name = if is_same { entry.name } else { new_name() };
        let rebuilt_entry = Entry {
            name,
            base_offset: link.from,
            size_bytes: output.table.size_bytes,
            max_timestamp: output.table.max_timestamp(),
            // Retention must not keep a gap longer than the segments after it.
            uploaded_at: entry.uploaded_at.min(entry.retention_timestamp()),
            ..entry
        };
        let indexes = Indexes {
            base_offset: link.from,
            end: entry.end,
            size_bytes: output.table.size_bytes,
            chunks: output.table.chunks,
            aborted: Vec::new(),
            leader_epochs: self.epochs.clone(),
            producer_snapshot: match &own {
                Some(own) => own.producer_snapshot.clone(),
                None => producer_snapshot::encode(&self.producers, NO_EXPIRY_MS).into(),
            },
        };
        let rebuilt = Rebuilt {
            name,
            indexes,
            source: entry.name,
            parts: output.parts,
        };
        self.rebuilt.push((self.entries.len(), rebuilt));
        self.entries.push(rebuilt_entry);
        self.previous = own;
        Ok(())
    }

    pub(super) fn finish(mut self) -> Replayed {
        self.resume();
        // The new leader writes these markers after the tiered end.
        let mut offset = self.entries.last().map_or(Offset::ZERO, |last| last.end);
        for (producer, first_offset) in std::mem::take(&mut self.undecided) {
            while self.aborted.contains_key(&offset) {
                offset = offset.next();
            }
            self.aborted.extend(
                self.producers
                    .aborted_by(producer, offset)
                    .map(|aborted| (offset, aborted)),
            );
            self.damage.undecided.push(first_offset);
        }
        for (position, Rebuilt { indexes, .. }) in &mut self.rebuilt {
            let later = self
                .aborted
                .range(indexes.base_offset..)
                .map(|(_, aborted)| *aborted);
            let end = indexes.end;
            indexes.aborted = later.filter(|aborted| aborted.first_offset < end).collect();
            self.entries[*position].indexes_bytes = indexes.encode().len() as u64;
        }
        Replayed {
            entries: self.entries,
            rebuilt: self.rebuilt.into_iter().map(|(_, rebuilt)| rebuilt).collect(),
            epochs: self.epochs,
            damage: self.damage,
        }
    }

    /// Sound indexes have every aborted transaction that overlaps their segment, so all other open ones were committed.
    fn learn_outcomes(&mut self, indexes: &Indexes) {
        let aborted = indexes.aborted.iter();
        self.aborted
            .extend(aborted.map(|aborted| (aborted.last_offset, *aborted)));
        self.undecided.clear();
    }

    /// Continues with the state at the end of the last sound indexes.
    fn resume(&mut self) {
        let Some(previous) = self.previous.take() else {
            return;
        };
        self.learn_outcomes(&previous);
        let producers = producer_snapshot::parse(&previous.producer_snapshot).unwrap_or_default();
        self.producers = ProducerStates::from_entries(previous.end, producers, Timestamp(0), NO_EXPIRY_MS);
        self.epochs = previous.leader_epochs;
    }

    /// Replays the sound batches of a segment. Also returns whether the segment is damaged.
    async fn read_batches(
        &mut self,
        link: &Link,
        stored_bytes: Option<u64>,
        has_indexes: bool,
    ) -> Result<(Output, bool), CatalogError> {
        let entry = &link.entry;
        let mut batches = SoundBatches::new(self.catalog, entry.name, stored_bytes.unwrap_or(0));
        let (mut output, mut is_damaged) = (Output::default(), stored_bytes != Some(entry.size_bytes));
        // The offset and the position after the last sound batch.
        let (mut next, mut next_position) = (entry.base_offset, 0);
        while let Some((position, bytes)) = batches.next().await? {
            let Ok(batch) = Batch::only(&bytes) else { continue };
            let (base, last) = (batch.base_offset(), batch.last_offset());
            // No CRC covers the base offset. The first batch may begin below the segment, if the log start was inside it.
            if (base < next && position > 0) || last < base.max(next) || last >= entry.end {
                continue;
            }
            if position != next_position {
                is_damaged = true;
                self.fill(next.max(link.from)..base, entry, &mut output)?;
            }
            (next, next_position) = (batch.next_offset(), position + bytes.len() as u64);
            if last < link.from {
                continue;
            }
            match self
                .epoch_at(base)
                .filter(|epoch| has_indexes && *epoch != batch.leader_epoch())
            {
                None => output.add(&batch, Part::Copied(position..next_position)),
                Some(epoch) => {
                    let mut corrected = bytes.to_vec();
                    corrected[EPOCH_FIELD].copy_from_slice(&epoch.0.to_be_bytes());
                    output.add(&batch, Part::New(corrected.into()));
                    is_damaged = true;
                }
            }
            self.note(&batch, has_indexes);
        }
        if stored_bytes.is_none() || next_position < entry.size_bytes {
            is_damaged = true;
            self.fill(next.max(link.from)..entry.end, entry, &mut output)?;
        }
        Ok((output, is_damaged))
    }

    fn note(&mut self, batch: &Batch<'_>, has_indexes: bool) {
        let (epoch, start_offset) = (batch.leader_epoch(), batch.base_offset());
        if !has_indexes && self.epochs.last().map_or(LeaderEpoch::NONE, |last| last.epoch) < epoch {
            self.epochs.push(EpochEntry { epoch, start_offset });
        }
        let Some(producer) = batch.producer() else { return };
        let (attributes, last_offset) = (batch.attributes(), batch.last_offset());
        let marker = attributes.is_control().then(|| marker_of(batch));
        let is_open = self
            .producers
            .get(producer.id)
            .and_then(|entry| entry.current_transaction_start)
            .is_some();
        match marker {
            Some(marker) => {
                self.undecided.remove(&producer.id);
                if let Some((ControlRecordType::Abort, _)) = marker
                    && let Some(aborted) = self.producers.aborted_by(producer.id, last_offset)
                {
                    self.aborted.entry(last_offset).or_insert(aborted);
                }
            }
            None if attributes.is_transactional() && !is_open && !has_indexes => {
                self.undecided.insert(producer.id, start_offset);
            }
            None => {}
        }
        self.producers.record(&ProducerBatch {
            producer,
            base_offset: start_offset,
            last_offset,
            max_timestamp: batch.max_timestamp(),
            now: Timestamp::NONE,
            is_transactional: attributes.is_transactional(),
            marker: marker.map(|marker| marker.map(|(_, coordinator_epoch)| coordinator_epoch)),
        });
        self.producers.replicated_to(batch.next_offset());
    }

    /// Replaces lost batches by the markers that they may have had, and by an empty batch that takes consumers to their end.
    ///
    /// Timeline of the loss without the markers: a consumer learns that a transaction is aborted, never sees its end, and skips the
    /// producer's next transaction, too.
    fn fill(&mut self, lost: Range<Offset>, entry: &Entry, output: &mut Output) -> Result<(), CatalogError> {
        if lost.is_empty() {
            return Ok(());
        }
        self.damage.lose(lost.clone());
        let mut markers = self.markers_in(&lost);
        markers.entry(lost.end.saturating_add(-1)).or_default();
        for (offset, marker) in markers {
            let epoch = self.epoch_at(offset).unwrap_or(LeaderEpoch(0));
            let mut builder = BatchBuilder::new(offset).leader_epoch(epoch);
            match marker {
                None => builder = builder.last_offset(offset),
                Some((id, kind)) => {
                    let known = self.producers.get(id);
                    let value = EndTransactionMarker {
                        coordinator_epoch: known.map_or(0, |known| known.coordinator_epoch.max(0)),
                    };
                    let producer_epoch = known.map_or(ProducerEpoch(0), |known| known.epoch);
                    builder = builder
                        .producer(id, producer_epoch, Sequence::NONE)
                        .transactional()
                        .control();
                    builder.append(
                        entry.retention_timestamp(),
                        Some(&kind.key()),
                        Some(&value.value()),
                    );
                }
            }
            let invalid = |why: String| CatalogError::Damaged {
                key: self.catalog.folder.segment(entry.name),
                error: FormatError::Content(why),
            };
            let bytes = builder
                .build()
                .map_err(|error| invalid(error.to_string()))?
                .freeze();
            let batch = Batch::only(&bytes).map_err(|error| invalid(error.to_string()))?;
            output.add(&batch, Part::New(bytes.clone()));
            self.note(&batch, true);
        }
        Ok(())
    }

    /// Known abort markers keep their offsets. The other open transactions end at the first free ones.
    fn markers_in(
        &mut self,
        lost: &Range<Offset>,
    ) -> BTreeMap<Offset, Option<(ProducerId, ControlRecordType)>> {
        let known = self.aborted.range(lost.clone());
        let mut markers: BTreeMap<_, _> = known
            .map(|(offset, aborted)| (*offset, Some((aborted.producer_id, ControlRecordType::Abort))))
            .lean_collect();
        let open = self.producers.iter();
        let open = open.filter_map(|(id, entry)| Some((entry.current_transaction_start?, id)));
        let mut offset = lost.start;
        for (first_offset, id) in open.lean_collect::<BTreeMap<_, _>>() {
            let mut later = self.aborted.range(lost.start..).map(|(_, aborted)| aborted);
            if later.any(|aborted| aborted.producer_id == id && aborted.first_offset < lost.start) {
                continue;
            }
            while markers.contains_key(&offset) {
                offset = offset.next();
            }
            if offset >= lost.end {
                break;
            }
            let kind = match self.undecided.contains_key(&id) {
                true => {
                    self.damage.undecided.push(first_offset);
                    ControlRecordType::Abort
                }
                false => ControlRecordType::Commit,
            };
            markers.insert(offset, Some((id, kind)));
        }
        markers
    }

    fn epoch_at(&self, offset: Offset) -> Option<LeaderEpoch> {
        let begun = self.epochs.iter().rfind(|entry| entry.start_offset <= offset);
        begun.map(|entry| entry.epoch)
    }
}

impl Output {
    fn add(&mut self, batch: &Batch<'_>, part: Part) {
        self.table
            .push(batch.base_offset(), batch.size_bytes(), batch.max_timestamp());
        match (self.parts.last_mut(), part) {
            (Some(Part::Copied(last)), Part::Copied(next)) if last.end == next.start => last.end = next.end,
            (_, part) => self.parts.push(part),
        }
    }
}

/// The kind and the coordinator epoch. `None` if compaction has removed the record.
fn marker_of(batch: &Batch<'_>) -> Option<(ControlRecordType, i32)> {
    let records = batch.records(MAX_DECOMPRESSED_BYTES).ok()?;
    let record = records.iter().next()?.ok()?;
    let kind = ControlRecordType::parse(record.key?).ok()?;
    Some((
        kind,
        EndTransactionMarker::parse(record.value?).ok()?.coordinator_epoch,
    ))
}
