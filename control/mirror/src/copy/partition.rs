//! The peer of one mirror partition.
//!
//! | response of the source | action | why nothing is lost |
//! |---|---|---|
//! | batches from the log end on | append | the source has checked the epoch of the mirror's last batch |
//! | batches after a hole | append, or stop as `Stale` | compaction leaves holes; see [`super::freshness`] |
//! | a part of a batch at the end | drop it | the next fetch begins there |
//! | a batch that begins below the log end | stop as `Diverged` | the same offsets are in other batches, so they are other records |
//! | the first batch that the mirror gets | start the log at its base offset | the log has never had a record |
//! | an old format, a wrong CRC | pause | nothing is skipped |
//! | an epoch near the mirror's own | raise the epochs | the promotion's epoch stays above all that consumers know |
//! | a high watermark below the log end | wait | a new leader, or a source that is a lagging mirror, will reach it |
//! | a log start | adopt it, up to the log end | it comes from the mark's topic, which has the mirror's records |
//! | `DivergingEpoch` | ask OffsetForLeaderEpoch | only a leader answers that; a follower may just be behind |
//! | OFFSET_OUT_OF_RANGE | ask ListOffsets | Kafka's response does not say at which end |
//! | a log start above the log end | stop as `Gap` | starting over would erase older records, and hide the gap |
//! | the same, before the first record | fetch from there | the mirror has nothing to lose |
//! | the last epoch ends below the log end | stop as `Diverged` | the mirror may have the only copy of these records |
//! | an epoch that the mirror lacks | ask for the mirror's epoch before it | the search truncates nothing |
//! | the last epoch is unknown | pause, later stop as `Diverged` | an isolated former leader answers so, too |
//! | another topic id, any other error | pause | the log is unchanged |
//!
//! The caller polls all actions after each call of a `handle_` method, and executes them in order.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use config::{MirrorStop, is_losing_lead, lead_over};
use reactor::Instant;
use types::{Backoff, ErrorCode, LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;

use super::freshness::Freshness;
use super::message::{Action, Leadership, LogFacts, Position, SourceRequest, Truncation};
use super::pace::Window;
use super::problems;
use super::run::BatchRun;
use crate::planted::{self, Bug};
use crate::{Lag, Problem, ProblemKind};

mod responses;

/// One leadership of a mirror partition. It begins without a route, and needs [`PartitionCopy::handle_log`] before it gets one.
#[derive(Debug)]
pub struct PartitionCopy {
    leadership: Leadership,
    state: State,
    log: LogFacts,
    source_topic_id: Uuid,
    source_epoch: LeaderEpoch,
    /// The source's log start, if it lies above the end of a log that has never had a record.
    first_offset: Offset,
    /// The source's present leader has found no divergence.
    is_checked: bool,
    is_verified: bool,
    source_start: Offset,
    /// Since when all responses have shown that the source lacks the mirror's history.
    short_since: Option<Instant>,
    /// The batches of the last [`Action::Append`].
    appending: Option<BatchRun>,
    freshness: Freshness,
    window: Window,
    failure: Option<Failure>,
    actions: VecDeque<Action>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// The source's leader is unknown.
    Unrouted,
    Fetching,
    AskingOffsets,
    /// The logs have nothing in common from `end` on. `epoch` is the mirror's last one that the source may have.
    Searching {
        epoch: LeaderEpoch,
        end: Offset,
    },
    Stopped(MirrorStop),
}

/// Failures in a row, and the last one's problem.
#[derive(Debug)]
struct Failure {
    problem: Arc<Problem>,
    since: Instant,
    count: u32,
}

/// The first version of Fetch that has `LastFetchedEpoch` (KIP-595).
const LAST_EPOCH_SINCE: i16 = 12;
/// Pause after a failure.
const BACKOFF: Backoff = Backoff::from_millis(50, 3_200);
/// Elections and restarts on the source cause failures for some seconds, which are no problem yet. A guess.
const TOLERATED_FOR: Duration = Duration::from_secs(3);

/// Recognises a repartition topic by the name that Kafka Streams gives it. The topics of joins on foreign
/// keys have no common suffix.
fn is_repartition_topic(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_of_join = ["-subscription-registration-", "-subscription-response-"]
        .iter()
        .any(|part| name.contains(part));
    name.ends_with("-repartition") || (is_of_join && name.ends_with("-topic"))
}

impl PartitionCopy {
    /// `earlier`: this broker has led the partition until now, so its knowledge of the lag stays.
    pub fn new(
        now: Instant,
        wall_ms: i64,
        leadership: Leadership,
        earlier: Option<&PartitionCopy>,
    ) -> PartitionCopy {
        let mut freshness = earlier.map_or_else(
            || Freshness::new(now, wall_ms),
            |earlier| earlier.freshness.clone(),
        );
        freshness.handle_interruption();
        let empty = LogFacts {
            start: Offset::ZERO,
            end: Offset::ZERO,
            last_epoch: LeaderEpoch::NONE,
        };
        PartitionCopy {
            leadership,
            state: State::Unrouted,
            log: earlier.map_or(empty, |earlier| earlier.log),
            source_topic_id: earlier.map_or(leadership.source_topic_id, |earlier| earlier.source_topic_id),
            source_epoch: LeaderEpoch::NONE,
            first_offset: Offset::ZERO,
            is_checked: false,
            is_verified: false,
            source_start: Offset::NONE,
            short_since: None,
            appending: None,
            freshness,
            window: Window::new(now),
            failure: None,
            actions: VecDeque::new(),
        }
    }

    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// The next request on a connection that has this version of Fetch.
    pub fn ask(&self, fetch_version: i16) -> Option<SourceRequest> {
        let (last_epoch, has_last_epoch) = (self.last_epoch(), fetch_version >= LAST_EPOCH_SINCE);
        match self.state {
            State::Unrouted | State::Stopped(_) => None,
            State::AskingOffsets => Some(SourceRequest::Offsets),
            State::Searching { epoch, .. } => Some(SourceRequest::EpochEnd(epoch)),
            State::Fetching if last_epoch.is_some() && !has_last_epoch && !self.is_checked => {
                Some(SourceRequest::EpochEnd(last_epoch))
            }
            State::Fetching => Some(SourceRequest::Fetch(Position {
                offset: self.fetch_offset(),
                last_epoch: if has_last_epoch {
                    last_epoch
                } else {
                    LeaderEpoch::NONE
                },
                is_probe: self.cannot_append(),
            })),
        }
    }

    /// The log as it was found, or after it has started anew.
    pub fn handle_log(&mut self, log: LogFacts) {
        self.log = log;
        if log.start == log.end {
            self.handle_last_timestamp(Timestamp::NONE);
        }
    }

    /// The timestamp of the log's last batch, see [`PartitionCopy::needs_last_timestamp`].
    pub fn handle_last_timestamp(&mut self, timestamp: Timestamp) {
        self.freshness.handle_last_timestamp(timestamp, &self.leadership);
    }

    /// The source has named the topic's id and the partition's leader. The id may be nil, and the epoch `NONE`.
    pub fn handle_route(&mut self, now: Instant, topic_id: Uuid, epoch: LeaderEpoch) {
        if self.stop().is_some() {
            return;
        }
        if self.is_other_topic(topic_id) && !planted::is(Bug::ReplacedSourceFollowed) {
            return self.handle_failure(now, problems::replaced());
        }
        (self.source_topic_id, self.source_epoch) = (topic_id, epoch);
        (self.state, self.first_offset) = (State::Fetching, Offset::ZERO);
        (self.is_checked, self.is_verified) = (false, false);
        self.keep_ahead_of(epoch);
    }

    /// The batches of [`Action::Append`] are in the log, all or the first ones.
    pub fn handle_appended(&mut self, now: Instant, log: LogFacts, high_watermark: Offset) {
        let Some(run) = self.appending.take().filter(|_| log.end > self.log.end) else {
            return;
        };
        if high_watermark >= self.log.end {
            self.window = Window::new(now);
        }
        self.log = log;
        // The log gives such a batch an epoch, which the source does not know.
        if !run.last_epoch.is_some() {
            self.log.last_epoch = LeaderEpoch::NONE;
        }
        self.failure = None;
        self.freshness
            .handle_appended(log.end, run.last_timestamp, &self.leadership);
        self.follow_start();
        if self.window.fill(now, run.bytes.len()) {
            self.actions.push_back(Action::AwaitReplicas(log.end));
        }
    }

    /// A response of the partition's fetch session at this time has left the partition out.
    pub fn handle_silence(&mut self, at: Instant) {
        self.freshness.handle_silence(at);
    }

    /// A request or an action has failed.
    pub fn handle_failure(&mut self, now: Instant, problem: impl Into<Arc<Problem>>) {
        if self.stop().is_some() {
            return;
        }
        self.leave(State::Unrouted);
        self.short_since = None;
        let (since, count) = self
            .failure
            .take()
            .map_or((now, 0), |last| (last.since, last.count));
        self.failure = Some(Failure {
            problem: problem.into(),
            since,
            count: count.saturating_add(1),
        });
        // Partitions that fail alike end their pauses at the same time, and share one request.
        let pause_ns = BACKOFF.delay_at(count).as_nanos() as u64;
        let until = Instant::from_nanos((now.as_nanos() / pause_ns + 1).saturating_mul(pause_ns));
        self.actions.push_back(Action::PauseUntil(until));
    }

    /// The metadata has a stop for the partition.
    pub fn handle_recorded_stop(&mut self, stop: MirrorStop) {
        self.leave(State::Stopped(stop));
    }

    /// The change that ends the stop. `is_permitted`: by the operator, or by the link's settings.
    pub fn truncation(&self, is_permitted: bool) -> Option<Truncation> {
        match self.stop()? {
            _ if self.is_other_topic(self.source_topic_id) && planted::is(Bug::ReplacedSourceFollowed) => {
                Some(Truncation::StartOverAt(Offset::ZERO))
            }
            MirrorStop::Gap { source_start, .. } if is_permitted || planted::is(Bug::GapErasesMirror) => {
                Some(Truncation::StartOverAt(source_start))
            }
            MirrorStop::Diverged { common_end, .. } if is_permitted => common_end.map(Truncation::To),
            MirrorStop::Stale { end, source_end } if is_permitted => Some(Truncation::CopyAnew {
                old_end: source_end.unwrap_or(end).max(end),
            }),
            MirrorStop::Gap { .. } | MirrorStop::Diverged { .. } | MirrorStop::Stale { .. } => None,
        }
    }

    /// Whether the stop ends without an operator, because its truncation removes nothing of value: Kafka Streams has purged records that
    /// it had processed, or a first copy was too slow and has not been repeated yet.
    pub fn ends_stop_itself(&self, topic: &str) -> bool {
        match self.stop() {
            Some(MirrorStop::Gap { .. }) => is_repartition_topic(topic),
            Some(MirrorStop::Stale { .. }) => self.freshness.is_first_attempt(),
            Some(MirrorStop::Diverged { .. }) | None => false,
        }
    }

    pub fn stop(&self) -> Option<MirrorStop> {
        match self.state {
            State::Stopped(stop) => Some(stop),
            _ => None,
        }
    }

    /// The problem of the failures in a row, unless an election may explain them.
    pub fn problem(&self, now: Instant) -> Option<&Arc<Problem>> {
        use ProblemKind::{NoLeader, Other, SourceDeleted, Unreachable};
        let failure = self.failure.as_ref()?;
        let may_pass = matches!(
            failure.problem.kind,
            NoLeader | Other | SourceDeleted | Unreachable
        );
        (!may_pass || now.saturating_since(failure.since) >= TOLERATED_FOR).then_some(&failure.problem)
    }

    pub fn end(&self) -> Offset {
        self.log.end
    }

    /// The topic id and the leader epoch of the last route.
    pub fn source(&self) -> (Uuid, LeaderEpoch) {
        (self.source_topic_id, self.source_epoch)
    }

    pub fn source_end(&self) -> Option<Offset> {
        self.freshness.source_end()
    }

    /// Whether the source's present leader has confirmed that it has all records of the log.
    pub fn is_verified(&self) -> bool {
        self.is_verified
    }

    /// The time since the mirror last had everything that the source had.
    pub fn lag(&self, now: Instant) -> Duration {
        self.freshness.lag(now)
    }

    /// The lag in records and seconds. It is partial during a pause, a failure, a stop or a silence of the source.
    pub fn full_lag(&self, now: Instant) -> Lag {
        let missing = self
            .source_end()
            .map_or(0, |end| end.0.saturating_sub(self.log.end.0));
        Lag {
            records: missing.max(0).unsigned_abs(),
            seconds: self.lag(now).as_secs_f64(),
            is_partial: !self.freshness.is_source_end_current(now),
        }
    }

    /// Whether only the timestamp of the log's last batch can tell how long earlier leaders have copied.
    pub fn needs_last_timestamp(&self) -> bool {
        self.freshness.needs_last_timestamp()
    }

    /// Whether this leader has waited for the source's first response for seconds.
    pub fn is_unheard(&self, now: Instant) -> bool {
        self.freshness.is_unheard(now)
    }

    fn fetch_offset(&self) -> Offset {
        self.log.end.max(self.first_offset)
    }

    /// The epoch of the last batch, if the source can check it.
    fn last_epoch(&self) -> LeaderEpoch {
        match self.source_epoch.is_some() && !planted::is(Bug::SourceDivergenceIgnored) {
            true => self.log.last_epoch,
            false => LeaderEpoch::NONE,
        }
    }

    fn is_other_topic(&self, topic_id: Uuid) -> bool {
        let marked = self.leadership.source_topic_id;
        !marked.is_nil() && !topic_id.is_nil() && topic_id != marked
    }

    /// Whether the last failure concerns the next records, so that a response without records does not end it.
    fn cannot_append(&self) -> bool {
        let kind = self.failure.as_ref().map(|failure| failure.problem.kind);
        matches!(
            kind,
            Some(ProblemKind::OldFormat | ProblemKind::Corrupt | ProblemKind::DiskFull)
        )
    }

    fn keep_ahead_of(&mut self, epoch: LeaderEpoch) {
        if epoch.is_some() && is_losing_lead(self.leadership.leader_epoch, epoch) {
            self.actions.push_back(Action::RaiseEpochs(lead_over(epoch)));
        }
    }

    fn follow_start(&mut self) {
        let start = self.source_start.min(self.log.end);
        if self.is_verified && start > self.log.start {
            self.log.start = start;
            self.actions.push_back(Action::FollowStart(start));
        }
    }

    /// Ends the fetching. What the source has confirmed may no longer hold when it resumes.
    fn leave(&mut self, state: State) {
        (self.state, self.is_verified) = (state, false);
        self.freshness.handle_interruption();
    }

    fn refuse(&mut self, now: Instant, code: ErrorCode) {
        self.handle_failure(now, problems::refused(code));
    }
}
