//! Lets a costly question run once at a time in the whole process. Many clients that ask together then cannot multiply its memory, and
//! a disk that hangs holds only one helper thread.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use types::ErrorCode;

/// The tools have given up by then.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// The holder may be another thread, and these questions are too rare for a queue of wakers.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub struct Exclusive(AtomicBool);

/// Ends the turn when it is dropped, on any thread.
pub struct Turn(&'static Exclusive);

impl Exclusive {
    pub const fn new() -> Exclusive {
        Exclusive(AtomicBool::new(false))
    }

    pub async fn turn(&'static self) -> Result<Turn, ErrorCode> {
        let deadline = reactor::now() + WAIT_MAX;
        while self.0.swap(true, Ordering::Acquire) {
            if reactor::now() >= deadline {
                return Err(ErrorCode::RequestTimedOut);
            }
            reactor::sleep(RETRY_PAUSE).await;
        }
        Ok(Turn(self))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.0.store(false, Ordering::Release);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: questions about a disk that hangs take all helper threads, or one question blocks all later ones.
    #[test]
    fn a_second_turn_begins_when_the_first_has_ended() {
        static ONE: Exclusive = Exclusive::new();
        let checked = reactor::run(reactor::Config::default(), async {
            let first = ONE.turn().await.unwrap();
            assert!(reactor::timeout(RETRY_PAUSE, ONE.turn()).await.is_err());
            drop(first);
            assert!(ONE.turn().await.is_ok());
        });
        checked.unwrap();
    }
}
