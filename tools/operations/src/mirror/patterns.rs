//! The patterns that select the topics and groups of a link, as users type them.
//!
//! A link also selects later topics, so a pattern that matches nothing is valid. A list that was read as one pattern would therefore
//! go unnoticed: the link would leave topics behind, or copy those that it should exclude.

use crate::Error;

/// The punctuation of topic names and of regular expressions.
const PUNCTUATION: &str = "._-^$|?*+():<>";

/// No topic's name has a comma or a blank, so these separate patterns.
pub fn of_topics(typed: &[String]) -> Result<Vec<String>, Error> {
    let mut patterns = Vec::new();
    for text in typed {
        let invalid = |why: String| Error::Usage(format!("invalid list of topics {text:?}: {why}"));
        let is_foreign = |found: char| {
            !(found.is_ascii_alphanumeric()
                || found.is_whitespace()
                || found == ','
                || PUNCTUATION.contains(found))
        };
        if let Some((_, found)) = bare_chars(text).find(|(_, found)| is_foreign(*found)) {
            return Err(invalid(format!(
                "no topic's name has {found:?}; separate the patterns with commas"
            )));
        }
        for part in split(text, |found| found == ',') {
            let (words, count) = (split(part, char::is_whitespace), patterns.len());
            patterns.extend(
                words
                    .into_iter()
                    .filter(|word| !word.is_empty())
                    .map(str::to_owned),
            );
            // Without any pattern, a link selects all topics.
            if patterns.len() == count {
                return Err(invalid("a pattern is empty".to_owned()));
            }
        }
    }
    Ok(patterns)
}

/// A group's id may have a comma, so nothing tells a list from one id.
pub fn of_groups(typed: &[String]) -> Result<Vec<String>, Error> {
    let has_comma = |text: &&String| bare_chars(text).any(|(_, found)| found == ',');
    match typed.iter().find(has_comma) {
        None => Ok(typed.to_vec()),
        Some(text) => Err(Error::Usage(format!(
            "ambiguous pattern of groups {text:?}: repeat --group for several patterns, or write [,] for a comma in an id"
        ))),
    }
}

fn split(text: &str, is_separator: fn(char) -> bool) -> Vec<&str> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, separator) in bare_chars(text).filter(|(_, found)| is_separator(*found)) {
        parts.push(&text[start..at]);
        start = at + separator.len_utf8();
    }
    parts.push(&text[start..]);
    parts
}

/// The characters with their positions, except escaped ones, classes such as `[a,b]`, and repetitions such as `{1,3}`.
fn bare_chars(text: &str) -> impl Iterator<Item = (usize, char)> {
    let (mut depth, mut is_escaped) = (0_usize, false);
    text.char_indices().filter(move |(_, found)| {
        match found {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = true,
            '[' | '{' => depth += 1,
            ']' | '}' if depth > 0 => depth -= 1,
            _ => return depth == 0,
        }
        false
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topics(text: &str) -> Option<Vec<String>> {
        of_topics(&[text.to_owned()]).ok()
    }

    /// Breaks in production: `events, logs` selects only `logs`, or `--exclude salaries,cards` excludes nothing.
    #[test]
    fn commas_and_blanks_separate_the_patterns_of_topics() {
        for text in [
            "events, logs",
            "events,logs",
            " events\tlogs ",
            "events ,\u{a0}logs",
        ] {
            assert_eq!(topics(text).unwrap(), ["events", "logs"], "{text}");
        }
        assert_eq!(
            topics(r"eu-\d{1,3},(?i:pay|buy)\.[^, ]+").unwrap(),
            [r"eu-\d{1,3}", r"(?i:pay|buy)\.[^, ]+"]
        );
    }

    /// Breaks in production: a slip selects all topics, or none, and the link says nothing.
    #[test]
    fn a_list_that_cannot_be_meant_is_rejected() {
        for text in ["", " ", ",", "events,", "a,,b", "a;b", "\"a\"", "'a'"] {
            assert_eq!(topics(text), None, "{text}");
        }
        let groups = |text: &str| of_groups(&[text.to_owned()]).ok();
        assert_eq!(groups("billing, audit"), None);
        for text in ["my group", "a[,]b", "g{1,2}"] {
            assert_eq!(groups(text).unwrap(), [text]);
        }
    }
}
