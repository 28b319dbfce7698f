//! What share groups do with the records of the partitions that this broker leads.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use super::scrape::everywhere;
use crate::metrics::{GROUPS_MAX, Snapshot};
use crate::shard::{Router, Shard, ShardGone, join_all};
use crate::shares::GroupUsage;

pub async fn collect(main: &Router, out: &mut Snapshot) -> Result<(), ShardGone> {
    let mut groups: BTreeMap<Arc<str>, GroupUsage> = BTreeMap::new();
    let usage = |shard: Rc<Shard>| async move { shard.share_partitions.usage(&shard) };
    for part in join_all(everywhere(main, usage)).await {
        for (group, usage) in part? {
            groups.entry(group).or_default().add(&usage);
        }
    }
    for (group, usage) in groups.into_iter().take(GROUPS_MAX) {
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
