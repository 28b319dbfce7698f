//! Fetch and request limits.

use super::reason;
use crate::property::{Owner, Section, int};

pub(super) const SECTION: Section = Section {
    title: "Fetch and request limits",
    intro: "Limits for single requests, and for waiting ones.",
    owner: Owner::Broker,
    rows: &[
        int("fetch.max.bytes")
            .default("57671680")
            .at_least(1024)
            .bytes()
            .doc("Maximum size of a fetch response, whatever the client requests."),
        int("max.incremental.fetch.session.cache.slots")
            .default("1000")
            .at_least(0)
            .doc("Maximum number of fetch sessions of all connections."),
        int("fetch.purgatory.purge.interval.requests")
            .default("1000")
            .no_effect(reason::PURGATORY)
            .doc("Finished fetch requests that may stay in the purgatory before it is purged."),
        int("producer.purgatory.purge.interval.requests")
            .default("1000")
            .no_effect(reason::PURGATORY)
            .doc("Finished produce requests that may stay in the purgatory before it is purged."),
        int("delete.records.purgatory.purge.interval.requests")
            .default("1")
            .no_effect(reason::PURGATORY)
            .doc("Finished delete-records requests that may stay in the purgatory before it is purged."),
        int("max.decompressed.message.bytes")
            .default("2147483639")
            .at_least(0)
            .bytes()
            .cluster_wide()
            .no_effect(reason::DECOMPRESSED)
            .doc("Largest record after decompression. New in Kafka 4.4."),
    ],
};
