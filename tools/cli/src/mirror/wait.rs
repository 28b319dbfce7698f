//! Waits for the end of a promotion or a failover, and says on standard error what it waits for.
//!
//! The state is in the cluster's metadata, so any broker can tell it, also after a change of the controller.

use std::time::Duration;

use client::{AskError, Cluster};
use mirror::LinkStatus;
use operations::mirror::{Progress, Transition, blocker, findings};
use operations::{Error, listed};
use reactor::Instant;

use crate::{CliError, output};

const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The texts have offsets, which change all the time while producers write.
const NOTE_EVERY: Duration = Duration::from_secs(2);
/// Another broker than the one that has begun the promotion may lack that change for a moment.
const STALE_MAX: Duration = Duration::from_secs(3);

/// `afterwards` says what happens if this command ends earlier.
pub async fn until_writable(
    cluster: &Cluster,
    transition: &Transition,
    timeout: Option<Duration>,
    afterwards: &str,
) -> Result<LinkStatus, CliError> {
    let waiting = follow(cluster, transition, WaitMessages::new(afterwards));
    let Some(timeout) = timeout else {
        return waiting.await;
    };
    reactor::timeout(timeout, waiting).await.unwrap_or_else(|_| {
        Err(CliError::Unfinished(format!(
            "not all topics are writable after {timeout:?}; {afterwards}"
        )))
    })
}

async fn follow(
    cluster: &Cluster,
    transition: &Transition,
    mut notes: WaitMessages<'_>,
) -> Result<LinkStatus, CliError> {
    let (request, began) = (transition.status(), reactor::now());
    let mut cancelled_at: Option<Instant> = None;
    loop {
        match request.only_link(cluster).await {
            Err(error) => notes.survive(error)?,
            Ok(status) => match transition.progress(&status) {
                Progress::Done => return Ok(status),
                Progress::Missing(topics) => {
                    let topics = listed("topic", &topics);
                    return Err(failure(format!(
                        "the link no longer has {topics}, or this user may not describe it"
                    )));
                }
                Progress::Cancelled(topics) => {
                    let now = reactor::now();
                    if now.saturating_since(*cancelled_at.get_or_insert(now)) >= STALE_MAX {
                        return Err(failure(format!(
                            "the promotion of {} was cancelled",
                            listed("topic", &topics)
                        )));
                    }
                }
                Progress::Waiting => {
                    if let Some(blocker) = blocker(&status) {
                        return Err(failure(format!("{blocker} Meanwhile {}", notes.afterwards)));
                    }
                    cancelled_at = None;
                    notes.tell(awaited(&status));
                }
            },
        }
        let waited = reactor::now().saturating_since(began);
        reactor::sleep((waited / 10).clamp(PAUSE_MIN, PAUSE_MAX)).await;
    }
}

fn awaited(status: &LinkStatus) -> Vec<String> {
    let found = findings::of_wait(status);
    found.iter().flat_map(findings::Finding::lines).collect()
}

fn failure(text: String) -> CliError {
    Error::Mirror(text).into()
}

/// The messages that were last written to standard error.
struct WaitMessages<'a> {
    afterwards: &'a str,
    last: Vec<String>,
    told_at: Option<Instant>,
}

impl<'a> WaitMessages<'a> {
    fn new(afterwards: &'a str) -> WaitMessages<'a> {
        WaitMessages {
            afterwards,
            last: Vec::new(),
            told_at: None,
        }
    }

    fn tell(&mut self, lines: Vec<String>) {
        let now = reactor::now();
        if lines == self.last
            || self
                .told_at
                .is_some_and(|told_at| now.saturating_since(told_at) < NOTE_EVERY)
        {
            return;
        }
        if self.told_at.is_none() {
            output::note(&format!("ringlog: waiting; after Ctrl-C, {}", self.afterwards));
        }
        lines.iter().for_each(|line| output::note(line));
        (self.last, self.told_at) = (lines, Some(now));
    }

    /// Only a broker's refusal ends the wait. A broker that is killed can cause any other error, also in a handshake.
    fn survive(&mut self, error: AskError) -> Result<(), CliError> {
        if error.code().is_some() && !error.is_retriable() {
            return Err(CliError::Explained {
                text: format!("{error}; {}", self.afterwards),
                cause: Box::new(error.into()),
            });
        }
        self.tell(vec![error.to_string()]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use client::refused;
    use types::ErrorCode;

    use super::*;
    use crate::target::on_reactor;

    /// Breaks in production: a change of the controller ends the command, or it waits forever for a link that was deleted.
    #[test]
    fn only_a_final_refusal_ends_the_wait() {
        let survives = |code: ErrorCode| {
            let error = refused("mirror", code.code(), None).unwrap_err();
            on_reactor(async { WaitMessages::new("it continues").survive(error).is_ok() }).unwrap()
        };
        assert!(survives(ErrorCode::NotController) && survives(ErrorCode::RequestTimedOut));
        assert!(!survives(ErrorCode::ResourceNotFound) && !survives(ErrorCode::ClusterAuthorizationFailed));
    }
}
