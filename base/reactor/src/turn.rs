//! Fairness: limits on the work of one turn, and of one poll of one task. A turn ends when the reactor asks the kernel
//! for completions.

use std::cell::Cell;

/// Measured: more polls per turn delay other tasks, fewer cost more system calls.
pub(crate) const TURN_POLLS_MAX: u32 = 256;
/// Socket bytes per turn. At memory speed this is about 50 us.
const TURN_SOCKET_BYTES: i64 = 256 * 1024;
/// Immediately ready operations (messages, chunks) per poll of one task. A guess: tokio's number.
const TASK_OPS: u32 = 128;

pub(crate) struct TurnBudget {
    socket_bytes_left: Cell<i64>,
    task_ops_left: Cell<u32>,
}

impl TurnBudget {
    pub(crate) fn new() -> TurnBudget {
        TurnBudget {
            socket_bytes_left: Cell::new(TURN_SOCKET_BYTES),
            task_ops_left: Cell::new(TASK_OPS),
        }
    }

    pub(crate) fn begin(&self) {
        self.socket_bytes_left.set(TURN_SOCKET_BYTES);
    }

    pub(crate) fn begin_task(&self) {
        self.task_ops_left.set(TASK_OPS);
    }

    /// Gives `poll` the share of a task, and leaves the share of the calling task as it is.
    pub(crate) fn as_other_task(&self, poll: impl FnOnce()) {
        let left = self.task_ops_left.replace(TASK_OPS);
        poll();
        self.task_ops_left.set(left);
    }

    /// Ends the turn after the current poll.
    pub(crate) fn end(&self) {
        self.socket_bytes_left.set(0);
    }

    /// True if the turn must end, even if tasks are ready.
    pub(crate) fn is_spent(&self) -> bool {
        self.socket_bytes_left.get() <= 0
    }

    /// Called before every operation that may be ready immediately.
    pub(crate) fn may_proceed(&self) -> bool {
        let ops = self.task_ops_left.get();
        if ops == 0 || self.is_spent() {
            return false;
        }
        self.task_ops_left.set(ops - 1);
        true
    }

    pub(crate) fn charge(&self, bytes: usize) {
        self.socket_bytes_left
            .set(self.socket_bytes_left.get().saturating_sub(bytes as i64));
    }
}

/// Counts socket bytes against this thread's turn.
pub(crate) fn charge(bytes: usize) {
    crate::core::with(|core| core.turn.charge(bytes));
}
