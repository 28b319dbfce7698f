//! Recognises the misspelled names that must stop the start: the default of the intended property would admit strangers, or would delete
//! or misplace records.

use super::property::Owner;
use super::scope;

/// The properties that decide how long and where records are kept, by the beginning of their names. A remedy names the whole group,
/// because a guess could change the unit.
const DATA_PROPERTIES: &[(&str, &[&str])] = &[
    (
        "log.retention",
        &[
            "log.retention.ms",
            "log.retention.minutes",
            "log.retention.hours",
            "log.retention.bytes",
        ],
    ),
    ("log.cleanup.policy", &["log.cleanup.policy"]),
    ("offsets.retention", &["offsets.retention.minutes"]),
    ("log.dir", &["log.dirs"]),
    ("ringlog.journal.dir", &["ringlog.journal.dir"]),
];

/// Two swapped letters count as two errors.
const TYPING_ERRORS_MAX: usize = 2;

/// The one of `names` that an unknown name stands for: with typing errors, other separators, a missing or longer end, or a damaged
/// prefix.
pub(super) fn resembled(
    unknown: &str,
    names: impl Iterator<Item = &'static str> + Clone,
) -> Option<&'static str> {
    let name = normalized(unknown);
    let has_prefix = name.starts_with("listen");
    let ends = name.match_indices('.').filter(|_| has_prefix);
    let mut candidates = std::iter::once(name.as_str()).chain(ends.map(|(at, _)| &name[at + 1..]));
    candidates.find_map(|text| {
        names.clone().find(|known| {
            text.starts_with(*known)
                || (text.contains('.') && known.starts_with(text))
                || is_within(text, known, TYPING_ERRORS_MAX)
        })
    })
}

/// The group of [`DATA_PROPERTIES`] that an unknown name stands for: with typing errors, other separators, another last word, or
/// without the prefix, as in a topic's config. Vendors have properties with further words, so those do not count.
pub(super) fn misspelled_data_property(name: &str) -> Option<&'static [&'static str]> {
    if scope::find(Owner::Broker, name).is_some() {
        return None;
    }
    let text = normalized(name);
    let found = DATA_PROPERTIES.iter().find(|(stem, names)| {
        let end = text.strip_prefix(*stem);
        end.is_some_and(|end| !end.trim_start_matches('.').contains('.'))
            || names.iter().any(|known| {
                is_within(&text, known, TYPING_ERRORS_MAX)
                    || known.split_once('.').is_some_and(|(_, rest)| rest == text)
            })
    });
    found.map(|(_, names)| *names)
}

fn normalized(name: &str) -> String {
    name.to_ascii_lowercase().replace(['_', '-'], ".")
}

/// Whether at most `errors` inserted, omitted or replaced characters turn `a` into `b`.
pub(super) fn is_within(a: &str, b: &str, errors: usize) -> bool {
    // The lengths come first, because the distance to a very long line would take minutes.
    a.len().abs_diff(b.len()) <= errors && strsim::levenshtein(a, b) <= errors
}

#[cfg(test)]
mod tests {
    use super::super::{access_properties, table};
    use super::*;

    /// Breaks in production: a property of Kafka without a row here counts as a typing error.
    #[test]
    fn only_typing_errors_resemble_these_properties() {
        for name in access_properties::names() {
            assert!(table::find(Owner::Broker, name).is_some(), "{name}");
        }
        let rows = include_str!("testdata/kafka-4.3.1.tsv").lines();
        for name in rows.filter_map(|row| row.split('\t').nth(1)) {
            let is_known = table::find(Owner::Broker, name).is_some();
            let meant = resembled(name, access_properties::names());
            assert!(is_known || meant.is_none(), "{name}");
            let is_of_topic = table::find(Owner::Topic, name).is_some();
            assert!(is_of_topic || misspelled_data_property(name).is_none(), "{name}");
        }
    }
}
