//! Metrics of the cluster image and the control thread.

use metadata::controller::{InternalTopic, short_topics};
use metadata::image::{ClusterImage, Impairment};
use metadata::service::Elections;
use node::metrics::Snapshot;
use shard::Shard;
use types::BrokerId;

use super::Life;

/// Metrics of the control thread. Available as soon as the process runs.
pub fn control(life: &Life, out: &mut Snapshot) {
    let (control, now) = (life.control(), reactor::now());
    out.gauge(
        "active_controller",
        "1 while this broker is the active controller.",
        &[],
        flag(control.leading().is_some()),
    );
    if let Some((id, epoch)) = control.controller_with_epoch() {
        out.gauge(
            "controller_id",
            "The node id of the active controller, as far as this broker knows.",
            &[],
            id.0.into(),
        );
        out.gauge(
            "controller_epoch",
            "The epoch of the active controller. It rises with each election.",
            &[],
            epoch.0.into(),
        );
    }
    out.gauge(
        "clock_skew_seconds",
        "Difference between this broker's clock and that of most brokers; 0 up to five seconds.",
        &[],
        life.session().clock().skew_ms().unsigned_abs() as f64 / 1_000.0,
    );
    let health = life.session().health();
    for cause in Impairment::ALL {
        out.gauge(
            "broker_impaired",
            "1 while this broker hands its partitions over for this cause.",
            &[("cause", cause.name())],
            flag(health.impairment() == Some(cause)),
        );
    }
    out.gauge(
        "disk_probe_seconds",
        "Duration of a small fsync on the slowest disk of log.dirs and ringlog.journal.dir, in steps of 0.1 s. Only measured in a cluster.",
        &[],
        health.disks().wait.as_secs_f64(),
    );
    out.counter(
        "metadata_appends",
        "Batches that this broker, as the controller, has appended to the metadata log: writes to the store.",
        &[],
        control.appends(),
    );
    out.counter(
        "metadata_records",
        "Records that this broker, as the controller, has appended to the metadata log.",
        &[],
        control.records(),
    );
    out.counter(
        "metadata_append_bytes",
        "Bytes of the records that this broker, as the controller, has appended to the metadata log.",
        &[],
        control.bytes(),
    );
    out.gauge(
        "broker_session_live",
        "1 while this broker has a live session: no other broker can lead its partitions.",
        &[],
        flag(life.session().is_live(now)),
    );
    let log_writes = control.log_writes();
    out.gauge(
        "metadata_log_writable",
        "1 while the metadata log accepts writes, as far as this broker knows. Otherwise leaders and topics cannot change.",
        &[],
        flag(log_writes.refusal().is_none()),
    );
    if let Some(at) = log_writes.last_append() {
        out.gauge(
            "metadata_last_append_age_seconds",
            "Time since the last write to the metadata log that this broker knows of.",
            &[],
            now.saturating_since(at).as_secs_f64(),
        );
    }
    if let Some((answering, all)) = control.voters() {
        out.gauge("quorum_voters", "Voters of the metadata quorum.", &[], all as f64);
        out.gauge(
            "quorum_voters_answering",
            "Voters that respond, including this broker. Reported by the quorum's leader, and by voters without a leader.",
            &[],
            answering as f64,
        );
    }
    elections(control.elections(), out);
}

fn elections(elections: &Elections, out: &mut Snapshot) {
    let rows = [
        (
            "leader_elections",
            "Partitions for which this broker, as the controller, elected another leader.",
            elections.leaders(),
        ),
        (
            "unclean_leader_elections",
            "Elections of a leader outside the ISR: acknowledged records may be lost.",
            elections.unclean(),
        ),
        (
            "isr_shrinks",
            "ISR shrinks that this broker decided as the controller.",
            elections.isr_shrinks(),
        ),
        (
            "isr_expands",
            "ISR expansions that this broker decided as the controller.",
            elections.isr_expands(),
        ),
    ];
    for (name, help, count) in rows {
        out.counter(name, help, &[], count);
    }
}

fn flag(is_so: bool) -> f64 {
    f64::from(u8::from(is_so))
}

/// Metrics of the cluster image, from one shard.
pub fn collect(shard: &Shard) -> Snapshot {
    let mut out = Snapshot::default();
    let image = shard.image();
    image_metrics(&image, shard.node.id, &mut out);
    let short = short_topics(&shard.node.config, &image);
    let short = short.filter(|name| InternalTopic::is_one(name) || *name == InternalTopic::SCHEMAS);
    out.gauge(
        "internal_topics_short_of_replicas",
        "Internal topics with fewer replicas than their properties and the number of brokers allow.",
        &[],
        short.count() as f64,
    );
    out
}

fn image_metrics(image: &ClusterImage, own: BrokerId, out: &mut Snapshot) {
    let position = image.position().offset;
    out.gauge(
        "metadata_offset",
        "Last offset of the metadata log that this broker has applied.",
        &[],
        position.0 as f64,
    );
    let fenced = image.brokers().values().filter(|broker| broker.fenced).count();
    out.gauge(
        "brokers",
        "Brokers of the cluster, fenced ones included.",
        &[],
        image.brokers().len() as f64,
    );
    out.gauge(
        "brokers_fenced",
        "Brokers that are registered, but down or not caught up.",
        &[],
        fenced as f64,
    );
    out.gauge(
        "offline_partitions",
        "Partitions of the cluster without a leader.",
        &[],
        image.leaderless_partitions().count() as f64,
    );
    let under_replicated = image.partitions_of(own).filter(|(_, _, partition)| {
        let lags = |replica| !partition.isr.contains(replica) && !partition.adding_replicas.contains(replica);
        partition.leader == Some(own) && partition.replicas.iter().any(lags)
    });
    out.gauge(
        "under_replicated_partitions",
        "Partitions led by this broker with a replica outside the ISR, not counting those that a reassignment is adding.",
        &[],
        under_replicated.count() as f64,
    );
}
