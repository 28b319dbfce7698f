//! Finds a topic to read from. A misspelled name fails at once, with the name that was probably meant.

use std::time::Duration;

use client::{AskError, Cluster, Topic};

use crate::CliError;

/// Brokers hear of a new topic one after the other, usually within milliseconds. A person does not notice these pauses.
const PAUSES_MS: [u64; 4] = [25, 50, 125, 300];
/// These characters separate the words of a topic's name.
const SEPARATORS: [char; 3] = ['-', '_', '.'];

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

fn nearest<'a>(name: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    names
        .filter(|other| is_near(name, other))
        .min_by_key(|other| strsim::damerau_levenshtein(name, other))
}

/// Compares word by word, so that a long common prefix does not hide a different word. Case and separators do not count.
fn is_near(name: &str, other: &str) -> bool {
    let words = |name: &str| -> Vec<String> { name.split(SEPARATORS).map(str::to_lowercase).collect() };
    let (ours, theirs) = (words(name), words(other));
    ours.concat() == theirs.concat()
        || (ours.len() == theirs.len() && ours.iter().zip(&theirs).all(|(a, b)| is_near_word(a, b)))
}

/// A typo is a wrong, missing or extra letter, or two swapped ones. The lengths are guesses.
fn is_near_word(a: &str, b: &str) -> bool {
    match a.len().max(b.len()) {
        // Another letter makes another word: `eu` and `es`.
        0..=2 => a == b || a.chars().rev().eq(b.chars()),
        3..=7 => strsim::damerau_levenshtein(a, b) <= 1,
        _ => strsim::damerau_levenshtein(a, b) <= 2,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_near_name_is_suggested() {
        let meant = |name| nearest(name, ["orders", "orders-old", "payments"].into_iter());
        assert_eq!(["odrers", "ORDERS", "order"].map(meant), [Some("orders"); 3]);
        assert_eq!(meant("invoices"), None);
    }

    #[test]
    fn a_common_prefix_is_no_typo() {
        let topics = ["orders", "orders-failed", "orders-eu", "payments"];
        let meant = |name| nearest(name, topics.into_iter());
        for name in [
            "orders-wide",
            "orders-us",
            "orders-es",
            "orders-a",
            "orders-failed-eu",
        ] {
            assert_eq!(meant(name), None, "{name}");
        }
        for (name, topic) in [
            ("ordres", "orders"),
            ("orders_failed", "orders-failed"),
            ("OrdersFailed", "orders-failed"),
            ("orders-faild", "orders-failed"),
            ("orders-ue", "orders-eu"),
            ("paymnet", "payments"),
        ] {
            assert_eq!(meant(name), Some(topic), "{name}");
        }
    }

    #[test]
    fn another_number_is_no_typo() {
        let series =
            ["run", "run-1", "run22", "rnu", "Run", "runs-1"].map(|name| is_same_series(name, "run"));
        assert_eq!(series, [true, true, true, false, false, false]);
    }
}
