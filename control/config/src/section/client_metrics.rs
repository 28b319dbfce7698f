//! Subscriptions to the metrics of clients (KIP-714).

use crate::property::{Owner, Section, int, list};

pub(super) const SECTION: Section = Section {
    title: "Subscriptions to client metrics",
    intro: "Which clients send which of their metrics, if the brokers have ringlog.client.metrics.enable=true.",
    owner: Owner::ClientMetrics,
    rows: &[
        list("metrics")
            .default("")
            .doc("Prefixes of the names of the wanted metrics; `*`: all."),
        int("interval.ms")
            .default("300000")
            .between(100, 3600000)
            .ms()
            .doc("Time between two pushes of a client."),
        list("match").default("").doc(
            "Conditions that a client must all meet, each as `NAME=PATTERN`. The names are client_id, \
             client_instance_id, client_software_name, client_software_version, client_source_address and \
             client_source_port.",
        ),
    ],
};
