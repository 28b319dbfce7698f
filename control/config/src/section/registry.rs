//! The schema registry.

use crate::property::{Owner, Section, boolean, list, string};

pub(super) const SECTION: Section = Section {
    title: "Schema registry",
    intro: "The broker can serve the REST API of Confluent's Schema Registry, with the authentication and ACLs of the cluster. Switch \
            it on for all brokers, or for none.",
    owner: Owner::Broker,
    rows: &[
        boolean("ringlog.schema.registry")
            .default("false")
            .high()
            .flag("--schema-registry")
            .doc("Whether the broker runs the schema registry, on the topic _schemas. false: _schemas is an ordinary topic."),
        string("ringlog.schema.registry.listen").endpoint_or_none().doc(
            "Address of the registry's REST API; unset: port 8081 of the widest address in listeners; none: not served.",
        ),
        string("ringlog.schema.registry.security.protocol")
            .one_of(&["PLAINTEXT", "SSL"])
            .doc(
                "SSL: the registry is served over HTTPS only, with the ssl properties of the broker, or its own ones with the \
                 prefix listener.name.registry. PLAINTEXT: HTTP, also in an encrypted cluster. Unset: the TLS of the admin port, without \
                 which an encrypted cluster rejects other machines.",
            ),
        list("ringlog.schema.registry.hosts").default("").doc(
            "Host names under which clients reach a registry without authentication, besides IP addresses, the names of this broker's \
             listeners and names of private networks; *: all. A foreign web page can point its own name at this broker.",
        ),
    ],
};
