//! Long work on a shard, in slices between which other clients are served.
//!
//! A question about 10,000 partitions takes a shard 2 to 30 ms. In one piece, it delays every producer of that core by as much.

use std::cell::Cell;
use std::time::Duration;

use reactor::Instant;

/// A produce request needs a few turns of the reactor, and waits for one slice in each.
const SLICE: Duration = Duration::from_micros(100);
/// A yield would keep the core busy. The kernel's worker that completes a synced write runs on that core, and then waits for the end
/// of the shard's time slice in the kernel: measured, up to 4 ms. The length is a guess, long enough for the thread to fall asleep.
const PAUSE: Duration = Duration::from_micros(50);
/// Paused work holds a part of its answer, which no budget counts. Further work runs without a pause. A guess.
const PAUSED_MAX: usize = 4;

thread_local!(static PAUSED_COUNT: Cell<usize> = const { Cell::new(0) });

pub struct TimeSlice {
    ends: Instant,
}

impl TimeSlice {
    pub fn begin() -> TimeSlice {
        TimeSlice {
            ends: reactor::now() + SLICE,
        }
    }

    /// Call it between the steps of a loop. Short work never pauses.
    pub async fn pause_if_over(&mut self) {
        if reactor::now() < self.ends {
            return;
        }
        if let Some(_paused) = Paused::count() {
            reactor::sleep(PAUSE).await;
        }
        *self = TimeSlice::begin();
    }
}

/// One of [`PAUSED_COUNT`], also if its task is dropped during the pause.
struct Paused;

impl Paused {
    fn count() -> Option<Paused> {
        (PAUSED_COUNT.get() < PAUSED_MAX).then(|| {
            PAUSED_COUNT.set(PAUSED_COUNT.get() + 1);
            Paused
        })
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        PAUSED_COUNT.set(PAUSED_COUNT.get() - 1);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// Breaks in production: a thousand clients that ask for all topics hold a thousand half-built answers, or pauses end for
    /// good after some clients have left.
    #[test]
    fn only_a_few_pause_at_a_time() {
        let checked = reactor::run(reactor::Config::default(), async {
            for _ in 0..2 {
                let spent = || async { TimeSlice { ends: reactor::now() }.pause_if_over().await };
                let mut work: Vec<_> = (0..PAUSED_MAX + 2).map(|_| Box::pin(spent())).collect();
                let paused = work.iter_mut().map(|work| work.now_or_never());
                assert_eq!(paused.filter(Option::is_none).count(), PAUSED_MAX);
            }
        });
        checked.expect("a reactor");
    }
}
