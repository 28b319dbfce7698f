//! How names, states and partitions of groups look, wherever they stand.

use client::TopicPartitions;
use maud::{Html, html};

use crate::html::{self, Tone};
use crate::link::Link;

/// A link or a heading needs something to click and to read.
pub fn title(id: &str) -> String {
    match id.trim().is_empty() {
        true => format!("\"{id}\""),
        false => types::printable::name(id).into_owned(),
    }
}

pub fn group(id: &str) -> Html {
    html::link(&Link::group(id), &title(id))
}

pub fn state(state: &str) -> Html {
    let tone = match state {
        "Stable" => Tone::Good,
        "Empty" | "Dead" => Tone::Plain,
        _ => Tone::Warn,
    };
    html::badge(tone, state)
}

/// A line for each topic.
pub fn partitions(partitions: &TopicPartitions) -> Html {
    /// A member of a group with a pattern may read thousands of topics.
    const TOPICS_MAX: usize = 20;
    html! {
        @if partitions.is_empty() { (html::none()) }
        @for (topic, indexes) in partitions.iter().take(TOPICS_MAX) {
            span.wrap { (html::link(&Link::topic(topic), topic)) " " (ranges(indexes)) }
        }
        @if partitions.len() > TOPICS_MAX { span.muted { "and " (partitions.len() - TOPICS_MAX) " more" } }
    }
}

/// `0–3, 7`.
fn ranges(indexes: &[i32]) -> String {
    let mut indexes = indexes.to_vec();
    indexes.sort_unstable();
    let runs = indexes.chunk_by(|one, next| one.checked_add(1) == Some(*next));
    let runs = runs.map(|run| match run {
        [first, _, .., last] => format!("{first}–{last}"),
        _ => Vec::from_iter(run.iter().map(i32::to_string)).join(", "),
    });
    Vec::from_iter(runs).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a member seems to read a partition that nobody reads.
    #[test]
    fn a_range_has_no_gap() {
        assert_eq!(
            ranges(&[7, 0, 1, 2, 3, 9, 10, i32::MAX]),
            "0–3, 7, 9, 10, 2147483647"
        );
    }
}
