//! Whether a local topic may become the mirror because it is empty, as after a tool such as Terraform has created it.

use types::Offset;

use crate::Problem;

/// The content of a local topic, as its leaders have reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicContent {
    /// No partition has ever had a record.
    Empty,
    Written,
    Unknown,
}

impl TopicContent {
    /// For each partition: its log end if that is known, and whether all its replicas are in sync. A former leader outside the ISR may
    /// have records, and would later take them for the source's records of the same epoch.
    pub fn of(partitions: impl Iterator<Item = (Option<Offset>, bool)>) -> TopicContent {
        let mut content = TopicContent::Empty;
        for (end, is_in_sync) in partitions {
            match end {
                Some(end) if end > Offset::ZERO => return TopicContent::Written,
                Some(_) if is_in_sync => {}
                Some(_) | None => content = TopicContent::Unknown,
            }
        }
        content
    }
}

/// `taken` is the problem of a topic with records. The counts are those of the partitions.
pub fn judge_empty(
    content: TopicContent,
    local_count: usize,
    source_count: usize,
    taken: Problem,
) -> Result<(), Problem> {
    let cause = match content {
        TopicContent::Written => return Err(taken),
        _ if local_count > source_count => format!(
            "A local topic has this name. It has {local_count} partitions instead of {source_count}, so keys would move to other partitions."
        ),
        TopicContent::Empty => return Ok(()),
        TopicContent::Unknown => "A local topic has this name. If it is empty, the link adopts it when all its replicas are in sync and \
                             their brokers are upgraded."
            .to_owned(),
    };
    Err(Problem { cause, ..taken })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProblemKind;
    use crate::observed::fixtures::problem;

    /// Breaks in production: local records get mixed with the source's, or keys hash to other partitions after the move.
    #[test]
    fn only_a_topic_that_is_surely_empty_and_fits_is_adopted() {
        let is_adopted = |end: Option<i64>, is_in_sync, source_count| {
            let content =
                TopicContent::of([(end.map(Offset), is_in_sync), (Some(Offset::ZERO), true)].into_iter());
            judge_empty(content, 2, source_count, problem(ProblemKind::NameTaken)).is_ok()
        };
        assert!(is_adopted(Some(0), true, 2) && is_adopted(Some(0), true, 3));
        assert!(!is_adopted(Some(0), true, 1) && !is_adopted(Some(0), false, 2));
        assert!(!is_adopted(Some(1), true, 2) && !is_adopted(None, true, 2));
    }
}
