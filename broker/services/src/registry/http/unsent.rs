//! The memory of answers that their clients have not read yet.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

/// For all large answers together: four of the largest.
const BYTES_MAX: usize = 128 << 20;
/// Most answers are smaller, so slow readers of large ones cannot keep them out. The number of connections bounds these bytes.
const FREE_BYTES: usize = 128 << 10;

/// Atomic, because the owner of [`Bytes`] must be `Send`.
#[derive(Default)]
pub struct Unsent(Arc<AtomicUsize>);

impl Unsent {
    /// Counts the body until it is sent or dropped. `None` if there is no room for it.
    pub fn admit(&self, body: Vec<u8>) -> Option<Bytes> {
        if body.len() <= FREE_BYTES {
            return Some(body.into());
        }
        let total = self.0.fetch_add(body.len(), Ordering::Relaxed) + body.len();
        let counted = Counted(body, self.0.clone());
        (total <= BYTES_MAX).then(|| Bytes::from_owner(counted))
    }
}

struct Counted(Vec<u8>, Arc<AtomicUsize>);

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.1.fetch_sub(self.0.len(), Ordering::Relaxed);
    }
}
