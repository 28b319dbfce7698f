//! The limit on the work of one operation.

/// Steps that remain. A step is about one lookup in a map, or 16 bytes of text.
pub(super) struct Budget(usize);

/// A schema of 1 MB needs about a fifth of this, to load or to compare with its next version.
const STEPS: usize = 10_000_000;

impl Budget {
    pub(super) fn new() -> Budget {
        Budget(STEPS)
    }

    /// Returns whether the work may go on.
    pub(super) fn spend(&mut self, steps: usize) -> bool {
        self.0 = self.0.saturating_sub(steps);
        !self.is_spent()
    }

    pub(super) fn is_spent(&self) -> bool {
        self.0 == 0
    }
}

/// The steps for copying or comparing a text.
pub(super) fn steps_for(text: &str) -> usize {
    1 + text.len() / 16
}
