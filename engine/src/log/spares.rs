//! Decides which deleted segments of a log wait for reuse, and for how long.
//!
//! A spare keeps the name that retention gave it, `*.log.deleted`, so every start removes it. It serves only its own log: the
//! records of one topic never lie in the files of another.

use std::path::PathBuf;
use std::rc::{Rc, Weak};
use std::time::Duration;

use reactor::{Instant, disk};

use super::config::Durability;
use super::handle::Inner;
use super::state::State;
use crate::segment::{Claim, ReuseSpace, trash};
use types::{Offset, Timestamp};

/// A log that takes longer to fill a segment gains little, and would keep deleted records on the disk for long. No segment is
/// reused for longer, either.
const FILL_MAX: Duration = Duration::from_secs(3600);

/// A log keeps spares for the segments of this time: two of retention's default intervals.
const SUPPLY: Duration = Duration::from_secs(600);

/// A log without appends for this time gives its space back.
const IDLE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Spare {
    pub(super) path: PathBuf,
    pub(super) claim: Claim,
    since: Instant,
}

#[derive(Debug, Default)]
pub(crate) struct Spares {
    /// The oldest first. The newest is used next, so that a surplus grows old.
    waiting: Vec<Spare>,
    /// The time that the last segment took to fill. `None`: the log would not gain from reuse.
    fill: Option<Duration>,
    /// The end of the log, and since when it is there.
    seen: (Offset, Instant),
    ban: Weak<ReuseBan>,
}

/// While this exists, no roll starts the reuse of segments. A close that fails or is cancelled drops it.
#[derive(Debug)]
pub(crate) struct ReuseBan;

impl Spares {
    #[must_use]
    pub(crate) fn ban(&mut self) -> Rc<ReuseBan> {
        let ban = self.ban.upgrade().unwrap_or_else(|| Rc::new(ReuseBan));
        self.ban = Rc::downgrade(&ban);
        ban
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn take(&mut self) -> Option<Spare> {
        self.waiting.pop()
    }

    fn has_room(&self) -> bool {
        let supplied = |fill: Duration| fill.saturating_mul(self.waiting.len() as u32);
        self.fill.is_some_and(|fill| supplied(fill) < SUPPLY)
    }

    fn remove_oldest(&mut self, count: usize) {
        let removed = self.waiting.drain(..count);
        trash::unlink_later(removed.map(|spare| spare.path).collect(), 0);
    }
}

impl State {
    /// The account of the directory, if the topic's settings allow reuse. Records that count in the page cache must survive
    /// the process without a receipt. With `flush.messages`, each sync would have a second one for the length.
    fn reuse_space(&self) -> Option<&ReuseSpace> {
        let space = &self.journal.as_ref()?.journal.config().reuse;
        let config = &self.config;
        let is_allowed = config.durability == Durability::Journal
            && config.flush_messages == i64::MAX
            && !config.cleanup_policy.compact;
        (is_allowed && space.is_enabled()).then_some(space)
    }

    pub(crate) fn wants_reuse(&self) -> bool {
        self.spares.fill.is_some() && self.reuse_space().is_some()
    }

    /// Call it when the active segment closes. Small batches go through the journal in any case.
    pub(crate) fn judge_reuse(&mut self, now: Timestamp) {
        let fill = Duration::from_millis(now.0.saturating_sub(self.active.created.0).max(1) as u64);
        let has_large_batches = 2 * self.active.large_bytes > self.active.segment.size_bytes;
        let is_banned = self.spares.ban.strong_count() > 0;
        self.spares.fill = (has_large_batches && fill <= FILL_MAX && !is_banned).then_some(fill);
    }

    /// Frees all blocks of deleted segments. Those of the active segment follow with its next sync.
    pub(crate) fn give_up_reuse(&mut self) {
        trash::unlink_later(self.end_all_reuse(), 0);
    }

    /// Ends all reuse of the blocks of deleted segments. Returns the files of the spares, which the caller
    /// removes.
    #[must_use]
    pub(crate) fn end_all_reuse(&mut self) -> Vec<PathBuf> {
        self.spares.fill = None;
        if let Some(reused) = &mut self.active.reused {
            reused.is_given_up = true;
        }
        self.spares.waiting.drain(..).map(|spare| spare.path).collect()
    }

    /// Gives up what has waited too long, or what the disk needs. Call it about every second.
    pub(crate) fn review_reuse(&mut self, now: Instant) {
        if self.spares.seen.0 != self.end_offset {
            self.spares.seen = (self.end_offset, now);
        }
        if self.spares.is_empty() && self.active.reused.is_none() {
            return;
        }
        let is_idle = now.saturating_since(self.spares.seen.1) > IDLE_MAX;
        let wanted = self.reuse_space().cloned().zip(self.spares.fill);
        let (Some((space, fill)), false, Ok(disk)) = (wanted, is_idle, disk::space(&self.dir)) else {
            return self.give_up_reuse();
        };
        let is_old = |spare: &Spare| now.saturating_since(spare.since) > SUPPLY + fill;
        let old = self.spares.waiting.partition_point(is_old);
        self.spares.remove_oldest(old);
        while space.is_exceeded(disk) && !self.spares.is_empty() {
            self.spares.remove_oldest(1);
        }
        if let Some(reused) = &mut self.active.reused {
            reused.is_given_up |= space.is_exceeded(disk) || now.saturating_since(reused.since) > FILL_MAX;
            let left = reused.capacity.saturating_sub(self.active.segment.size_bytes);
            reused.claim.shrink_to(if reused.is_given_up { 0 } else { left });
        }
    }

    /// The directory of the journal, if the log takes another spare.
    fn takes_spare(&self) -> Option<PathBuf> {
        let port = self.journal.as_ref()?;
        (self.wants_reuse() && self.spares.has_room() && self.fault.is_none()).then(|| port.journal.dir())
    }

    /// Returns whether the log has kept the file.
    fn keep_spare(&mut self, path: &std::path::Path, bytes: u64) -> bool {
        let room = self
            .takes_spare()
            .and(self.reuse_space())
            .zip(disk::space(&self.dir).ok());
        let Some(claim) = room.and_then(|(space, disk)| space.claim(bytes, disk)) else {
            return false;
        };
        self.spares.waiting.push(Spare {
            path: path.to_owned(),
            claim,
            since: reactor::now(),
        });
        true
    }
}

/// Keeps the file of a segment that retention has deleted as a spare, or unlinks it. Both happen after the delay in which
/// other programs may still open it.
pub(crate) fn offer_later(log: &Rc<Inner>, path: PathBuf, delay_ms: i64) {
    let log = Rc::downgrade(log);
    reactor::spawn(async move {
        reactor::sleep(trash::delay(delay_ms)).await;
        if offer(&log, path.clone()).await.is_none() {
            trash::unlink(path).await;
        }
    })
    .detach();
}

async fn offer(log: &Weak<Inner>, path: PathBuf) -> Option<()> {
    let journal_dir = log.upgrade()?.state.borrow().takes_spare()?;
    let own = path.clone();
    let found = reactor::background_low_priority(move || disk::overwritable(&own, &journal_dir)).await;
    let bytes = found.ok()??.bytes;
    let log = log.upgrade()?;
    log.state.borrow_mut().keep_spare(&path, bytes).then_some(())
}
