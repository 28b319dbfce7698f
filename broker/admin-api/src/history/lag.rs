//! The recent lag of the groups that this broker coordinates, so that a chart has a past when somebody first looks.
//!
//! Each topic of a group has its own series, because a viewer may be allowed to describe only some of them. A series stores only
//! changes, so an idle group takes one point.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use net::lag::{Oldest, Sample};
use node::metrics::Snapshot;
use reactor::Instant;

const KEPT: Duration = Duration::from_secs(3600);
/// Points of all series together, with 48 bytes each. Beyond it, the history gets shorter.
const POINTS_MAX: usize = 40_000;
/// Further groups have no history. If all these series change all the time, each keeps ten points.
const SERIES_MAX: usize = 4_000;

/// The lag of a group in one topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Backlog {
    pub records: u64,
    pub oldest: Oldest,
}

impl Backlog {
    pub fn and(self, other: Backlog) -> Backlog {
        Backlog {
            records: self.records.saturating_add(other.records),
            oldest: self.oldest.and(other.oldest),
        }
    }
}

/// By topic. `None`: the leader of a partition did not answer.
pub type GroupBacklog = BTreeMap<String, Option<Backlog>>;

/// The main thread writes it, and a shard reads it when a client asks.
#[derive(Debug, Default)]
pub struct LagHistory(Mutex<Kept>);

#[derive(Debug, Default)]
struct Kept {
    /// The times of the samples, oldest first, also by the wall clock.
    times: VecDeque<(Instant, i64)>,
    groups: BTreeMap<String, BTreeMap<String, Series>>,
    is_scraped: bool,
}

/// Each point holds until the next one.
type Series = VecDeque<(Instant, Option<Backlog>)>;

impl LagHistory {
    /// Adds a sample of all groups, and forgets the others. Returns whether a lag has changed.
    pub fn add(&self, now: Instant, wall_ms: i64, mut sampled: Vec<(String, GroupBacklog)>) -> bool {
        let kept = &mut *self.lock();
        let mut earlier = std::mem::take(&mut kept.groups);
        // New groups must not displace a history.
        sampled.sort_by_cached_key(|(group, _)| !earlier.contains_key(group));
        let (mut room, mut has_changed) = (SERIES_MAX, false);
        for (group, backlogs) in sampled {
            // With only some of its topics, a group would seem to have less lag.
            let Some(left) = room.checked_sub(backlogs.len()) else {
                continue;
            };
            room = left;
            let mut topics = earlier.remove(&group).unwrap_or_default();
            topics.retain(|topic, _| backlogs.contains_key(topic));
            for (topic, backlog) in backlogs {
                let series = topics.entry(topic).or_default();
                if series.back().is_none_or(|(_, last)| *last != backlog) {
                    series.push_back((now, backlog));
                    has_changed = true;
                }
            }
            kept.groups.insert(group, topics);
        }
        kept.times.push_back((now, wall_ms));
        kept.shorten(now);
        has_changed
    }

    /// The samples of the last `span`, oldest first, summed over the visible topics. Leaves out those with an unknown part, which
    /// would look like a consumer that has caught up.
    pub fn of(
        &self,
        group: &str,
        now: Instant,
        span: Duration,
        is_visible: impl Fn(&str) -> bool,
    ) -> Vec<Sample> {
        let kept = self.lock();
        let topics = kept.groups.get(group).into_iter().flatten();
        let visible = Vec::from_iter(topics.filter(|(topic, _)| is_visible(topic)));
        let sample = |(at, wall_ms): &(Instant, i64)| {
            let points = visible.iter().filter_map(|(_, series)| {
                let count = series.partition_point(|(since, _)| since <= at);
                series.get(count.checked_sub(1)?).map(|(_, backlog)| *backlog)
            });
            let sum = points.reduce(|sum, next| Some(sum?.and(next?)))??;
            Some(Sample {
                ago_ms: now.saturating_since(*at).as_millis() as u64,
                records: sum.records,
                age_ms: sum.oldest.exact_age_ms(*wall_ms),
            })
        };
        let recent = kept
            .times
            .iter()
            .filter(|(at, _)| now.saturating_since(*at) <= span);
        recent.filter_map(sample).collect()
    }

    /// Adds the time lags of the last sample to a scrape.
    pub fn collect(&self, out: &mut Snapshot) {
        self.visit_last_ages(&mut |group, topic, age| {
            out.peak(
                "group_lag_seconds",
                "Age of the oldest record that a group has not committed.",
                &[("group", group), ("topic", topic)],
                age.as_secs_f64(),
            );
        });
    }

    /// Whether a scrape has wanted the samples.
    pub fn is_scraped(&self) -> bool {
        self.lock().is_scraped
    }

    /// The ages count up to the sample, because the group may have moved on since. An age that is known only as a lower bound is
    /// visited too: the group is then furthest behind, and an alert must not fall silent.
    fn visit_last_ages(&self, visit: &mut dyn FnMut(&str, &str, Duration)) {
        let mut kept = self.lock();
        kept.is_scraped = true;
        let Some((_, wall_ms)) = kept.times.back() else {
            return;
        };
        for (group, topics) in &kept.groups {
            for (topic, series) in topics {
                let backlog = series.back().and_then(|(_, backlog)| *backlog);
                if let Some(age_ms) = backlog.and_then(|backlog| backlog.oldest.age_ms(*wall_ms)) {
                    visit(group, topic, Duration::from_millis(age_ms));
                }
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Kept {
    /// Drops the oldest samples until the history is within its bounds.
    fn shorten(&mut self, now: Instant) {
        self.times.retain(|(at, _)| now.saturating_since(*at) <= KEPT);
        while let Some((first, _)) = self.times.front().copied() {
            let mut point_count = 0;
            for series in self.groups.values_mut().flat_map(BTreeMap::values_mut) {
                while series.get(1).is_some_and(|(since, _)| *since <= first) {
                    series.pop_front();
                }
                series.shrink_to(2 * series.len());
                point_count += series.len();
            }
            if point_count <= POINTS_MAX {
                return;
            }
            self.times.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Instant {
        Instant::from_nanos(second * 1_000_000_000)
    }

    fn backlog(records: u64, timestamp_ms: i64) -> Option<Backlog> {
        let oldest = Oldest::at(timestamp_ms);
        Some(Backlog { records, oldest })
    }

    fn add(history: &LagHistory, second: u64, topics: &[(&str, Option<Backlog>)]) -> bool {
        let topics = topics
            .iter()
            .map(|(topic, backlog)| ((*topic).to_owned(), *backlog));
        history.add(
            at(second),
            second as i64 * 1000,
            vec![("g".to_owned(), topics.collect())],
        )
    }

    fn point_count(history: &LagHistory) -> usize {
        let kept = history.lock();
        kept.groups
            .values()
            .flat_map(BTreeMap::values)
            .map(Series::len)
            .sum()
    }

    /// Breaks in production: a viewer learns of a topic without DESCRIBE, or the chart falls because a leader is down.
    #[test]
    fn a_sample_sums_the_visible_topics_or_is_missing() {
        let history = LagHistory::default();
        add(&history, 10, &[("open", backlog(5, 8000))]);
        add(
            &history,
            20,
            &[("open", backlog(5, 8000)), ("secret", backlog(70, 1000))],
        );
        add(&history, 30, &[("open", backlog(6, 8000)), ("secret", None)]);
        let of = |is_visible: fn(&str) -> bool| {
            let samples = history.of("g", at(30), KEPT, is_visible).into_iter();
            Vec::from_iter(samples.map(|one| (one.ago_ms, one.records, one.age_ms.unwrap())))
        };
        assert_eq!(of(|_| true), [(20_000, 5, 2000), (10_000, 75, 19_000)]);
        assert_eq!(
            of(|topic| topic == "open"),
            [(20_000, 5, 2000), (10_000, 5, 12_000), (0, 6, 22_000)]
        );
        assert_eq!(of(|_| false), []);
    }

    /// Breaks in production: the alert on a stuck group never fires, or one on a lost leader reports that the group has caught up.
    #[test]
    fn the_metric_has_the_known_ages_of_the_last_sample() {
        let history = LagHistory::default();
        let with = |oldest| Some(Backlog { records: 1, oldest });
        let topics = [
            ("closed", with(Oldest::UNKNOWN)),
            ("done", Some(Backlog::default())),
            ("leaderless", None),
            ("stuck", backlog(5, 8000)),
            ("tiered", with(Oldest::at(1000).and(Oldest::UNKNOWN))),
        ];
        add(&history, 10, &topics);
        add(&history, 70, &topics);
        let mut ages = Vec::new();
        history.visit_last_ages(&mut |_, topic, age| ages.push(format!("{topic} {}", age.as_secs())));
        assert_eq!(ages, ["done 0", "stuck 62", "tiered 69"]);
    }

    /// Breaks in production: an abandoned group fills the memory, loses its history after an hour, or outlives its deletion.
    #[test]
    fn an_idle_group_takes_one_point() {
        let history = LagHistory::default();
        for step in 0..200 {
            assert_eq!(add(&history, step * 60, &[("t", backlog(5, 0))]), step == 0);
        }
        assert_eq!(point_count(&history), 1);
        assert_eq!(history.of("g", at(199 * 60), KEPT * 2, |_| true).len(), 61);
        history.add(at(200 * 60), 0, Vec::new());
        assert_eq!(point_count(&history), 0);
    }

    /// Breaks in production: a client that creates groups in a loop fills the memory, or erases the history of the others.
    #[test]
    fn many_groups_share_the_bounds() {
        let history = LagHistory::default();
        for step in 0..14 {
            let first = if step == 0 { 9_000 } else { 4_000 };
            let group = |id: u32| (id.to_string(), [("t".to_owned(), backlog(step, 0))].into());
            history.add(at(step), 0, (first..=9_000).map(group).collect());
        }
        assert_eq!(point_count(&history), POINTS_MAX);
        let samples = history.of("9000", at(13), KEPT, |_| true);
        assert_eq!(
            Vec::from_iter(samples.iter().map(|one| one.records)),
            Vec::from_iter(4..14)
        );
    }
}
