//! The one policy of trying again: what a cluster refuses while it starts, or while a leader, a controller or a coordinator changes.
//!
//! Which failures are worth another try is told by [`AskError::is_retriable`]. [`retry`] is for questions and for changes that may be
//! made twice; [`change`] for those that a broker refuses when they are made already.

use std::cell::{Cell, RefCell};
use std::io::Write;
use std::time::Duration;

use reactor::Instant;
use types::{Backoff, ErrorCode};

use super::AskError;

/// Kafka's `retry.backoff.ms` and `retry.backoff.max.ms`.
const BACKOFF: Backoff = Backoff::from_millis(100, 1_000);
/// A person who waits longer wants to know for what.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Asks until the answer is final or `timeout` is over; then the last failure stands.
pub async fn retry<T>(
    timeout: Duration,
    mut ask: impl AsyncFnMut() -> Result<T, AskError>,
) -> Result<T, AskError> {
    let mut tries = Tries::new(timeout);
    loop {
        match ask().await {
            Ok(answer) => return Ok(answer),
            Err(error) if tries.pause(&error).await => {}
            Err(error) => return Err(error),
        }
    }
}

/// The attempt that made a change.
#[derive(Debug)]
pub enum Made {
    /// The last try.
    Now,
    /// An earlier one, whose answer was lost; or somebody else, meanwhile. This is what the last try was refused with.
    Before(AskError),
}

/// Asks for a change that a broker refuses with `made` when it is made already.
///
/// Such a refusal is final. After a try whose outcome is unknown it means that this try has succeeded.
pub async fn change(
    timeout: Duration,
    made: ErrorCode,
    mut ask: impl AsyncFnMut() -> Result<(), AskError>,
) -> Result<Made, AskError> {
    let mut is_open = false;
    let outcome = retry(timeout, async || match ask().await {
        Ok(()) => Ok(Ok(Made::Now)),
        Err(refusal) if refusal.code() == Some(made) => Ok(match is_open {
            true => Ok(Made::Before(refusal)),
            false => Err(refusal),
        }),
        Err(error) => {
            is_open |= error.leaves_outcome_open();
            Err(error)
        }
    })
    .await;
    match outcome {
        Ok(outcome) => outcome,
        Err(error) if is_open => Err(AskError::OutcomeUnknown(Box::new(error))),
        Err(error) => Err(error),
    }
}

/// The tries of one conversation.
#[derive(Debug)]
pub struct Tries {
    began: Instant,
    timeout: Duration,
    attempt: u32,
}

impl Tries {
    pub fn new(timeout: Duration) -> Tries {
        Tries {
            began: reactor::now(),
            timeout,
            attempt: 0,
        }
    }

    /// After a failure: waits until the next try is due. False if there is to be none.
    #[reactor::boxed(?Send)]
    pub async fn pause(&mut self, error: &AskError) -> bool {
        let next = reactor::now() + backoff(self.attempt, reactor::random_u64());
        let deadline = self.began + self.timeout;
        if !error.is_retriable() || next > deadline {
            return false;
        }
        self.attempt = self.attempt.saturating_add(1);
        let silent_until = self.began + SILENCE_MAX;
        if next > silent_until {
            reactor::sleep(silent_until.saturating_since(reactor::now())).await;
            tell(error, deadline.saturating_since(reactor::now()));
        }
        reactor::sleep(next.saturating_since(reactor::now())).await;
        true
    }
}

thread_local!(static IS_SILENT: Cell<bool> = const { Cell::new(false) });

/// This thread no longer says what it waits for. In a broker, standard error is the log.
pub fn wait_silently() {
    IS_SILENT.set(true);
}

/// Says on standard error what is waited for: once, however many wait for it.
fn tell(error: &AskError, left: Duration) {
    thread_local!(static TOLD: RefCell<String> = const { RefCell::new(String::new()) });
    let reason = types::printable::line(&error.to_string()).into_owned();
    if IS_SILENT.get() || TOLD.with_borrow(|told| *told == reason) {
        return;
    }
    let seconds = left.as_secs_f64().ceil();
    // a terminal that is gone is nobody's loss
    let _ = writeln!(
        std::io::stderr(),
        "ringlog: {reason}; trying again for up to {seconds} s"
    );
    TOLD.set(reason);
}

/// Doubles from try to try; a fifth more or less, so that many clients do not come back in step.
fn backoff(attempt: u32, chance: u64) -> Duration {
    let spread = (chance % 401) as u32; // 0..=400 thousandths above 80 %
    BACKOFF.delay_at(attempt) * (800 + spread) / 1000
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use net::client::ClientError;

    use super::*;
    use crate::refused;

    #[test]
    fn pauses_grow_and_stay_within_bounds() {
        assert_eq!(backoff(0, 200), Duration::from_millis(100));
        assert_eq!(backoff(1, 0), Duration::from_millis(160));
        assert_eq!(backoff(1, 400), Duration::from_millis(240));
        assert_eq!(backoff(u32::MAX, 200), BACKOFF.max);
    }

    /// Creates a topic at a broker that gives these answers, one after the other.
    fn create(answers: Vec<Result<(), AskError>>) -> Result<Made, AskError> {
        let answers = RefCell::new(answers.into_iter());
        let timeout = Duration::from_secs(60);
        let asked = async || answers.borrow_mut().next().expect("asked once too often");
        let asking = change(timeout, ErrorCode::TopicAlreadyExists, asked);
        reactor::run(reactor::Config::default(), asking).unwrap()
    }

    fn refusal(code: ErrorCode) -> Result<(), AskError> {
        refused("topic t", code.code(), None)
    }

    #[test]
    fn a_topic_is_not_said_to_exist_because_a_lost_answer_created_it() {
        // A script would stop at "already exists", though nobody but itself has made the topic.
        let lost = || {
            Err(AskError::from(ClientError::Lost(
                ErrorKind::ConnectionReset.into(),
            )))
        };
        let exists = || refusal(ErrorCode::TopicAlreadyExists);
        for unknown in [
            lost(),
            refusal(ErrorCode::RequestTimedOut),
            refusal(ErrorCode::NotController),
        ] {
            assert!(matches!(create(vec![unknown, exists()]), Ok(Made::Before(_))));
        }
        // what was certainly not done leaves "exists" as it is
        let refused = refusal(ErrorCode::InvalidReplicationFactor);
        let error = create(vec![refused, exists()]).unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::TopicAlreadyExists));
        assert!(create(vec![exists()]).is_err());
        assert!(matches!(create(vec![Ok(())]), Ok(Made::Now)));
        let error = create(vec![lost(), refusal(ErrorCode::InvalidConfig)]).unwrap_err();
        assert!(matches!(error, AskError::OutcomeUnknown(_)));
    }
}
