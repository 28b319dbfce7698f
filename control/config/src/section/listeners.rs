//! Listeners.

use super::reason;
use crate::property::{Owner, Section, list, string};

pub(super) const SECTION: Section = Section {
    title: "Listeners",
    intro: "Where clients connect, and the addresses that they get.",
    owner: Owner::Broker,
    rows: &[
        list("listeners")
            .default("PLAINTEXT://127.0.0.1:9092")
            .high()
            .kafka_default(
                "PLAINTEXT://:9092",
                "clients need no authentication by default, so only this machine should reach the broker",
            )
            .per_broker()
            .flag("--listen")
            .doc(
                "Addresses to listen on, as NAME://host:port. An empty host (PLAINTEXT://:9092) means \
                 every interface; clients then get this machine's name. Names other than those of security protocols need an entry in \
                 listener.security.protocol.map.",
            ),
        list("advertised.listeners").high().flag("--advertise").doc(
            "Addresses for clients, by listener name; unset: the value of listeners. An empty host means \
             this machine's name. Set it if clients reach this node through another name or port, or if \
             listeners has 0.0.0.0.",
        ),
        string("listener.security.protocol.map")
            .default("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT")
            .low()
            .per_broker()
            .doc("Which security protocol each listener name uses, as NAME:PROTOCOL."),
        string("inter.broker.listener.name")
            .doc("Name of the listener through which brokers replicate, with TLS if its protocol is SSL or SASL_SSL; \
             unset: as security.inter.broker.protocol says."),
        string("security.inter.broker.protocol")
            .default("PLAINTEXT")
            .one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"])
            .doc(
                "Without inter.broker.listener.name, brokers replicate through the listener with this protocol. If it is \
                 not set, they use PLAINTEXT unless the first of listeners suits them better. With SASL, they prove the cluster's \
                 secret instead of logging in.",
            ),
        list("early.start.listeners")
            .high()
            .no_effect(reason::METADATA_FIRST)
            .doc("Listeners that may start before the authorizer is ready."),
    ],
};
