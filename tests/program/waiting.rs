//! Waits for other processes.

use std::time::{Duration, Instant};

/// Limit for events without a fixed time.
pub const DEADLINE: Duration = Duration::from_secs(60);

#[track_caller]
pub fn within_deadline<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < DEADLINE, "no {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}
