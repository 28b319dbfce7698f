//! How much of the state of its tasks each member has on its disk. The coordinator does not store it: members tell it
//! again.

use std::collections::BTreeMap;
use std::sync::Arc;

use wire::messages::TaskOffset;

/// Sums of the offsets of the changelog partitions of each task, by subtopology and partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::group) struct TaskOffsets(BTreeMap<String, BTreeMap<i32, i64>>);

impl TaskOffsets {
    /// `None`: a task is named twice.
    pub(super) fn new(reported: &[TaskOffset]) -> Option<TaskOffsets> {
        let mut offsets = TaskOffsets::default();
        for (subtopology, partition, offset) in reported {
            let tasks = offsets.0.entry(subtopology.clone()).or_default();
            if tasks.insert(*partition, *offset).is_some() {
                return None;
            }
        }
        Some(offsets)
    }

    pub(super) fn get(&self, (subtopology, partition): (&str, i32)) -> Option<i64> {
        self.0.get(subtopology)?.get(&partition).copied()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = ((&str, i32), i64)> {
        self.0.iter().flat_map(|(subtopology, tasks)| {
            tasks
                .iter()
                .map(|(partition, offset)| ((subtopology.as_str(), *partition), *offset))
        })
    }

    fn listed(&self) -> Vec<TaskOffset> {
        self.iter()
            .map(|((subtopology, partition), offset)| (subtopology.to_owned(), partition, offset))
            .collect()
    }
}

#[derive(Clone, Debug, Default)]
struct Reported {
    offsets: TaskOffsets,
    end_offsets: TaskOffsets,
}

/// The task offsets that the members have reported.
#[derive(Clone, Debug, Default)]
pub(in crate::group) struct Progress(BTreeMap<Arc<str>, Reported>);

impl Progress {
    /// `None`: unchanged.
    pub(super) fn report(
        &mut self,
        member: &Arc<str>,
        offsets: Option<TaskOffsets>,
        end_offsets: Option<TaskOffsets>,
    ) {
        if offsets.is_none() && end_offsets.is_none() {
            return;
        }
        let reported = self.0.entry(member.clone()).or_default();
        if let Some(offsets) = offsets {
            reported.offsets = offsets;
        }
        if let Some(end_offsets) = end_offsets {
            reported.end_offsets = end_offsets;
        }
    }

    pub(super) fn forget(&mut self, member: &str) {
        self.0.remove(member);
    }

    /// Forgets members whose join was taken back.
    pub(super) fn retain(&mut self, is_member: impl Fn(&str) -> bool) {
        self.0.retain(|id, _| is_member(id));
    }

    pub(super) fn offsets(&self, member: &str) -> TaskOffsets {
        self.0
            .get(member)
            .map(|reported| reported.offsets.clone())
            .unwrap_or_default()
    }

    /// The offsets and the end offsets that a member has last reported.
    pub(super) fn described(&self, member: &str) -> (Vec<TaskOffset>, Vec<TaskOffset>) {
        let reported = self.0.get(member);
        reported
            .map(|reported| (reported.offsets.listed(), reported.end_offsets.listed()))
            .unwrap_or_default()
    }
}
