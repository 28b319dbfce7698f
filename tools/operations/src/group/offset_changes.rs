//! Old and new offsets in one line: for the question before a change, and for the error of a change that has failed halfway.

use std::cmp::Reverse;
use std::fmt::{self, Display};

use client::{AskError, Cluster, GroupType, Offsets};
use types::LeanSort;

use crate::Error;
use crate::number::grouped;

/// Further partitions are only counted.
const SHOWN_MAX: usize = 10;

/// The partitions whose offset differs. Those that move farthest ahead come first, because they lose records.
#[derive(Default)]
pub struct OffsetChanges(Vec<Change>);

struct Change {
    partition: String,
    before: Option<i64>,
    after: Option<i64>,
}

impl Change {
    fn distance(&self) -> Option<i64> {
        Some(self.after? - self.before?)
    }
}

impl OffsetChanges {
    /// `prefix` tells the partitions of several groups apart.
    pub fn add<'a>(
        &mut self,
        prefix: &str,
        partitions: impl IntoIterator<Item = &'a (String, i32)>,
        before: &Offsets,
        after: &Offsets,
    ) {
        let changes = partitions.into_iter().map(|key| Change {
            partition: format!("{prefix}{}-{}", key.0, key.1),
            before: before.get(key).copied(),
            after: after.get(key).copied(),
        });
        self.0
            .extend(changes.filter(|change| change.before != change.after));
    }

    /// Asks for the offsets again after a failure: the broker may have taken some partitions, or its response may be lost.
    /// `done` has the earlier steps of the command.
    pub async fn explain<'a>(
        cluster: &Cluster,
        (group, kind): (&str, GroupType),
        partitions: impl IntoIterator<Item = &'a (String, i32)>,
        before: &Offsets,
        mut done: Vec<String>,
        mut cause: AskError,
    ) -> Error {
        let mut changes = OffsetChanges::default();
        match cluster.committed_offsets(group, kind).await {
            Ok(after) => changes.add("", partitions, before, &after),
            Err(_) if cause.leaves_outcome_open() => cause = AskError::OutcomeUnknown(cause.into()),
            Err(_) => {}
        }
        if !changes.0.is_empty() {
            done.push(format!("changed group {group} ({changes})"));
        }
        Error::after(&done, cause)
    }
}

impl Display for OffsetChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("no offset changes");
        }
        let mut changes = Vec::from_iter(&self.0);
        changes.lean_sort_by_key(|change| Reverse(change.distance()));
        let offset = |offset: Option<i64>| offset.map_or("none".to_owned(), |offset| offset.to_string());
        let shown = changes.iter().take(SHOWN_MAX).map(|change| {
            let (before, after) = (offset(change.before), offset(change.after));
            format!("{}: {before} -> {after}", change.partition)
        });
        f.write_str(&Vec::from_iter(shown).join(", "))?;
        if changes.len() > SHOWN_MAX {
            write!(f, ", and {} more", changes.len() - SHOWN_MAX)?;
        }
        for (label, sign) in [("skipped", 1), ("read again", -1)] {
            let distances = changes.iter().filter_map(|change| change.distance());
            let distances = distances.filter(|distance| distance.signum() == sign);
            match distances.map(i64::unsigned_abs).fold(0, u64::saturating_add) {
                0 => {}
                sum => write!(f, "; offsets {label}: {}", grouped(sum))?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(before: &[i64], after: &[i64]) -> String {
        let of = |offsets: &[i64]| -> Offsets {
            (0..)
                .map(|at| ("t".to_owned(), at))
                .zip(offsets.iter().copied())
                .collect()
        };
        let mut changes = OffsetChanges::default();
        changes.add("", of(after).keys(), &of(before), &of(after));
        changes.to_string()
    }

    /// Breaks in production: an operator confirms a replay that moves the group forward.
    #[test]
    fn the_partitions_that_skip_records_come_first() {
        assert_eq!(
            shown(&[9, 5, 400], &[2, 5, 1000, 0]),
            "t-2: 400 -> 1000, t-0: 9 -> 2, t-3: none -> 0; offsets skipped: 600; offsets read again: 7"
        );
        assert_eq!(shown(&[5], &[5]), "no offset changes");
        assert!(shown(&[0; 12], &[1; 12]).ends_with(", and 2 more; offsets skipped: 12"));
    }
}
