//! Mirrors of other clusters.

use crate::property::{Owner, Section, long, string};

pub(super) const SECTION: Section = Section {
    title: "Mirrors",
    intro: "The brokers can copy the topics of another cluster with all their offsets. The ringlog mirror commands create and change \
            the links to such clusters.",
    owner: Owner::Broker,
    rows: &[
        string("ringlog.mirror.config.dir").doc(
            "Directory with the client properties files that links name, for TLS and authentication at their sources. Each broker \
             needs the same files. Unset: links connect without TLS and authentication.",
        ),
        long("ringlog.mirror.refresh.ms")
            .default("30000")
            .between(10, 30_000)
            .ms()
            .low()
            .doc(
                "Longest interval between two copies of the source's configs, ACLs and quotas. New topics and partitions follow \
                 within 5 s and group offsets within 3 s, or within this time if it is shorter.",
            ),
    ],
};
