//! A log's part in the choice of routes.

use super::config::Durability;
use super::handle::Log;
use super::state::State;
use crate::journal::{Journal, LogFacts, Route, choose_route};

/// The part of a log's state that only the choice of routes needs.
#[derive(Debug, Default)]
pub(crate) struct Routing {
    /// See [`Log::set_appending_backlog`].
    is_appending_backlog: bool,
    /// The last batch was part of a backlog, so no producer waits for the next write.
    ends_with_backlog: bool,
    waiting: Option<Waiting>,
}

/// The bytes of a log that wait for the next write of its segment. They count in the [`Load`] until this is dropped.
#[derive(Debug)]
struct Waiting {
    journal: Journal,
    bytes: u64,
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.journal.load().remove_segment_bytes(self.bytes);
    }
}

impl Routing {
    pub(super) fn note_append(&mut self) {
        self.ends_with_backlog = self.is_appending_backlog;
    }

    pub(super) fn ends_with_backlog(&self) -> bool {
        self.ends_with_backlog
    }

    /// A backlog does not count: it goes behind the producers, and must not change their routes.
    pub(super) fn add_waiting(&mut self, journal: &Journal, bytes: u64) {
        if self.is_appending_backlog {
            return;
        }
        journal.load().add_segment_bytes(bytes);
        let none_yet = || Waiting {
            journal: journal.clone(),
            bytes: 0,
        };
        self.waiting.get_or_insert_with(none_yet).bytes += bytes;
    }

    pub(super) fn waiting_bytes(&self) -> u64 {
        self.waiting.as_ref().map_or(0, |waiting| waiting.bytes)
    }

    pub(super) fn write_began(&mut self) {
        self.waiting = None;
    }
}

impl Log {
    /// Marks the next batches as the backlog of a replica that catches up. They go only to their segment, and take turns behind
    /// the producers' writes. In the journal, these bytes would delay every producer.
    pub fn set_appending_backlog(&self, is_backlog: bool) {
        self.inner.state.borrow_mut().routing.is_appending_backlog = is_backlog;
    }
}

impl State {
    /// The route of the next batch. `gap`: the offsets between the log's end and the batch.
    pub(super) fn route(&self, batch_bytes: usize, gap: i64) -> Route {
        let Some(journal) = self.journal.as_ref().map(|port| &port.journal) else {
            return Route::PageCache; // its commit syncs the segment
        };
        let tail = &self.active.tail;
        if self.config.durability == Durability::PageCache {
            let is_file_held = tail.is_being_written() || self.active.reused.is_some();
            return if is_file_held {
                Route::Segment
            } else {
                Route::PageCache
            };
        }
        let facts = LogFacts {
            must_bypass_journal: self.routing.is_appending_backlog
                || u32::try_from(gap).is_err()
                || !journal.has_frame_for(batch_bytes)
                || journal.is_held_up(),
            is_in_checkpoint: self.flush.is_in_checkpoint(),
            takes_receipts: self.can_write_with_receipt(),
            was_written_directly: tail.is_past_page_cache(),
            has_gap: self.flush.has_gap(),
            gathered_bytes: tail.unwritten_bytes().max(tail.backlog_bytes()),
        };
        choose_route(batch_bytes, &facts, &journal.load().now(), journal.config())
    }
}
