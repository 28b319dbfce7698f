//! The lag of all groups, summed up by group and by topic.

use std::collections::BTreeMap;
use std::iter::Sum;
use std::rc::Rc;

use client::PartitionLag;
use maud::{Markup, Render, html};
use operations::number;

use super::history::History;
use crate::failure::Failure;
use crate::html;
use crate::recent::Question;
use crate::visit::Visit;

/// The lag of some partitions with a commit.
#[derive(Debug, Clone, Copy, Default)]
pub struct Lag {
    /// `None` if no partition's lag is known.
    pub records: Option<u64>,
    pub partition_count: usize,
    /// The lag of some partitions is unknown.
    pub is_partial: bool,
}

pub struct AllLags {
    /// With the state of each group.
    groups: BTreeMap<String, (String, Lag)>,
    /// With the id of each group that reads the topic.
    topics: BTreeMap<String, Vec<(String, Lag)>>,
}

impl Question for AllLags {
    async fn ask(visit: &Visit, _: Option<Rc<AllLags>>) -> Result<AllLags, Failure> {
        let mut groups = BTreeMap::new();
        let mut topics: BTreeMap<String, Vec<(String, Lag)>> = BTreeMap::new();
        for found in visit.cluster.permitted_lags().await?.groups {
            for of_topic in found.partitions.chunk_by(|one, next| one.topic == next.topic) {
                let readers = topics.entry(of_topic[0].topic.clone()).or_default();
                readers.push((found.group.id.clone(), Lag::of(of_topic)));
            }
            groups.insert(found.group.id, (found.group.state, Lag::of(&found.partitions)));
        }
        let lags = groups.iter().map(|(id, (_, lag))| (id.as_str(), *lag));
        visit.memory.of::<History>().record(reactor::wall_ms(), lags);
        Ok(AllLags { groups, topics })
    }
}

impl AllLags {
    pub fn of_group(&self, group: &str) -> Lag {
        self.groups.get(group).map(|(_, lag)| *lag).unwrap_or_default()
    }

    pub fn state_of(&self, group: &str) -> Option<&str> {
        self.groups.get(group).map(|(state, _)| state.as_str())
    }

    pub fn of_topic(&self, topic: &str) -> &[(String, Lag)] {
        self.topics.get(topic).map(Vec::as_slice).unwrap_or_default()
    }
}

impl Lag {
    /// An offset beyond the end of one partition does not make up for the lag of another.
    pub fn of(partitions: &[PartitionLag]) -> Lag {
        let committed = partitions
            .iter()
            .filter(|partition| partition.committed.is_some());
        let lags = committed.map(|partition| Lag {
            records: partition.lag.map(|lag| lag.max(0).cast_unsigned()),
            partition_count: 1,
            is_partial: partition.lag.is_none(),
        });
        lags.sum()
    }
}

impl Sum for Lag {
    fn sum<I: Iterator<Item = Lag>>(lags: I) -> Lag {
        lags.fold(Lag::default(), |sum, lag| Lag {
            records: sum
                .records
                .into_iter()
                .chain(lag.records)
                .reduce(u64::saturating_add),
            partition_count: sum.partition_count + lag.partition_count,
            is_partial: sum.is_partial || lag.is_partial,
        })
    }
}

impl Render for Lag {
    fn render(&self) -> Markup {
        match self.records {
            None => html::none(),
            Some(records) if self.is_partial => {
                html! { span title="Some partitions have no leader that answers" { "at least " (number::grouped(records)) } }
            }
            Some(0) => html! { span.muted { "0" } },
            Some(records) => html! { (number::grouped(records)) },
        }
    }
}
