//! The balancer, and the racks of leaders.

use crate::property::{Owner, Section, int, list, long, string};

pub(super) const SECTION: Section = Section {
    title: "Balancing",
    intro: "The controller can replace dead replicas and balance the load. It reads these properties from the defaults of all brokers, \
            or else from its own file, so give all files the same values.",
    owner: Owner::Broker,
    rows: &[
        string("ringlog.balance")
            .default("off")
            .one_of(&["off", "heal", "on"])
            .high()
            .cluster_only()
            .doc(
                "Goals of the balancer. heal: it replaces dead replicas, relieves full disks and repairs racks. on: it also \
                 balances leaders, bytes and traffic. In every mode, a decommission runs, and internal, mirrored and restored topics \
                 grow to their replication factor.",
            ),
        long("ringlog.balance.dead.ms")
            .default("1800000")
            .between(0, 31_536_000_000)
            .ms()
            .cluster_only()
            .doc(
                "The replicas of a broker or a log directory are replaced after it was down for this long. It should be longer than \
                 a restart.",
            ),
        long("ringlog.balance.bytes.per.second")
            .default("52428800")
            .between(1024, 1 << 40)
            .bytes_per_second()
            .cluster_only()
            .doc("Rate of the balancer's moves into, out of and inside each broker. It comes on top of the traffic of producers."),
        long("ringlog.balance.window.ms")
            .default("600000")
            .between(1_000, 604_800_000)
            .ms()
            .cluster_only()
            .doc(
                "Load is a mean over this time, and is balanced only after all brokers have been up for as long. A moved partition \
                 has a cooldown that is 36 times as long.",
            ),
        int("ringlog.balance.disk.percent")
            .default("80")
            .between(10, 98)
            .cluster_only()
            .doc("No move of the balancer fills a file system beyond this percentage. With heal or on, a fuller one is relieved."),
        list("ringlog.demoted.brokers").default("").broker_ids().cluster_only().doc(
            "Brokers that lead a partition only if no other healthy replica is in sync. Their leaderships move at once, in every \
             mode, and their replicas stay.",
        ),
        list("ringlog.leader.racks").default("").cluster_only().doc(
            "Racks whose replicas are preferred as leaders, the best first, for topics without a value of their own. It has an effect \
             in every mode.",
        ),
    ],
};
