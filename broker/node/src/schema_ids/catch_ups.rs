//! Lets all batches with unknown ids share their requests to the registry's leader.
//!
//! A batch waits for a round that begins after it has arrived. Timeline of the wrong refusal otherwise: a round reads the
//! leader's high watermark, a schema is registered, and its first record arrives before that round ends.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use reactor::oneshot;

/// The pause after a round. A stream of bad ids costs the leader at most 100 requests a second from each broker.
const PAUSE: Duration = Duration::from_millis(10);
/// Longer than most elections and loads. A batch waits for at most two rounds, far less than a producer's 30 s.
const ROUND_MAX: Duration = Duration::from_secs(3);
/// A guess: far more batches than begin with a new schema within one round. Further ones are retried by their producers.
const WAITING_MAX: usize = 50_000;

/// The lock is taken only for batches with unknown ids.
#[derive(Default)]
pub struct CatchUps(Mutex<Rounds>);

#[derive(Default)]
struct Rounds {
    is_running: bool,
    /// Each learns whether the next round has succeeded.
    waiting: Vec<oneshot::Sender<bool>>,
}

impl CatchUps {
    /// Returns whether the known ids now include all that were registered before this call. `catch_up` runs one round.
    pub async fn join(self: &Arc<Self>, catch_up: impl AsyncFn() -> bool + 'static) -> bool {
        let (sender, receiver) = oneshot::channel();
        let was_running = {
            let mut rounds = self.rounds();
            if rounds.waiting.len() >= WAITING_MAX {
                return false;
            }
            rounds.waiting.push(sender);
            std::mem::replace(&mut rounds.is_running, true)
        };
        if !was_running {
            // A task of its own: this caller's connection may close while others wait.
            reactor::spawn(self.clone().run(catch_up)).detach();
        }
        // The task runs on one shard, which may stop before this one.
        reactor::timeout(3 * ROUND_MAX, receiver).await == Ok(Ok(true))
    }

    async fn run(self: Arc<Self>, catch_up: impl AsyncFn() -> bool) {
        while let Some(waiting) = self.next_round() {
            let has_caught_up = reactor::timeout(ROUND_MAX, catch_up()).await.unwrap_or(false);
            for sender in waiting {
                let _ = sender.send(has_caught_up); // its connection may have closed
            }
            reactor::sleep(PAUSE).await;
        }
    }

    fn next_round(&self) -> Option<Vec<oneshot::Sender<bool>>> {
        let mut rounds = self.rounds();
        rounds.is_running = !rounds.waiting.is_empty();
        rounds.is_running.then(|| std::mem::take(&mut rounds.waiting))
    }

    fn rounds(&self) -> MutexGuard<'_, Rounds> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for CatchUps {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CatchUps").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;

    use super::*;

    /// Breaks in production: each bad batch causes a request to the leader, or a new id is refused after an old answer.
    #[test]
    fn batches_share_the_round_that_begins_after_them() {
        reactor::run(reactor::Config::default(), async {
            let (catch_ups, begun) = (Arc::new(CatchUps::default()), Rc::new(Cell::new(0)));
            let join = || {
                let (catch_ups, begun) = (catch_ups.clone(), begun.clone());
                let round = async move || {
                    begun.set(begun.get() + 1);
                    for _ in 0..10 {
                        reactor::yield_now().await;
                    }
                    true
                };
                reactor::spawn(async move { catch_ups.join(round).await })
            };
            let mut batches = vec![join()];
            while begun.get() == 0 {
                reactor::yield_now().await;
            }
            batches.extend((0..20).map(|_| join()));
            for batch in batches {
                assert!(batch.await);
            }
            assert_eq!(begun.get(), 2);
        })
        .unwrap();
    }
}
