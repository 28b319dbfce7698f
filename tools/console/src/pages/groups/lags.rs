//! The lag of all groups, summed up by group and by topic.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::iter::Sum;
use std::rc::Rc;

use client::{GroupLag, GroupType, LagPoint, PartitionLag};
use futures_util::future::join;
use maud::{Output, ToHtml, html};
use net::lag::Lookup;
use operations::number;
use types::LeanCollect;

use super::history::{History, TREND_MS};
use super::time_lag::TimeLag;
use crate::failure::Failure;
use crate::html;
use crate::recent::Question;
use crate::visit::Visit;

/// The lag of some partitions.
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
    /// The time lag of each group: over all its topics, and for each topic.
    times: BTreeMap<String, (TimeLag, BTreeMap<String, TimeLag>)>,
    /// The brokers' samples before the first look. The session's history continues them.
    pasts: Rc<Pasts>,
}

type Pasts = BTreeMap<String, Vec<LagPoint>>;

impl Question for AllLags {
    async fn ask(visit: &Visit, earlier: Option<Rc<AllLags>>) -> Result<AllLags, Failure> {
        let all = visit.cluster.permitted_lags().await?.groups;
        let partitions = all.iter().flat_map(|found| &found.partitions);
        let (oldest, pasts) = join(visit.cluster.time_lags(partitions, Lookup::AllLogs), async {
            match earlier {
                Some(earlier) => earlier.pasts.clone(),
                None => Rc::new(pasts(visit, &all).await),
            }
        })
        .await;
        let times = all.iter().map(
            |GroupLag {
                 group, partitions, ..
             }| {
                let topics = partitions.chunk_by(|one, next| one.topic == next.topic);
                let topics =
                    topics.map(|of_topic| (of_topic[0].topic.clone(), TimeLag::of(of_topic, &oldest)));
                (
                    group.id.clone(),
                    (TimeLag::of(partitions, &oldest), topics.lean_collect()),
                )
            },
        );
        let times = times.lean_collect();
        let mut groups = BTreeMap::new();
        let mut topics: BTreeMap<String, Vec<(String, Lag)>> = BTreeMap::new();
        for found in all {
            for of_topic in found.partitions.chunk_by(|one, next| one.topic == next.topic) {
                let readers = topics.entry(of_topic[0].topic.clone()).or_default();
                readers.push((found.group.id.clone(), Lag::of(of_topic)));
            }
            let mut lag = Lag::of(&found.partitions);
            lag.is_partial |= found.has_hidden_topics;
            groups.insert(found.group.id, (found.group.state, lag));
        }
        let all = AllLags {
            groups,
            topics,
            times,
            pasts,
        };
        let lags = all
            .groups
            .iter()
            .map(|(id, (_, lag))| (id.as_str(), *lag, all.time_of(id)));
        visit.memory.of::<History>().record(reactor::wall_ms(), lags);
        Ok(all)
    }
}

/// A broker answers for a limited number of groups, so those with the largest lag come first.
async fn pasts(visit: &Visit, groups: &[GroupLag]) -> Pasts {
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_cached_key(|found| Reverse(Lag::of(&found.partitions).records));
    let asked = groups.iter().map(|GroupLag { group, .. }| {
        let is_shared = group.kind.eq_ignore_ascii_case(GroupType::Share.name());
        (group.id.as_str(), (!is_shared).then_some(group.coordinator))
    });
    visit
        .cluster
        .lag_histories(&Vec::from_iter(asked), TREND_MS.cast_unsigned())
        .await
}

impl AllLags {
    pub fn of_group(&self, group: &str) -> Lag {
        self.groups.get(group).map(|(_, lag)| *lag).unwrap_or_default()
    }

    pub fn time_of(&self, group: &str) -> TimeLag {
        self.times
            .get(group)
            .map_or(TimeLag::UNKNOWN, |(time, _)| time.beside(self.of_group(group)))
    }

    pub fn time_in_topic(&self, group: &str, topic: &str) -> TimeLag {
        let time = self.times.get(group).and_then(|(_, topics)| topics.get(topic));
        time.copied().unwrap_or(TimeLag::UNKNOWN)
    }

    pub fn past_of(&self, group: &str) -> &[LagPoint] {
        self.pasts.get(group).map(Vec::as_slice).unwrap_or_default()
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
        let lags = partitions.iter().map(|partition| Lag {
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

impl ToHtml for Lag {
    fn append_html_to(&self, output: &mut Output) {
        output.push(match self.records {
            None => html::none(),
            Some(records) if self.is_partial => {
                html! { span title="Some partitions have no leader that answers, or you may not describe their topic" { "at least " (number::grouped(records)) } }
            }
            Some(0) => html! { span.muted { "0" } },
            Some(records) => html! { (number::grouped(records)) },
        });
    }
}
