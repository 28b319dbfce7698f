//! Counts what share groups do with their records, for metrics.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use coordinator::share::{AcquiredRecords, ArchivedCounts};
use node::metrics::GROUPS_MAX;
use reactor::Instant;

/// Deliveries of one group's records since this shard first worked for the group.
#[derive(Default)]
pub struct GroupCounters {
    redelivered: Cell<u64>,
    archived: Cell<ArchivedCounts>,
    /// The first scrape that found the group unused.
    unused_since: Cell<Option<Instant>>,
}

impl GroupCounters {
    pub fn add_delivered(&self, acquired: &[AcquiredRecords]) {
        let again = acquired.iter().filter(|records| records.delivery_count > 1);
        let count: usize = again.map(AcquiredRecords::count).sum();
        self.redelivered.set(self.redelivered.get() + count as u64);
    }

    pub fn add_archived(&self, more: ArchivedCounts) {
        let mut archived = self.archived.get();
        archived += more;
        self.archived.set(archived);
    }
}

#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupUsage {
    /// Records that members have now.
    pub in_flight: u64,
    pub redelivered: u64,
    pub archived: ArchivedCounts,
    /// Time since the group has stopped to work here. `None` while it works.
    pub unused_for: Option<Duration>,
}

impl GroupUsage {
    pub fn add(&mut self, other: &GroupUsage) {
        self.in_flight += other.in_flight;
        self.redelivered += other.redelivered;
        self.archived += other.archived;
        self.unused_for = self.unused_for.min(other.unused_for);
    }
}

/// The counters of a shard's share groups. They outlive the members of a group, so that no scrape misses what a short
/// job did.
#[derive(Default)]
pub struct Counters(RefCell<BTreeMap<Arc<str>, Rc<GroupCounters>>>);

impl Counters {
    pub fn of(&self, group: &Arc<str>) -> Rc<GroupCounters> {
        let mut groups = self.0.borrow_mut();
        if let Some(found) = groups.get(group) {
            found.unused_since.set(None);
            return found.clone();
        }
        let counters = Rc::new(GroupCounters::default());
        if groups.len() >= GROUPS_MAX {
            groups.retain(|_, counters| Rc::strong_count(counters) > 1); // in use
        }
        if groups.len() < GROUPS_MAX {
            groups.insert(group.clone(), counters.clone());
        }
        counters
    }

    pub fn usage(&self, now: Instant) -> BTreeMap<Arc<str>, GroupUsage> {
        let groups = self.0.borrow();
        let usage = groups.iter().map(|(group, counters)| {
            let is_unused = Rc::strong_count(counters) == 1;
            let unused_since = is_unused.then(|| counters.unused_since.get().unwrap_or(now));
            counters.unused_since.set(unused_since);
            let usage = GroupUsage {
                in_flight: 0,
                redelivered: counters.redelivered.get(),
                archived: counters.archived.get(),
                unused_for: unused_since.map(|since| now.saturating_since(since)),
            };
            (group.clone(), usage)
        });
        usage.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client that makes up group names fills the memory, or hides the groups in use.
    #[test]
    fn unused_groups_make_room() {
        let counters = Counters::default();
        let in_use = counters.of(&"in use".into());
        for number in 0..GROUPS_MAX * 2 {
            counters.of(&number.to_string().into());
        }
        in_use.add_archived(ArchivedCounts {
            rejected: 3,
            delivery_limit: 0,
        });
        let usage = counters.usage(Instant::default());
        assert!(usage.len() <= GROUPS_MAX, "{}", usage.len());
        assert_eq!(usage.get("in use").unwrap().archived.rejected, 3);
    }

    /// Breaks in production: the metrics of a group vanish before any scrape has seen them, or while it works.
    #[test]
    fn a_group_is_unused_from_the_first_scrape_after_its_work() {
        let (counters, group) = (Counters::default(), Arc::from("job"));
        let unused_for = |seconds| {
            let usage = counters.usage(Instant::default() + Duration::from_secs(seconds));
            usage["job"].unused_for.map(|time| time.as_secs())
        };
        let working = counters.of(&group);
        assert_eq!(unused_for(0), None);
        drop(working);
        assert_eq!([unused_for(100), unused_for(160)], [Some(0), Some(60)]);
        counters.of(&group);
        assert_eq!(unused_for(200), Some(0));
    }
}
