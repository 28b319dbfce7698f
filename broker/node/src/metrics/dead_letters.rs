//! Counts the records that share groups gave up.

use std::cell::Cell;

use super::Snapshot;

#[derive(Debug, Default)]
pub struct DeadLetters {
    written: Cell<u64>,
    lost: Cell<u64>,
}

impl DeadLetters {
    /// The dead-letter queue has the records.
    pub fn written(&self, count: usize) {
        self.written.set(self.written.get() + count as u64);
    }

    /// The dead-letter queue did not take the records.
    pub fn lost(&self, count: usize) {
        self.lost.set(self.lost.get() + count as u64);
    }

    pub fn collect(&self, out: &mut Snapshot) {
        out.counter(
            "dead_letters",
            "Records that share groups gave up, written to dead-letter queues.",
            &[],
            self.written.get(),
        );
        out.counter(
            "dead_letters_lost",
            "Records that share groups gave up, and that their dead-letter queue did not take.",
            &[],
            self.lost.get(),
        );
    }
}
