//! The lag of groups over time, as far as the session's pages have seen it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::hash::{DefaultHasher, Hash, Hasher};

use maud::{Markup, html};

use super::lags::Lag;

/// Limit for the points of all groups together: about a megabyte.
const POINTS_MAX: usize = 64_000;
/// Enough for the width of a chart.
const POINTS_OF_GROUP_MAX: usize = 300;
/// Further groups get no history, until others have expired.
const GROUPS_MAX: usize = 4_000;
const KEPT_MS: i64 = 3_600_000;
/// Several tabs add no more points than one.
const STEP_MS_MIN: i64 = 1000;
/// A trend has no axis, so all trends of a list span the same time.
const TREND_MS: i64 = 120_000;

/// Points in ascending order of time, by the hash of the group's id: an id may be very long.
#[derive(Default)]
pub struct History(RefCell<BTreeMap<u64, Vec<(i64, u64)>>>);

impl History {
    /// Leaves out a partial lag, which would look like a consumer that has caught up.
    pub fn record<'a>(&self, now_ms: i64, lags: impl Iterator<Item = (&'a str, Lag)>) {
        let mut groups = self.0.borrow_mut();
        groups.retain(|_, points| {
            // The clock may have been set back.
            points.retain(|(ms, _)| (now_ms - KEPT_MS..=now_ms).contains(ms));
            !points.is_empty()
        });
        for (id, lag) in lags {
            let key = key(id);
            if let Some(records) = lag.records.filter(|_| !lag.is_partial)
                && (groups.len() < GROUPS_MAX || groups.contains_key(&key))
            {
                let points = groups.entry(key).or_default();
                match points.last_mut() {
                    Some(last) if now_ms - last.0 < STEP_MS_MIN => last.1 = records,
                    _ => points.push((now_ms, records)),
                }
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

    pub fn of(&self, group: &str) -> Vec<(i64, u64)> {
        self.0.borrow().get(&key(group)).cloned().unwrap_or_default()
    }

    /// A small line of the last minutes. Nothing until there are two points.
    pub fn trend(&self, group: &str) -> Markup {
        let start = reactor::wall_ms() - TREND_MS;
        let mut points = self.of(group);
        points.retain(|(ms, _)| *ms >= start);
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
fn thin(points: &mut Vec<(i64, u64)>) {
    let newer = points.split_off(points.len() / 2);
    let higher = |pair: &[(i64, u64)]| pair.iter().rev().max_by_key(|(_, lag)| *lag).copied();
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
                [("g", lag(if step == 7 { 900 } else { 1 }))].into_iter(),
            );
        }
        let points = history.of("g");
        assert!(points.len() <= POINTS_OF_GROUP_MAX && points.is_sorted());
        assert!(points.contains(&(14_000, 900)));
        history.record(1500 * 2000 + KEPT_MS, [].into_iter());
        assert!(history.0.borrow().is_empty());
    }

    #[test]
    fn many_groups_share_the_bound() {
        let history = History::default();
        let ids: Vec<String> = (0..2 * GROUPS_MAX).map(|id| id.to_string()).collect();
        for step in 0..20 {
            history.record(step * 2000, ids.iter().map(|id| (id.as_str(), lag(1))));
        }
        assert!(history.0.borrow().values().map(Vec::len).sum::<usize>() <= POINTS_MAX);
    }
}
