//! Metrics of the schema registry.

use node::RegistryHandle;
use node::metrics::Snapshot;

pub fn collect(registry: &RegistryHandle, out: &mut Snapshot) {
    for (status, count) in registry.http_statuses().counts() {
        out.counter(
            "schema_registry_requests",
            "Requests on the port of the schema registry, by the status of their answers.",
            &[("status", &status.to_string())],
            count,
        );
    }
    out.counter(
        "schema_registry_rejected_batches",
        "Produced batches that were rejected because a key or a value had no known schema id.",
        &[],
        registry.ids().refused_batches(),
    );
    let status = registry.status();
    out.counter(
        "schema_registry_unreadable_records",
        "Records of _schemas that the registry has skipped.",
        &[],
        status.counts.unreadable_records,
    );
    for (name, help, value) in [
        (
            "schema_registry_loaded",
            "1 once this broker has read _schemas to its end.",
            f64::from(u8::from(status.is_loaded)),
        ),
        (
            "schema_registry_offset",
            "Offset up to which this broker has read _schemas.",
            status.offset as f64,
        ),
        (
            "schema_registry_subjects",
            "Subjects with a version that is not deleted.",
            status.counts.subjects as f64,
        ),
        (
            "schema_registry_versions",
            "Versions of all subjects, including the soft-deleted ones.",
            status.counts.versions as f64,
        ),
        (
            "schema_registry_schemas",
            "Schema ids of all contexts.",
            status.counts.schemas as f64,
        ),
    ] {
        out.gauge(name, help, &[], value);
    }
}
