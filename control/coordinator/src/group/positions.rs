//! The partitions that a group reads, with its offsets, to compute its lag.

use std::collections::BTreeSet;

use types::Offset;

use super::coordinator::GroupCoordinator;
use super::record::GroupKind;

impl GroupCoordinator {
    /// The groups with an offset or a member.
    pub fn reader_ids(&self) -> impl Iterator<Item = &str> {
        let committed = self.offsets.committed();
        let members = self.member_counts();
        let others = members.filter(|(id, count)| *count > 0 && !committed.contains_group(id));
        committed.groups().chain(others.map(|(id, _)| id))
    }

    /// The topics of a group with their partitions, in order and without a copy. A partition without a commit has `None`. Nothing for a
    /// share group: the share coordinators have its positions.
    ///
    /// Members subscribe to whole topics, so their group reads all partitions of those. A group that has never had members reads only
    /// the partitions with a commit.
    pub fn positions(
        &self,
        id: &str,
    ) -> impl Iterator<Item = (&str, impl Iterator<Item = (i32, Option<Offset>)>)> {
        let (image, committed) = (&self.cluster.image, self.offsets.committed());
        let classic = self.groups.get(id).filter(|group| group.is_consumer_group());
        let modern = self
            .modern
            .get(id)
            .filter(|group| group.state.kind != GroupKind::Share);
        let reads_whole_topics = classic.is_some() || modern.is_some();
        let mut topics = BTreeSet::new();
        topics.extend(classic.into_iter().flat_map(|group| group.subscribed_topics()));
        topics.extend(modern.into_iter().flat_map(|group| group.state.input_topics()));
        topics.extend(committed.topics_of(id).map(|(topic, _)| topic));
        topics.into_iter().map(move |topic| {
            let whole = image.topic_by_name(topic).filter(|_| reads_whole_topics);
            let count = whole.map_or(0, |topic| topic.partition_count() as i32);
            let commits = committed.of_topic(id, topic);
            let subscribed = (0..count)
                .map(move |index| (index, commits.and_then(|commits| commits.get(&index)?.position())));
            let others = commits
                .into_iter()
                .flat_map(move |commits| commits.range(count..));
            let others = others.filter_map(|(index, commit)| Some((*index, Some(commit.position()?))));
            (topic, subscribed.chain(others))
        })
    }
}
