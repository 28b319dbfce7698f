//! The lag of groups over time, as far as the session's pages have seen it. It adds detail to the samples of the coordinators, and
//! outlasts a change of the coordinator.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::hash::{DefaultHasher, Hash, Hasher};

use client::LagPoint;
use maud::{Html, html};
use types::LeanSort;

use super::lags::Lag;
use super::time_lag::TimeLag;

/// Limit for the points of all groups together: about a megabyte.
const POINTS_MAX: usize = 32_000;
/// Enough for the width of a chart.
const POINTS_OF_GROUP_MAX: usize = 300;
/// Further groups get no history, until others have expired.
const GROUPS_MAX: usize = 4_000;
pub const KEPT_MS: i64 = 3_600_000;
/// Several tabs add no more points than one.
const STEP_MS_MIN: i64 = 1000;
/// A trend has no axis, so all trends of a list span the same time.
pub const TREND_MS: i64 = 300_000;

/// Points in ascending order of time, by the hash of the group's id: an id may be very long.
#[derive(Default)]
pub struct History(RefCell<BTreeMap<u64, Vec<LagPoint>>>);

impl History {
    /// Leaves out a partial lag, which would look like a consumer that has caught up.
    pub fn record<'a>(&self, now_ms: i64, lags: impl Iterator<Item = (&'a str, Lag, TimeLag)>) {
        let mut groups = self.0.borrow_mut();
        groups.retain(|_, points| {
            // The clock may have been set back.
            points.retain(|point| (now_ms - KEPT_MS..=now_ms).contains(&point.at_ms));
            !points.is_empty()
        });
        for (id, lag, time) in lags {
            let key = key(id);
            if let Some(records) = lag.records.filter(|_| !lag.is_partial)
                && (groups.len() < GROUPS_MAX || groups.contains_key(&key))
            {
                let points = groups.entry(key).or_default();
                let replaced = points.pop_if(|last| now_ms - last.at_ms < STEP_MS_MIN);
                points.push(LagPoint {
                    at_ms: replaced.map_or(now_ms, |replaced| replaced.at_ms),
                    records,
                    age_ms: time.0.exact_age_ms(now_ms),
                });
            }
        }
        let count_max = (POINTS_MAX / groups.len().max(1)).min(POINTS_OF_GROUP_MAX);
        for points in groups.values_mut() {
            while points.len() > count_max {
                thin(points);
            }
            points.shrink_to(count_max + 1);
        }
    }

    /// The session's points among those of the brokers. The session's last point, which the page also shows as a figure, stands for a
    /// whole step. Later samples of the brokers continue the line, because the session records nothing while the lag is partial.
    pub fn of(&self, group: &str, past: &[LagPoint]) -> Vec<LagPoint> {
        let mut points = self.0.borrow().get(&key(group)).cloned().unwrap_or_default();
        let last_step = points
            .last()
            .map_or(0..0, |last| last.at_ms..last.at_ms + STEP_MS_MIN);
        points.extend(past.iter().filter(|point| !last_step.contains(&point.at_ms)));
        points.lean_sort_by_key(|point| point.at_ms);
        points
    }

    /// A small line of the last minutes. Nothing until there are two points.
    pub fn trend(&self, group: &str, past: &[LagPoint]) -> Html {
        let start = reactor::wall_ms() - TREND_MS;
        let recent = self
            .of(group, past)
            .into_iter()
            .filter(|point| point.at_ms >= start);
        let points = Vec::from_iter(recent.map(|point| (point.at_ms, point.records)));
        let [(first_ms, first), .., (last_ms, last)] = points[..] else {
            return html! {};
        };
        let top = points.iter().map(|(_, lag)| *lag).max().unwrap_or(0);
        let line = points.iter().fold(String::new(), |mut line, (ms, lag)| {
            let x = (ms - first_ms) as f64 * 100.0 / (last_ms - first_ms).max(1) as f64;
            let _ = write!(
                line,
                "{x:.0},{:.0} ",
                100.0 - *lag as f64 * 100.0 / top.max(1) as f64
            );
            line
        });
        let is_flat = points.iter().all(|(_, lag)| *lag == top);
        html! {
            svg.trend.idle[is_flat] viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label={ "from " (first) " to " (last) } {
                polyline points=(if is_flat { "0,50 100,50" } else { &line }) {}
            }
        }
    }
}

fn key(id: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    id.hash(&mut hasher);
    hasher.finish()
}

/// Merges pairs of the older half. The higher point stays, so that a peak is never lost.
fn thin(points: &mut Vec<LagPoint>) {
    let newer = points.split_off(points.len() / 2);
    let higher = |pair: &[LagPoint]| pair.iter().rev().max_by_key(|point| point.records).copied();
    *points = points.chunks(2).filter_map(higher).chain(newer).collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lag(records: u64) -> Lag {
        Lag {
            records: Some(records),
            ..Lag::default()
        }
    }

    /// Breaks in production: a page that stays open over night fills the memory, or hides the peak that somebody looks for.
    #[test]
    fn a_long_history_is_bounded_and_keeps_its_peak() {
        let history = History::default();
        for step in 0..1500 {
            history.record(
                step * 2000,
                [("g", lag(if step == 7 { 900 } else { 1 }), TimeLag::UNKNOWN)].into_iter(),
            );
        }
        let points = history.of("g", &[]);
        assert!(points.len() <= POINTS_OF_GROUP_MAX && points.is_sorted_by_key(|point| point.at_ms));
        assert!(
            points
                .iter()
                .any(|point| (point.at_ms, point.records) == (14_000, 900))
        );
        history.record(1500 * 2000 + KEPT_MS, [].into_iter());
        assert!(history.0.borrow().is_empty());
    }

    /// Breaks in production: an open chart stops when the lag becomes partial, or ends with another value than the page's figure.
    #[test]
    fn the_samples_of_the_brokers_continue_the_line() {
        let history = History::default();
        history.record(5000, [("g", lag(7), TimeLag::UNKNOWN)].into_iter());
        let past = [1000, 5500, 15_000].map(|at_ms| LagPoint {
            at_ms,
            records: 1,
            age_ms: None,
        });
        let times = Vec::from_iter(history.of("g", &past).iter().map(|point| point.at_ms));
        assert_eq!(times, [1000, 5000, 15_000]);
    }

    #[test]
    fn many_groups_share_the_bound() {
        let history = History::default();
        let ids: Vec<String> = (0..2 * GROUPS_MAX).map(|id| id.to_string()).collect();
        for step in 0..20 {
            history.record(
                step * 2000,
                ids.iter().map(|id| (id.as_str(), lag(1), TimeLag::UNKNOWN)),
            );
        }
        assert!(history.0.borrow().values().map(Vec::len).sum::<usize>() <= POINTS_MAX);
    }
}
