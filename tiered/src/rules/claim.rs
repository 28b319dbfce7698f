//! The rule by which a leader takes over a manifest.

use engine::log::Log;
use thiserror::Error;
use types::{LeaderEpoch, Offset, Timestamp};

use super::policy::after;
use crate::format::{Manifest, RandomId, Writer};
use crate::planted::{self, Bug};

/// A leader that wants to write, and the facts of its log that the manifest must agree with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    pub writer: Writer,
    /// `Log::start_offset`.
    pub log_start: Offset,
    /// `Log::local_start_offset`. The records between the two are only in the bucket.
    pub local_start: Offset,
    /// `Log::end_offset`.
    pub log_end: Offset,
    /// The tiered end that the log has on its disk.
    pub confirmed_end: Option<Offset>,
    /// The log may lack committed records, after an unclean election or the loss of the only replica.
    pub is_unclean: bool,
}

/// Reason why a leader must not write.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Refusal {
    #[error("a later leader has taken over ({found}); this one has {own}")]
    Fenced { own: Writer, found: Writer },
    #[error(
        "the manifest is missing, but should have the offsets {from} to {below}: check ringlog.remote.url, and restore the manifest; \
         if the records are gone for good, delete the records before {below}"
    )]
    Missing { from: Offset, below: Offset },
    #[error(
        "the manifest ends at offset {found}, but the records below {expected} were uploaded: restore its newest version; \
         if the records are gone for good, delete the records before {expected}"
    )]
    Outdated { expected: Offset, found: Offset },
    #[error("the uploaded records below offset {end} are not those of this replica's log")]
    Diverged { end: Offset },
    #[error(
        "the copy in the bucket has records below offset {end} that this replica's log lacks: to get it back, stop the brokers, remove the \
         partition's directories and set unclean.leader.election.enable=true; to give it up, set ringlog.remote.backup=false until it is deleted"
    )]
    BehindCopy { end: Offset },
}

impl Claim {
    pub fn of(writer: Writer, log: &Log, is_unclean: bool) -> Claim {
        Claim {
            writer,
            log_start: log.start_offset(),
            local_start: log.local_start_offset(),
            log_end: log.end_offset(),
            confirmed_end: log.remote_part().map(|part| part.end),
            is_unclean,
        }
    }

    /// The manifest that replaces the one that was `found`.
    ///
    /// A leader before this one may have left objects that it never committed. A sweep removes them after `delete_delay_ms`, when its
    /// last requests have ended.
    pub fn take(
        &self,
        now: Timestamp,
        write_id: RandomId,
        found: Option<Manifest>,
        delete_delay_ms: u64,
    ) -> Result<Manifest, Refusal> {
        self.check(found.as_ref())?;
        let Some(mut found) = found else {
            return Ok(Manifest {
                first_writer: Some(self.writer),
                ..Manifest::empty(self.writer, write_id, self.log_start)
            });
        };
        found.first_writer = found.first_writer.max(self.first_writer(&found));
        if planted::is(Bug::LastSegmentDropped)
            && let Some(last) = found.entries.pop_if(|last| last.base_offset >= self.local_start)
        {
            found.end = last.base_offset;
        }
        let sweep_at = (!planted::is(Bug::NoSweepAfterTakeOver)).then_some(after(now, delete_delay_ms));
        Ok(Manifest {
            writer: self.writer,
            write_id,
            sweep_at: found.sweep_at.or(sweep_at),
            ..found
        })
    }

    /// The first writer whose unlisted segments are surely duplicates. `None`: this log has all records that `found` lacks.
    ///
    /// An outdated manifest that was put back looks like the newest one, and the later segments look like failed uploads.
    fn first_writer(&self, found: &Manifest) -> Option<Writer> {
        let has_gap = found.end.max(self.log_start) < self.local_start;
        if has_gap || self.confirmed_end > Some(found.end) {
            // Replicas have deleted records that the manifest lacks, or may have. This leader may have uploaded them itself.
            let leader_epoch = LeaderEpoch(self.writer.leader_epoch.0.saturating_add(1));
            return Some(Writer {
                leader_epoch,
                ..self.writer
            });
        }
        let is_empty = found.end == Offset::ZERO && self.log_end == Offset::ZERO;
        (self.is_unclean || is_empty).then_some(self.writer)
    }

    /// A missing or short manifest is no reason to begin again. Timeline otherwise: the URL names a wrong bucket, the leader begins a
    /// new list at its local log start, and the older records are out of range for ever.
    ///
    /// Only a confirmed end shows that an existing manifest lacks records. Above it, the disk has lost records to the retention of the whole
    /// log or to DeleteRecords, and a crash has undone the rise of the log start. Such a log has a confirmed end, if only 0. Without one
    /// and without a manifest, `ringlog-remote` may be lost and the URL wrong, so the operator must decide.
    pub(super) fn check(&self, found: Option<&Manifest>) -> Result<(), Refusal> {
        let uploaded_end = self.confirmed_end.unwrap_or(Offset::NONE);
        let needs_bucket = self.log_start < self.local_start && self.local_start <= uploaded_end;
        let expected_end = self.confirmed_end.unwrap_or(self.local_start);
        match found {
            Some(found) if found.writer > self.writer && !planted::is(Bug::LaterWriterIgnored) => {
                Err(Refusal::Fenced {
                    own: self.writer,
                    found: found.writer,
                })
            }
            Some(found) if needs_bucket && found.end < self.local_start => Err(Refusal::Outdated {
                expected: self.local_start,
                found: found.end,
            }),
            None if self.log_start < expected_end => Err(Refusal::Missing {
                from: self.log_start,
                below: expected_end,
            }),
            Some(_) | None => Ok(()),
        }
    }
}
