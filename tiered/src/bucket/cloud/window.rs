//! The number of large writes that a broker sends at the same time. It follows the speed of the link, like the window of TCP.
//!
//! More parts do not make a full link faster. They only delay each other and the manifests, until single connections starve.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::bucket::BucketError;

/// Two keep the link busy while the store answers one.
const SIZE_MIN: usize = 2;
/// A guess. On a fast link the size doubles with each round of parts.
const SIZE_AT_START: usize = 8;
/// Leaves a quarter of the requests of the write lane to manifests.
pub(super) const SIZE_MAX: usize = 48;
/// A part of 8 MiB at 4.5 Mbit/s. One connection is faster than that also across an ocean, unless the link is full.
const FAST: Duration = Duration::from_secs(15);
/// After a halving, parts take half of this time, so the size rests between the two.
const SLOW: Duration = Duration::from_secs(30);

pub(super) struct Window {
    permits: Arc<Semaphore>,
    state: Mutex<State>,
}

/// `SIZE_MIN <= size <= permit_count <= SIZE_MAX`
struct State {
    size: usize,
    /// Free and taken permits. After a halving, the surplus disappears as its writes end.
    permit_count: usize,
    halving_count: u64,
}

/// The right to send one large write.
pub(super) struct WritePermit {
    window: Arc<Window>,
    permit: Option<OwnedSemaphorePermit>,
    halvings_before: u64,
}

impl Window {
    pub(super) fn new() -> Arc<Window> {
        Arc::new(Window {
            permits: Arc::new(Semaphore::new(SIZE_AT_START)),
            state: Mutex::new(State {
                size: SIZE_AT_START,
                permit_count: SIZE_AT_START,
                halving_count: 0,
            }),
        })
    }

    /// Waits in order of arrival. It needs no timeout, because each write ahead makes progress or fails.
    pub(super) async fn permit(self: &Arc<Self>) -> WritePermit {
        let permit = self.permits.clone().acquire_owned().await.ok();
        WritePermit {
            window: self.clone(),
            permit,
            halvings_before: self.state().halving_count,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WritePermit {
    pub(super) async fn send<T>(
        self,
        write: impl Future<Output = Result<T, BucketError>>,
    ) -> Result<T, BucketError> {
        let began = Instant::now();
        let result = write.await;
        self.end(began.elapsed(), &result);
        result
    }

    fn end<T>(self, duration: Duration, result: &Result<T, BucketError>) {
        let mut state = self.window.state();
        // A write from before the last halving has measured the old size.
        if self.halvings_before != state.halving_count {
            return;
        }
        let is_full = self.window.permits.available_permits() == 0;
        if duration > SLOW {
            state.size = SIZE_MIN.max(state.size / 2);
            state.halving_count += 1;
        } else if duration < FAST && result.is_ok() && is_full {
            state.size = SIZE_MAX.min(state.size + 1);
        }
        let missing = state.size.saturating_sub(state.permit_count);
        self.window.permits.add_permits(missing);
        state.permit_count += missing;
        state.permit_count -= self
            .window
            .permits
            .forget_permits(state.permit_count - state.size);
    }
}

impl Drop for WritePermit {
    fn drop(&mut self) {
        let mut state = self.window.state();
        if let Some(permit) = self.permit.take()
            && state.permit_count > state.size
        {
            permit.forget();
            state.permit_count -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::iter::from_fn;

    use futures_util::FutureExt;

    use super::*;

    /// Sends 500 parts of a backlog over a link that needs `part_time` for each. Returns how many are on their way at the end.
    fn settled(window: &Arc<Window>, part_time: Duration) -> usize {
        let mut sending = VecDeque::new();
        for _ in 0..500 {
            sending.extend(from_fn(|| window.permit().now_or_never()));
            let duration = part_time * sending.len() as u32;
            sending.pop_front().unwrap().end(duration, &Ok(()));
        }
        sending.len() + 1
    }

    /// Breaks in production: parts starve each other on a slow link, or a fast link stays idle after a slow hour.
    #[test]
    fn the_size_follows_the_link() {
        let window = Window::new();
        assert_eq!(settled(&window, Duration::from_millis(10)), SIZE_MAX);
        assert_eq!(settled(&window, Duration::from_secs(4)), 6);
        assert_eq!(settled(&window, Duration::from_secs(60)), SIZE_MIN);
        assert_eq!(settled(&window, Duration::from_millis(10)), SIZE_MAX);
    }
}
