//! Direct writes to the end of the active segment: from the batches in memory to the disk, around the page cache.
//!
//! Cost of a byte: one copy into an aligned buffer and one transfer to the disk. The page cache would cost a copy into
//! pages that the kernel must find first. That copy took half of the broker's processor time with large batches. If the
//! shard's [`RecordCache`] keeps the batches, the buffer is its memory, and consumers get them from there.
//!
//! A direct write consists of whole blocks. So it repeats the file's last block together with the new batches, and pads
//! its own last block with zeros:
//!
//! ```text
//! file before   | batches ......... | ..... 0000 |
//! write                             | ..... new batches ...... 0000 |
//!                                   ^ start      ^ position
//! ```
//!
//! The bytes before `position` may have been acknowledged. The write repeats them unchanged, so they survive a torn
//! write. A sync of the file follows before any of the new batches is acknowledged.
//!
//! During a direct write, nobody else writes to the file (`TailCache::is_being_written`). Timeline
//! of the loss that this prevents: another batch is written to the last block, synced and acknowledged. Then the direct
//! write arrives and replaces it by zeros.

use std::collections::VecDeque;
use std::hash::Hasher;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use reactor::{AlignedBuf, BLOCK_BYTES, DirectFile, File};
use twox_hash::XxHash3_64;

use crate::cache::{CachedPiece, RecordCache, Unwritten, Written};
use crate::planted::{self, Bug};
use crate::segment::reuse::end_mark_bytes;
use crate::thresholds::{self, Guarded};

/// Size of one request to the disk. Several are in flight.
pub(super) const PIECE_BYTES: u64 = 1 << 20;
const PIECE_BYTES_SIMULATED: u64 = BLOCK_BYTES as u64;
/// A batch of up to this many pieces is written with one request. Kafka's default limit for a batch is just above 1 MiB.
const UNSPLIT_PIECES_MAX: usize = 2;

pub(crate) struct SegmentWrite {
    file: DirectFile,
    /// End of the batches in the file.
    position: u64,
    /// The bytes between the start of the block and `position`, if they are known.
    last_block: Option<Bytes>,
    batches: VecDeque<Bytes>,
    /// End of the batches after the write.
    end: u64,
    cached: Vec<CachedPiece>,
    /// Hashes the batches, if a receipt needs it.
    hasher: Option<Box<XxHash3_64>>,
    keeps_length: bool,
    /// Zeros that must follow the last batch.
    end_mark_bytes: usize,
    syncs_pieces: bool,
    takes_turns: bool,
    /// `None` until the write has succeeded.
    timed: Option<TimedWrite>,
}

impl SegmentWrite {
    pub(crate) fn new(file: DirectFile, unwritten: Unwritten) -> SegmentWrite {
        let bytes: u64 = unwritten.batches.iter().map(|batch| batch.len() as u64).sum();
        SegmentWrite {
            file,
            position: unwritten.position,
            last_block: unwritten.last_block,
            batches: unwritten.batches,
            end: unwritten.position + bytes,
            cached: Vec::new(),
            hasher: None,
            keeps_length: false,
            end_mark_bytes: 0,
            syncs_pieces: false,
            takes_turns: false,
            timed: None,
        }
    }

    /// For a reused segment, whose file is longer than its batches. Zeros separate these from the old bytes.
    pub(crate) fn keep_length(&mut self) {
        self.keeps_length = true;
        self.end_mark_bytes = end_mark_bytes();
    }

    /// Makes the write durable by itself. Only for blocks that were written before, see [`SegmentWrite::run`].
    pub(crate) fn sync_each_piece(&mut self) {
        self.syncs_pieces = true;
    }

    /// For a backlog: the write goes to the disk in small pieces, behind those of producers.
    pub(crate) fn take_turns(&mut self) {
        self.takes_turns = true;
        self.file.use_for_backlog();
    }

    pub(crate) fn hash_with(&mut self, seed: u64) {
        self.hasher = Some(Box::new(XxHash3_64::with_seed(seed)));
    }

    pub(crate) fn hash(&self) -> Option<u64> {
        self.hasher.as_ref().map(|hasher| hasher.finish())
    }

    /// End of the batches after the write.
    pub(crate) fn end(&self) -> u64 {
        self.end
    }

    /// Maximum length of the file from the start of the write on.
    pub(crate) fn file_bytes(&self) -> u64 {
        (self.end + self.end_mark_bytes as u64).next_multiple_of(BLOCK_BYTES as u64)
    }

    /// The copies of the batches that the write has made in the cache's memory.
    pub(crate) fn take_cached(&mut self) -> Vec<CachedPiece> {
        std::mem::take(&mut self.cached)
    }

    /// `None` also if it has waited for turns, because its time then says nothing about the disk.
    pub(crate) fn timed(&self) -> Option<TimedWrite> {
        self.timed.filter(|_| !self.takes_turns)
    }

    /// `None` if the write failed. The file then has its old batches, and anything after them.
    pub(crate) fn written(self) -> Option<Written> {
        let last_block = self.last_block.filter(|_| self.timed.is_some())?;
        Some(Written {
            end: self.end,
            last_block,
        })
    }

    /// Resolves when no request to the disk is in flight. Does not sync the file. `segment` is the same file.
    /// `cache` will keep the batches.
    ///
    /// `RWF_DSYNC` would spare the later sync, but most writes extend the file. Before Linux 6.7, ext4 then syncs the
    /// old length, and a power cut takes the batches.
    pub(crate) async fn run(&mut self, segment: &File, mut cache: Option<&RecordCache>) -> io::Result<()> {
        let mut last_block = self.read_last_block(segment).await?;
        let has_pieces = (self.next_piece_bytes() as u64) < self.end - self.position;
        if has_pieces && !self.keeps_length && reactor::has_free_helper() {
            // File systems run writes that extend a file one after the other. Within its length, they are 11 % faster.
            let (segment, file_bytes) = (segment.clone(), self.file_bytes());
            reactor::background(move || segment.set_len(file_bytes)).await?;
        }
        let (mut position, began) = (self.position, reactor::now());
        let mut writes = Vec::new();
        while position < self.end {
            if !writes.is_empty() {
                thresholds::reached(Guarded::SplitDirectWrite);
                reactor::yield_turn().await; // the disk starts while the next piece is copied
            }
            let new = last_block.len()..last_block.len() + self.next_piece_bytes();
            if self.batches.front().is_some_and(|first| first.len() > new.len()) {
                cache = None; // readers get this batch and the next ones from the buffers that received them
            }
            let end = position + new.len() as u64;
            let zeros = if end == self.end { self.end_mark_bytes } else { 0 };
            let cached = cache.and_then(|cache| cache.buffer(new.end + zeros));
            let is_cached = cached.is_some();
            let mut buf = cached.unwrap_or_else(|| AlignedBuf::with_capacity(new.end + zeros));
            buf.extend_from_slice(&last_block);
            self.fill(&mut buf, new.end);
            if let Some(hasher) = &mut self.hasher {
                hasher.write(&buf[new.clone()]);
            }
            last_block = Bytes::copy_from_slice(&buf[new.end - new.end % BLOCK_BYTES..]);
            buf.extend_with_zeros(zeros);
            // The next piece writes the block that both share. Zeros from this one could reach the disk after it.
            if end == self.end || planted::is(Bug::SharedBlockWrittenTwice) {
                buf.pad_to_block();
            }
            let (file, is_synced) = (self.file.clone(), self.syncs_pieces);
            let write = async move {
                let start = position - new.start as u64;
                let (buf, result) = match is_synced {
                    true => file.write_whole_blocks_synced(buf, start).await,
                    false => file.write_whole_blocks(buf, start).await,
                };
                let new = match planted::is(Bug::RepeatedBlockServed) {
                    true => 0..new.len(),
                    false => new,
                };
                let cached = is_cached.then(|| buf.into_bytes().slice(new));
                result.map(|()| cached.map(|bytes| CachedPiece { position, bytes }))
            };
            if has_pieces {
                writes.push(reactor::spawn(write));
            } else {
                self.cached.extend(write.await?);
            }
            position = end;
        }
        self.last_block = Some(last_block);
        // After an error, wait for the other requests too: until they end, the disk may change the file.
        let mut result = Ok(());
        for write in writes {
            let lost = |lost| {
                Err(io::Error::other(format!(
                    "a write to the segment has ended early: {lost}"
                )))
            };
            let written = write.outcome().await.unwrap_or_else(lost);
            result = result.and(written.map(|cached| self.cached.extend(cached)));
        }
        self.timed = result.is_ok().then(|| TimedWrite {
            bytes: self.end - self.position,
            took: reactor::now().saturating_since(began),
        });
        result
    }

    /// The bytes of the file that the write repeats. Reads them only if the write before was not a direct one.
    async fn read_last_block(&mut self, segment: &File) -> io::Result<Bytes> {
        let in_block = self.position % BLOCK_BYTES as u64;
        let last_block = match self.last_block.take() {
            Some(bytes) => bytes,
            None => segment.read(self.position - in_block, in_block as usize).await?,
        };
        if last_block.len() as u64 != in_block {
            return Err(io::ErrorKind::UnexpectedEof.into()); // the file has become shorter
        }
        Ok(match planted::is(Bug::LastBlockNotRepeated) {
            true => Bytes::from(vec![0; last_block.len()]),
            false => last_block,
        })
    }

    /// A piece has whole batches, because readers get each batch as one slice of memory. Only a huge batch is split.
    fn next_piece_bytes(&self) -> usize {
        let piece_bytes = match self.takes_turns {
            true => reactor::disk::PIECE_BYTES,
            false => PIECE_BYTES,
        };
        let piece_bytes = thresholds::pick(piece_bytes, PIECE_BYTES_SIMULATED) as usize;
        let mut sizes = self.batches.iter().map(Bytes::len);
        let mut bytes = sizes.next().unwrap_or(0);
        if bytes > UNSPLIT_PIECES_MAX * piece_bytes {
            return piece_bytes;
        }
        while let Some(size) = sizes.next().filter(|size| bytes + size <= piece_bytes) {
            bytes += size;
        }
        bytes
    }

    /// Copies from the batches until `buf` has `bytes`. A direct write needs memory that is aligned like the file, and the
    /// position of a batch is unknown while it is received.
    fn fill(&mut self, buf: &mut AlignedBuf, bytes: usize) {
        while let Some(first) = self.batches.front_mut()
            && buf.len() < bytes
        {
            let count = first.len().min(bytes - buf.len());
            buf.extend_from_slice(&first.split_to(count));
            if first.is_empty() {
                self.batches.pop_front();
            }
        }
    }
}

/// A direct write that has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimedWrite {
    pub(crate) bytes: u64,
    pub(crate) took: Duration,
}
