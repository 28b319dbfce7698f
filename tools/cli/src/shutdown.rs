//! Limits the time of a command's last requests, so that the command ends even if no broker answers.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};

/// A guess: enough for a commit at a busy coordinator, and half of the time after which Docker sends SIGKILL.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Signals this close together count as one: `timeout` sends two.
const SIGNAL_BURST: Duration = Duration::from_secs(1);

/// The start of [`CLOSE_TIMEOUT`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Countdown {
    Now,
    AtSignal,
}

/// Runs the last requests. Returns `None` if the timeout expires, or if another signal comes during it.
pub async fn finish<T, S>(
    requests: impl Future<Output = T>,
    countdown: Countdown,
    mut signal: impl AsyncFnMut() -> S,
) -> Option<T> {
    let mut requests = pin!(requests);
    if countdown == Countdown::AtSignal
        && let Either::Left((done, _)) = select(requests.as_mut(), pin!(signal())).await
    {
        return Some(done);
    }
    let began = reactor::now();
    let another = async {
        loop {
            signal().await;
            if reactor::now().saturating_since(began) >= SIGNAL_BURST {
                return;
            }
        }
    };
    match reactor::timeout(CLOSE_TIMEOUT, select(requests, pin!(another))).await {
        Ok(Either::Left((done, _))) => Some(done),
        Ok(Either::Right(_)) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::pending;

    use reactor::sim::{self, Outcome, SimConfig, SimDisk};

    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    /// Simulates requests that take `requests`, and signals with these pauses between them. Returns whether
    /// the requests finished, and the total time.
    fn finished(requests: Duration, countdown: Countdown, signals: &[Duration]) -> (bool, Duration) {
        let signals = Cell::new(signals);
        let signal = async || match signals.get() {
            [next, later @ ..] => {
                signals.set(later);
                reactor::sleep(*next).await;
            }
            [] => pending().await,
        };
        let run = async {
            let began = reactor::now();
            let done = finish(reactor::sleep(requests), countdown, signal)
                .await
                .is_some();
            (done, reactor::now().saturating_since(began))
        };
        match sim::run(&SimDisk::new(), SimConfig::new(1), run) {
            Ok(Outcome::Done(outcome)) => outcome,
            other => panic!("{other:?}"),
        }
    }

    /// Breaks in production: if the coordinator is gone, only SIGKILL can stop a consumer. The clock is
    /// simulated.
    #[test]
    fn signals_end_unanswered_requests() {
        let (moment, second) = (Duration::from_millis(10), Duration::from_secs(1));
        assert_eq!(finished(moment, Countdown::Now, &[HOUR]), (true, moment));
        assert_eq!(finished(HOUR, Countdown::Now, &[]), (false, CLOSE_TIMEOUT));
        assert_eq!(
            finished(HOUR, Countdown::Now, &[moment]),
            (false, CLOSE_TIMEOUT),
            "the same wish"
        );
        assert_eq!(
            finished(HOUR, Countdown::Now, &[moment, second * 2]),
            (false, moment + second * 2)
        );
        // without a signal, the commit has no time limit
        assert_eq!(finished(HOUR, Countdown::AtSignal, &[]), (true, HOUR));
        assert_eq!(
            finished(HOUR, Countdown::AtSignal, &[moment]),
            (false, moment + CLOSE_TIMEOUT)
        );
        assert_eq!(
            finished(HOUR, Countdown::AtSignal, &[moment, second * 2]),
            (false, moment + second * 2)
        );
    }
}
