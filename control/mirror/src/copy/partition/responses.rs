//! The decisions about the source's responses. Their table is at the top of the parent module.

use std::time::Duration;

use config::MirrorStop;
use reactor::Instant;
use types::{ErrorCode, LeaderEpoch, Offset};

use super::{PartitionCopy, State};
use crate::copy::message::{Action, MirrorLog, NeedsLog, Response};
use crate::copy::problems;
use crate::copy::run::{BatchRun, UnusableBatch};
use crate::planted::{self, Bug};

/// How long the source must lack the mirror's history before the partition stops for good. The broker asks another broker of the source
/// for the leader after 10 s.
const SHORT_FOR: Duration = Duration::from_secs(15);

/// Why the partition pauses if the source has less than the mirror, but no other records.
const IS_BEHIND: &str = "does not have the mirror's last records at present";

impl PartitionCopy {
    /// The response to the last [`PartitionCopy::ask`]. `log`: `None` while the log is closed. It need not be opened for idle partitions.
    pub fn handle_response(
        &mut self,
        now: Instant,
        response: Response,
        records: &[u8],
        log: Option<&dyn MirrorLog>,
    ) -> Result<(), NeedsLog> {
        match (self.state, response) {
            (State::Unrouted | State::Stopped(_), _) => {}
            (State::Fetching, Response::Refused(ErrorCode::OffsetOutOfRange)) => {
                self.leave(State::AskingOffsets)
            }
            (_, Response::Refused(code)) => self.refuse(now, code),
            (
                State::Fetching,
                Response::Fetched {
                    high_watermark,
                    log_start,
                },
            ) if high_watermark.is_some() => match records.is_empty() {
                true => self.handle_empty(now, high_watermark, log_start),
                false => {
                    self.handle_records(now, high_watermark, log_start, records, log.ok_or(NeedsLog)?)?
                }
            },
            (State::Fetching, Response::Diverging) if self.last_epoch().is_some() => self.begin_search(),
            (State::AskingOffsets, Response::Offsets { start, end }) if start.is_some() && start <= end => {
                self.handle_offsets(now, start, end, log.ok_or(NeedsLog)?);
            }
            (State::Fetching | State::Searching { .. }, Response::EpochEnd { epoch, end }) => {
                self.handle_epoch_end(now, epoch, end, log)?;
            }
            _ => self.handle_failure(now, problems::unexpected("has sent an invalid response")),
        }
        Ok(())
    }

    fn handle_empty(&mut self, now: Instant, high_watermark: Offset, log_start: Offset) {
        // The source has deleted all its records. The mirror must reach its end, or a promotion would use offsets twice.
        if self.first_offset > self.log.end && high_watermark == self.first_offset {
            return self.actions.push_back(Action::StartEmptyAt(self.first_offset));
        }
        if !self.cannot_append() || high_watermark <= self.log.end {
            self.failure = None;
        }
        self.is_verified = high_watermark >= self.log.end;
        self.confirm(now, high_watermark, log_start);
    }

    fn handle_records(
        &mut self,
        now: Instant,
        high_watermark: Offset,
        log_start: Offset,
        records: &[u8],
        log: &dyn MirrorLog,
    ) -> Result<(), NeedsLog> {
        let delete_retention = log.delete_retention();
        if delete_retention.is_some() && self.needs_last_timestamp() {
            return Err(NeedsLog);
        }
        let (from, end, own_epoch) = (self.fetch_offset(), self.log.end, self.leadership.leader_epoch);
        let found = BatchRun::find(records, from, own_epoch).and_then(|run| {
            match run.base_offset < end && log.has_had_records() && planted::is(Bug::SourceDivergenceIgnored)
            {
                true => BatchRun::find(records, run.first_end, own_epoch),
                false => Ok(run),
            }
        });
        match found {
            Err(unusable) => {
                self.freshness.handle_source_end(high_watermark);
                self.handle_unusable_batch(now, unusable);
            }
            Ok(run) if !log.has_had_records() && run.base_offset.min(from) != end => {
                self.actions
                    .push_back(Action::StartEmptyAt(run.base_offset.min(from)));
            }
            Ok(run) if run.base_offset < end => self.diverge(now, self.if_empty(run.base_offset), log),
            // Kafka answers OFFSET_OUT_OF_RANGE here. Other brokers may skip to their first record.
            Ok(run) if run.base_offset > from && log_start > from && log.has_had_records() => {
                self.halt(MirrorStop::Gap {
                    end,
                    source_start: log_start,
                });
            }
            Ok(run) => {
                self.is_verified = true;
                self.confirm(now, high_watermark, log_start);
                let before = run.timestamp_before_holes;
                let may_be_stale =
                    |retention| run.has_holes && self.freshness.may_be_stale(now, retention, before);
                if delete_retention.is_some_and(may_be_stale) {
                    let source_end = Some(high_watermark);
                    self.halt(MirrorStop::Stale { end, source_end });
                } else {
                    self.actions.push_back(Action::Append(run.bytes.clone()));
                    self.appending = Some(run);
                }
            }
        }
        Ok(())
    }

    fn handle_unusable_batch(&mut self, now: Instant, unusable: UnusableBatch) {
        let offset = self.fetch_offset();
        let problem = match unusable {
            UnusableBatch::NoBatch => {
                problems::unexpected(&format!("sends no whole batch for offset {offset}"))
            }
            UnusableBatch::OldFormat => problems::old_format(offset),
            UnusableBatch::Malformed(why) => problems::corrupt(offset, &why),
            UnusableBatch::EpochAhead(epoch) => {
                self.keep_ahead_of(epoch);
                problems::local(&format!(
                    "waits for a leader epoch above the source's epoch {epoch}"
                ))
            }
        };
        self.handle_failure(now, problem);
    }

    fn confirm(&mut self, now: Instant, high_watermark: Offset, log_start: Offset) {
        (self.is_checked, self.short_since, self.source_start) = (true, None, log_start);
        self.freshness
            .handle_fetched(now, high_watermark, self.log.start..self.log.end);
        self.follow_start();
    }

    fn handle_offsets(&mut self, now: Instant, start: Offset, source_end: Offset, log: &dyn MirrorLog) {
        self.freshness.handle_source_end(source_end);
        let end = self.log.end;
        if start > end && log.has_had_records() {
            self.halt(MirrorStop::Gap {
                end,
                source_start: start,
            });
        } else if start > self.fetch_offset() {
            (self.state, self.first_offset) = (State::Fetching, start);
        } else if self.last_epoch().is_some() {
            self.begin_search();
        } else if source_end < end {
            self.handle_short(now, self.if_empty(source_end), log);
        } else {
            self.refuse(now, ErrorCode::OffsetOutOfRange);
        }
    }

    fn begin_search(&mut self) {
        self.leave(State::Searching {
            epoch: self.last_epoch(),
            end: self.log.end,
        });
    }

    /// `epoch` is the source's greatest one at or below the asked one, and ends at `source_end` there.
    fn handle_epoch_end(
        &mut self,
        now: Instant,
        epoch: LeaderEpoch,
        source_end: Offset,
        log: Option<&dyn MirrorLog>,
    ) -> Result<(), NeedsLog> {
        let (asked, end) = match self.state {
            State::Searching { epoch, end } => (epoch, end),
            _ => (self.last_epoch(), self.log.end),
        };
        let common_end = source_end.min(end);
        if epoch == asked && common_end == self.log.end {
            match self.state {
                State::Fetching => self.is_checked = true,
                _ => self.handle_failure(now, problems::unexpected(IS_BEHIND)),
            }
            return Ok(());
        }
        let log = log.ok_or(NeedsLog)?;
        if !epoch.is_some() || !source_end.is_some() || epoch > asked {
            self.handle_short(now, None, log);
        } else if epoch == asked {
            // A leader that has lost records of its own epoch may have written others in their place since.
            self.diverge(now, (epoch != self.source_epoch).then_some(common_end), log);
        } else {
            let (own, own_end) = log.end_of_epoch(epoch).unwrap_or((epoch, self.log.start));
            let end = common_end.min(own_end);
            match own < epoch {
                true => self.leave(State::Searching { epoch: own, end }),
                false => self.diverge(now, Some(end), log),
            }
        }
        Ok(())
    }

    /// The source lacks the mirror's history, and cannot say from where on.
    fn handle_short(&mut self, now: Instant, common_end: Option<Offset>, log: &dyn MirrorLog) {
        let since = self.short_since.unwrap_or(now);
        match now.saturating_since(since) >= SHORT_FOR {
            true => self.diverge(now, common_end, log),
            false => self.handle_failure(now, problems::unexpected(IS_BEHIND)),
        }
        self.short_since = Some(since);
    }

    /// A log without records equals the source's below any offset.
    fn if_empty(&self, common_end: Offset) -> Option<Offset> {
        (self.log.start == self.log.end).then_some(common_end)
    }

    fn diverge(&mut self, now: Instant, common_end: Option<Offset>, log: &dyn MirrorLog) {
        if planted::is(Bug::SourceDivergenceIgnored) {
            return self.handle_failure(now, problems::unexpected(IS_BEHIND));
        }
        self.halt(MirrorStop::Diverged {
            end: self.log.end,
            common_end: common_end.filter(|common_end| Some(*common_end) >= log.tiered_end()),
        });
    }

    fn halt(&mut self, stop: MirrorStop) {
        self.leave(State::Stopped(stop));
        self.actions.push_back(Action::Stop(stop));
    }
}
