//! Kafka's settings for connections to ZooKeeper, as of Kafka 3.9.

use crate::property::{Owner, Section, boolean, list, password, string};

pub(super) const SECTION: Section = Section {
    title: "ZooKeeper",
    intro: "The properties of Kafka 3.9 that secure the connections to ZooKeeper. They have an effect if ringlog.store or \
            ringlog.store.next is zookeeper://.",
    owner: Owner::Broker,
    rows: &[
        boolean("zookeeper.set.acl").default("false").doc(
            "Only the broker's identities in ZooKeeper can read and change the znodes that it creates. All brokers need a common one: \
             the same SASL user, or certificates with the same subject. Unset: that holds only for the znode with the cluster's secret.",
        ),
        boolean("zookeeper.ssl.client.enable")
            .default("false")
            .doc("Connect to ZooKeeper with TLS. The content of the keystore and the truststore may change while the broker runs."),
        string("zookeeper.ssl.keystore.location").doc("File with the broker's key and certificate, if ZooKeeper requires one."),
        password("zookeeper.ssl.keystore.password").doc("Password of the keystore and of its key."),
        string("zookeeper.ssl.keystore.type").doc("JKS, PKCS12 or PEM. Unset: PEM if the file's name ends with .pem."),
        string("zookeeper.ssl.truststore.location")
            .doc("File with the certificate authorities that may sign ZooKeeper's certificate. Unset: those of the system."),
        password("zookeeper.ssl.truststore.password").doc("Password of the truststore."),
        string("zookeeper.ssl.truststore.type").doc("JKS, PKCS12 or PEM. Unset: PEM if the file's name ends with .pem."),
        string("zookeeper.ssl.endpoint.identification.algorithm")
            .default("HTTPS")
            .low()
            .doc("HTTPS: ZooKeeper's certificate must name its host. Empty: it need not."),
        list("zookeeper.ssl.enabled.protocols")
            .low()
            .doc("TLS versions to offer. Unset: that of zookeeper.ssl.protocol."),
        string("zookeeper.ssl.protocol")
            .low()
            .doc("TLSv1.2 or TLSv1.3. Unset, or TLS: both."),
        list("zookeeper.ssl.cipher.suites")
            .low()
            .doc("Cipher suites to offer. Unset: all that are supported."),
        boolean("zookeeper.ssl.crl.enable")
            .default("false")
            .low()
            .doc("Must be false: revocation is not checked."),
        boolean("zookeeper.ssl.ocsp.enable")
            .default("false")
            .low()
            .doc("Must be false: revocation is not checked."),
    ],
};
