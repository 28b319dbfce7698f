//! Finds a topic that the user has named. A misspelled name fails at once, with the name that was probably meant.

use std::time::Duration;

use client::{AskError, Cluster, Topic};

use crate::CliError;
use crate::spelling::{SEPARATORS, nearest};

/// Brokers hear of a new topic one after the other, usually within milliseconds. A person does not notice these pauses.
const PAUSES_MS: [u64; 4] = [25, 50, 125, 300];

/// The reaction to a missing topic whose name does not look misspelled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfMissing {
    Fail,
    /// Until the timeout: scripts start a consumer before the producer that creates its topic.
    Wait,
}

pub async fn find(cluster: &Cluster, name: &str, if_missing: IfMissing) -> Result<Topic, CliError> {
    let mut pauses = PAUSES_MS.into_iter();
    let missing = loop {
        match (cluster.topic(name).await, pauses.next()) {
            (Err(AskError::NoTopic { .. }), Some(ms)) => reactor::sleep(Duration::from_millis(ms)).await,
            (Err(missing @ AskError::NoTopic { .. }), None) => break missing,
            (Err(error), _) if error.is_retriable() => return Ok(cluster.led_topic(name).await?),
            (found, _) => return Ok(found?),
        }
    };
    let topics = cluster.topics(None).await.unwrap_or_default();
    let meant = nearest(name, topics.iter().map(|topic| topic.name.as_str()));
    if if_missing == IfMissing::Wait && meant.is_none_or(|meant| is_same_series(name, meant)) {
        return Ok(cluster.led_topic(name).await?);
    }
    Err(match meant {
        Some(meant) => CliError::Explained {
            text: format!("{missing}; did you mean {meant}?"),
            cause: Box::new(missing.into()),
        },
        None => missing.into(),
    })
}

/// The existing topic of which `name` seems to be a misspelling.
pub async fn misspelled(cluster: &Cluster, name: &str) -> Option<String> {
    let topics = cluster.topics(None).await.ok()?;
    let meant = nearest(name, topics.iter().map(|topic| topic.name.as_str()))?;
    (!is_same_series(name, meant)).then(|| meant.to_owned())
}

/// `run-2` is the successor of `run-1` or `run`, and no typo. Neither is an equal name, whose topic has just been created.
fn is_same_series(name: &str, other: &str) -> bool {
    let stem = |name: &str| {
        let parts = name.split(|found: char| found.is_ascii_digit());
        parts
            .map(|part| part.trim_end_matches(SEPARATORS))
            .collect::<String>()
    };
    stem(name) == stem(other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_number_is_no_typo() {
        let series =
            ["run", "run-1", "run22", "rnu", "Run", "runs-1"].map(|name| is_same_series(name, "run"));
        assert_eq!(series, [true, true, true, false, false, false]);
    }
}
