//! The facts about a log from which `journal::load::route` chooses the route of a batch.

use crate::journal::Journal;
use crate::log::handle::Log;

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

    pub(super) fn is_appending_backlog(&self) -> bool {
        self.is_appending_backlog
    }
}

impl Log {
    /// Marks the next batches as the backlog of a replica that catches up. They go only to their segment, and take turns behind
    /// the producers' writes. In the journal, these bytes would delay every producer.
    pub fn set_appending_backlog(&self, is_backlog: bool) {
        self.state_mut().writer.routing.is_appending_backlog = is_backlog;
    }
}
