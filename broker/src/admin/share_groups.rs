//! Share group metrics for the partitions that this broker leads.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use node::metrics::{GROUPS_MAX, IDLE_SHARE_GROUPS_MAX, Snapshot};
use shard::shares::GroupUsage;
use shard::{Router, Shard, ShardGone};
use types::LeanSort;

/// How long a group keeps its metrics after its work. Several scrapes must see the last values.
const SHOWN_UNUSED_FOR: Duration = Duration::from_secs(15 * 60);

pub async fn collect(main: &Router, out: &mut Snapshot) -> Result<(), ShardGone> {
    let mut groups: BTreeMap<Arc<str>, GroupUsage> = BTreeMap::new();
    let usage = |shard: Rc<Shard>| async move { shard.share_partitions.usage(&shard) };
    for part in main.everywhere(usage).await {
        for (group, usage) in part? {
            groups
                .entry(group)
                .and_modify(|sum| sum.add(&usage))
                .or_insert(usage);
        }
    }
    for (group, usage) in shown(groups) {
        let group = &*group;
        out.gauge(
            "share_group_records_in_flight",
            "Records that members of a share group have, and have not acknowledged yet.",
            &[("group", group)],
            usage.in_flight as f64,
        );
        out.counter(
            "share_group_records_redelivered",
            "Deliveries of records that a share group had got before.",
            &[("group", group)],
            usage.redelivered,
        );
        for (cause, count) in [
            ("rejected", usage.archived.rejected),
            ("delivery_limit", usage.archived.delivery_limit),
        ] {
            out.counter(
                "share_group_records_archived",
                "Records that a share group does not get again although no member accepted them, by cause.",
                &[("group", group), ("cause", cause)],
                count,
            );
        }
    }
    Ok(())
}

/// The groups that work on this broker, and then those that have worked here last.
fn shown(groups: BTreeMap<Arc<str>, GroupUsage>) -> Vec<(Arc<str>, GroupUsage)> {
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.retain(|(_, usage)| usage.unused_for < Some(SHOWN_UNUSED_FOR));
    groups.lean_sort_by_key(|(_, usage)| usage.unused_for);
    let working = groups.partition_point(|(_, usage)| usage.unused_for.is_none());
    groups.truncate(GROUPS_MAX.min(working + IDLE_SHARE_GROUPS_MAX));
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: jobs that each have a group of their own fill the page, and push out the working groups.
    #[test]
    fn groups_leave_the_page_after_their_work() {
        let group = |name: &str, unused_seconds: Option<u64>| {
            let usage = GroupUsage {
                unused_for: unused_seconds.map(Duration::from_secs),
                ..GroupUsage::default()
            };
            (Arc::<str>::from(name), usage)
        };
        let names =
            |groups| -> Vec<String> { shown(groups).iter().map(|(name, _)| name.to_string()).collect() };
        let mut groups = BTreeMap::from([
            group("old", Some(900)),
            group("recent", Some(5)),
            group("working", None),
        ]);
        assert_eq!(names(groups.clone()), ["working", "recent"]);
        groups.extend((0..GROUPS_MAX).map(|number| group(&format!("job-{number}"), Some(60))));
        let found = names(groups);
        assert_eq!(found.len(), 1 + IDLE_SHARE_GROUPS_MAX);
        assert_eq!(found[..2], ["working", "recent"]);
    }
}
