//! The report of `ringlog mirror promote --dry-run`. The JSON of the command has these keys.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use types::ProducerId;

use crate::promotion::{STILL, copy_problem, level_end, source_logs};
use crate::{ObservedMirror, SourceEnds, listed};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rehearsal {
    pub link: String,
    /// The topics that would become writable.
    pub topics: Vec<String>,
    /// A promotion would be refused, or would wait. The command then fails.
    pub blockers: Vec<Concern>,
    /// A promotion would end, but clients may miss these afterwards.
    pub warnings: Vec<Concern>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Concern {
    pub kind: ConcernKind,
    /// The topic, group, user, setting or link.
    pub name: String,
    /// Whole sentences, or empty. They may quote the source.
    pub detail: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ConcernKind {
    ActiveProducer,
    OpenTransaction,
    /// The mirror lags or has stopped, or the source's end is unknown.
    NotCopied,
    /// The link selects the topic, but it can get no mirror.
    TopicLeftBehind,
    DeniedGroup,
    /// The group has offsets for the topics, but the link does not select it.
    GroupLeftBehind,
    MissingUser,
    BrokerSetting,
    /// Any other concern, including the kinds of later releases.
    #[serde(other)]
    Other,
}

impl ConcernKind {
    pub fn of(self, name: &str, detail: impl Into<String>) -> Concern {
        Concern {
            kind: self,
            name: name.to_owned(),
            detail: detail.into(),
        }
    }
}

impl Rehearsal {
    /// Judges a mirror as a promotion does, by two readings of the source that lie [`STILL`] apart. It lists all reasons to wait, while a
    /// promotion names only the first.
    pub fn add_mirror(
        &mut self,
        mirror: &ObservedMirror,
        [earlier, later]: [&SourceEnds; 2],
        transactional_ids: &BTreeMap<ProducerId, String>,
    ) {
        let mut block = |kind: ConcernKind, detail: String| self.blockers.push(kind.of(&mirror.name, detail));
        let (earlier, logs) = match (source_logs(earlier, mirror), source_logs(later, mirror)) {
            (Ok(earlier), Ok(later)) => (earlier, later),
            (_, Err(reason)) | (Err(reason), _) => return block(ConcernKind::NotCopied, reason),
        };
        let (mut written, mut open, mut lack) = (Vec::new(), Vec::new(), copy_problem(mirror));
        for (at, partition) in mirror.partitions.iter().enumerate() {
            let (index, end, stable_end) = (partition.index, logs.ends[at], logs.stable_ends[at]);
            let is_written = end != earlier.ends[at];
            written.extend(is_written.then_some(index));
            // The two ends come from two requests, so they also differ while producers write without transactions.
            if stable_end < earlier.ends[at] {
                let producers = partition
                    .progress
                    .iter()
                    .flat_map(|progress| &progress.open_transactions);
                let owners = listed(producers.map(|id| match transactional_ids.get(id) {
                    Some(name) => format!("transactional id {name}"),
                    None => format!("producer {id}"),
                }));
                let owners = if owners.is_empty() {
                    owners
                } else {
                    format!(" ({owners})")
                };
                open.push(format!("partition {index} from offset {stable_end}{owners}"));
            } else if !is_written {
                lack = lack.or_else(|| level_end(partition, end, stable_end).err());
            }
            // A busy partition is never level. But if it lacks even the earlier end, the producers would have to wait for the copy.
            let copied = partition.progress.as_ref().map(|progress| progress.end);
            if copied < Some(earlier.ends[at]) {
                lack = lack.or_else(|| level_end(partition, end, end).err());
            }
        }
        if !written.is_empty() {
            block(
                ConcernKind::ActiveProducer,
                format!(
                    "Records have arrived within {} s in partition {}.",
                    STILL.as_secs(),
                    listed(written)
                ),
            );
        }
        if !open.is_empty() {
            block(
                ConcernKind::OpenTransaction,
                format!("A transaction is open in {}.", listed(open)),
            );
        }
        if let Some(reason) = lack {
            block(ConcernKind::NotCopied, reason);
        }
    }
}

#[cfg(test)]
mod tests {
    use config::MirrorPhase;
    use types::Offset;

    use super::*;
    use crate::SourceLogs;
    use crate::observed::fixtures::{logs, mirror, progress};

    fn blockers(mirror: &ObservedMirror, readings: [SourceLogs; 2]) -> Vec<Concern> {
        let ends = readings.map(|logs| SourceEnds::from([("t".to_owned(), Ok(logs))]));
        let mut report = Rehearsal::default();
        report.add_mirror(
            mirror,
            ends.each_ref(),
            &BTreeMap::from([(ProducerId(7), "sink".to_owned())]),
        );
        report.blockers
    }

    /// Breaks in production: the operator stops the producers while the first copy is hours behind.
    #[test]
    fn a_busy_partition_shows_its_lag() {
        let mirror = mirror("t", MirrorPhase::Copying, &[5]);
        let last = |earlier| blockers(&mirror, [logs(&[earlier]), logs(&[9])]).pop().unwrap();
        assert_eq!(last(5).kind, ConcernKind::ActiveProducer);
        assert_eq!(last(6).kind, ConcernKind::NotCopied);
    }

    /// Breaks in production: the operator stops the producers, and only then learns of a hanging transaction.
    #[test]
    fn one_reason_does_not_hide_another() {
        use ConcernKind::{ActiveProducer, NotCopied, OpenTransaction};
        let mut mirror = mirror("t", MirrorPhase::Copying, &[5, 5]);
        assert_eq!(blockers(&mirror, [logs(&[5, 5]), logs(&[5, 5])]), []);
        assert_eq!(blockers(&mirror, [logs(&[5]), logs(&[5, 5])])[0].kind, NotCopied);
        progress(&mut mirror, 0).open_transactions = vec![ProducerId(7)];
        let mut later = logs(&[6, 9]);
        later.stable_ends[0] = Offset(3);
        let found = blockers(&mirror, [logs(&[5, 9]), later]);
        assert_eq!(
            Vec::from_iter(found.iter().map(|one| one.kind)),
            [ActiveProducer, OpenTransaction, NotCopied]
        );
        assert!(found[1].detail.contains("offset 3 (transactional id sink)"));
    }
}
