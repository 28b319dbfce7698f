//! Why it is safe to ignore the properties of each section that have no effect.

/// Titles of sections, with their reasons.
const REASONS: [(&str, &str); 21] = [
    (
        "Node and roles",
        "These tune how long brokers and voters wait. They do not decide who belongs to the cluster.",
    ),
    (
        "Listeners",
        "No listener opens before the ACLs are known, which is the strictest that Kafka offers.",
    ),
    ("Log", "No record is at risk."),
    ("Log cleaner", SIZES),
    ("Connections and sockets", SIZES),
    ("Fetch and request limits", SIZES),
    ("Committed offsets", SIZES),
    (
        "Consumer groups",
        "These size threads and buffers. A group needs the same ACLs with every protocol.",
    ),
    (
        "Metadata log",
        "These size the files of the metadata log. Its content is the same.",
    ),
    ("Threads", "They change only the speed."),
    ("Replication", SIZES),
    (
        "Transactions",
        "Transactions keep Kafka's strictest guarantees. A producer that asks for two-phase commit gets an error.",
    ),
    ("Share groups (KIP-932)", SIZES),
    ("Streams groups (KIP-1071)", ONE_ASSIGNOR),
    (
        "Quotas",
        "The quotas of clients, of replication and of moves between directories hold. Only their measurement differs.",
    ),
    (
        "Security",
        "None of these admits a client or weakens a connection. Brokers prove a secret instead of using SASL, so a new certificate \
         does not change who they are. TLS has at least version 1.2.",
    ),
    (
        "Authentication with tokens",
        "These describe how a broker would get a token for itself. The checks of clients' tokens all take effect.",
    ),
    (
        "Tiered storage",
        "These name and tune Kafka's plug-ins. Without ringlog.remote.url, switching tiered storage on is rejected.",
    ),
    (
        "Metrics",
        "These configure Java's reporters. The admin port has the metrics.",
    ),
    ("Topic configuration", "Decompression has a limit of its own."),
    ("Group configuration", ONE_ASSIGNOR),
];

/// Only for sections of broker properties: the manual lists their rows in one table.
pub(crate) const SIZES: &str = "These tune threads, queues, buffers and waits that ringlog lacks or sizes itself. Clients get the same data.";
const ONE_ASSIGNOR: &str = "Every group gets Kafka's default assignor.";

/// Empty for a section in which every property has an effect.
pub(crate) fn why_harmless(title: &str) -> &'static str {
    let found = REASONS.iter().find(|(known, _)| *known == title);
    found.map_or("", |(_, reason)| reason)
}

#[cfg(test)]
mod tests {
    use super::super::ALL;
    use super::*;
    use crate::property::Applies;

    /// Breaks in production: a broker ignores a property that decides what the cluster is, who gets in, or what is encrypted.
    /// Such a property must take effect or be rejected. Add a name to the list only if it decides none of these.
    #[test]
    fn only_reviewed_properties_are_ignored() {
        let reviewed: Vec<&str> = include_str!("../testdata/without-effect.txt").lines().collect();
        for section in ALL {
            let rows = section.rows.iter().filter(|row| !row.internal);
            for row in rows.filter(|row| matches!(row.applies, Applies::AcceptedNoEffect(_))) {
                assert!(reviewed.contains(&row.name), "{} is not reviewed", row.name);
                assert_ne!(why_harmless(section.title), "", "{}", section.title);
            }
        }
    }
}
