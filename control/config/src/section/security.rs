//! Security.

use super::reason;
use crate::authorization::STANDARD_AUTHORIZER;
use crate::property::{Owner, Section, boolean, class, int, list, long, password, string};

pub(super) const SECTION: Section = Section {
    title: "Security",
    intro: "Authentication, authorization and encryption: [security.md](../operate/security.md). \
     While the broker runs, an open listener takes \
     another keystore and truststore, with its prefix. All other properties of listeners can be changed together with a new one.",
    owner: Owner::Broker,
    rows: &[
        string("authorizer.class.name")
            .default("")
            .low()
            .one_of(&["", STANDARD_AUTHORIZER])
            .doc("Authorizer that checks the requests of clients against the ACLs. Empty: every client may do everything."),
        boolean("ringlog.authorizer.required").default("true").doc(
            "false: a broker without authorizer.class.name also runs while the others enforce ACLs. For the restart that turns \
             authorization off.",
        ),
        string("super.users").default("").doc(
            "Principals that may do everything, separated by semicolons: `User:admin;User:CN=ops,O=Example`.",
        ),
        boolean("allow.everyone.if.no.acl.found")
            .default("false")
            .doc("Whether a resource without any access control entry is open to everybody."),
        class("principal.builder.class")
            .default("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder")
            .per_broker()
            .refused_unless_default(reason::JAVA_PRINCIPALS)
            .doc("Java class that derives a principal from a connection."),
        string("security.providers")
            .low()
            .refused_unless_default(reason::JAVA_CRYPTOGRAPHY)
            .doc("Java security providers."),
        list("config.providers")
            .default("")
            .low()
            .cluster_wide()
            .doc("Names of providers that replace `${NAME:PATH:KEY}` in other values by secrets from files and variables: see [security.md](../operate/security.md#secrets-outside-the-configuration). Only the start uses them, and a change while the broker runs is rejected."),
        list("sasl.enabled.mechanisms")
            .default("GSSAPI")
            .per_broker()
            .per_listener()
            .doc("Mechanisms with which clients authenticate on SASL listeners. Supported: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI, OAUTHBEARER."),
        password("sasl.jaas.config")
            .per_broker()
            .only_per_mechanism()
            .doc("JAAS configuration in Java's form, with the users of PLAIN and the key for GSSAPI: see [authentication.md](../operate/authentication.md)."),
        string("ringlog.jaas.file").doc("A JAAS file, as Kafka takes it from `-Djava.security.auth.login.config`. Mechanisms without `sasl.jaas.config` take their login module from its section `<listener>.KafkaServer`, or else `KafkaServer`. Its section `Client` has the user for ZooKeeper."),
        password("ringlog.jaas.text").low().doc("The text of such a file, in place of ringlog.jaas.file."),
        string("sasl.kerberos.service.name")
            .per_broker()
            .per_listener()
            .doc("First part of the broker's Kerberos principal. The start is refused if `sasl.jaas.config` has another one."),
        list("sasl.kerberos.principal.to.local.rules")
            .default("DEFAULT")
            .per_broker()
            .per_listener()
            .doc("Rules that make a user's name of a Kerberos principal: DEFAULT, or those of Hadoop's `auth_to_local`. The first that matches decides. If none matches, the client is refused. See [authentication.md](../operate/authentication.md#kerberos)."),
        string("sasl.mechanism.inter.broker.protocol")
            .default("GSSAPI")
            .per_broker()
            .no_effect(reason::NO_SASL_BETWEEN_BROKERS)
            .doc("SASL mechanism between brokers."),
        string("sasl.mechanism.controller.protocol")
            .default("GSSAPI")
            .high()
            .no_effect(reason::NO_SASL_BETWEEN_BROKERS)
            .doc("SASL mechanism for connections to controllers."),
        class("sasl.server.callback.handler.class")
            .per_mechanism()
            .doc("Java class that checks SASL credentials. Kafka's two for OAUTHBEARER choose between signed tokens (the default) and unsigned ones. Other classes than Kafka's own are rejected. Without the prefix of their mechanism, which Kafka needs, only OAUTHBEARER rejects them."),
        int("sasl.server.max.receive.size")
            .default("524288")
            .bytes()
            .per_listener()
            .doc("Largest message before a client is authenticated. A connection that announces more is closed."),
        string("ssl.client.auth")
            .default("none")
            .one_of(&["required", "requested", "none"])
            .per_broker()
            .per_listener()
            .doc("Whether clients must present a certificate. `required` and `requested` need a truststore. SASL_SSL listeners use the value with their prefix only."),
        list("ssl.cipher.suites")
            .default("")
            .per_broker()
            .per_listener()
            .doc("Cipher suites by their IANA names, such as TLS_AES_256_GCM_SHA384. Empty: all that are supported. Others cause a warning, if the list has a supported one."),
        list("ssl.enabled.protocols")
            .default("TLSv1.2,TLSv1.3")
            .per_broker()
            .per_listener()
            .doc("TLS versions: TLSv1.2 and TLSv1.3. Older ones beside them cause a warning."),
        string("ssl.protocol")
            .default("TLSv1.3")
            .per_broker()
            .per_listener()
            .no_effect(reason::TLS_VERSIONS)
            .doc("TLS version to offer first."),
        string("ssl.provider")
            .per_broker()
            .per_listener()
            .doc("Java provider of TLS. Rejected on TLS listeners."),
        string("ssl.endpoint.identification.algorithm")
            .default("https")
            .low()
            .per_broker()
            .per_listener()
            .doc("Empty: the certificates of other brokers need not name their hosts. With any other value they must."),
        string("ssl.principal.mapping.rules")
            .default("DEFAULT")
            .low()
            .per_listener()
            .doc("Rules that make a principal of the name in a client's certificate: DEFAULT, or RULE:pattern/replacement/ with L or U for the case. The first that matches decides. If none matches, the client is refused."),
        string("ssl.keystore.type")
            .default("JKS")
            .per_broker()
            .per_listener()
            .doc("Format of the keystore: PEM, PKCS12 or JKS."),
        string("ssl.keystore.location")
            .per_broker()
            .per_listener()
            .doc("File with the private key and its certificates. It is read again when it changes."),
        password("ssl.keystore.password")
            .per_broker()
            .per_listener()
            .doc("Password of a JKS or PKCS12 keystore."),
        password("ssl.keystore.key")
            .per_broker()
            .per_listener()
            .doc("Private key in PEM, in place of a file."),
        password("ssl.keystore.certificate.chain")
            .per_broker()
            .per_listener()
            .doc("Certificates of that key in PEM, the broker's own first."),
        password("ssl.key.password")
            .per_broker()
            .per_listener()
            .doc("Password of the private key, if it has its own."),
        string("ssl.truststore.type")
            .default("JKS")
            .per_broker()
            .per_listener()
            .doc("Format of the truststore: PEM, PKCS12 or JKS."),
        string("ssl.truststore.location")
            .per_broker()
            .per_listener()
            .doc("File with the certificates that issue those of clients and of other brokers. It is read again when it changes."),
        password("ssl.truststore.password")
            .per_broker()
            .per_listener()
            .doc("Password of a JKS or PKCS12 truststore."),
        password("ssl.truststore.certificates")
            .per_broker()
            .per_listener()
            .doc("Trusted certificates in PEM, in place of a file."),
        string("ssl.keymanager.algorithm")
            .default("SunX509")
            .per_broker()
            .per_listener()
            .no_effect(reason::JVM)
            .doc("Java key manager. Others than those of Java's runtime are rejected."),
        string("ssl.trustmanager.algorithm")
            .default("PKIX")
            .per_broker()
            .per_listener()
            .no_effect(reason::JVM)
            .doc("Java trust manager. Others than those of Java's runtime are rejected."),
        string("ssl.secure.random.implementation")
            .low()
            .per_broker()
            .per_listener()
            .doc("Java source of randomness. Rejected on TLS listeners."),
        class("ssl.engine.factory.class")
            .low()
            .per_broker()
            .per_listener()
            .doc("Java class that creates TLS engines. Rejected on TLS listeners."),
        boolean("ssl.allow.dn.changes")
            .default("false")
            .low()
            .per_listener()
            .no_effect(reason::ANY_CERTIFICATE)
            .doc("Allow a new certificate with another distinguished name."),
        boolean("ssl.allow.san.changes")
            .default("false")
            .low()
            .per_listener()
            .no_effect(reason::ANY_CERTIFICATE)
            .doc("Allow a new certificate with other alternative names."),
        password("delegation.token.secret.key").doc(
            "Key that makes the secrets of delegation tokens, the same on every broker. Unset: there are no delegation \
             tokens. Another key makes all existing tokens invalid.",
        ),
        long("delegation.token.max.lifetime.ms")
            .default("604800000")
            .at_least(1)
            .ms()
            .doc("Maximum lifetime of a delegation token, however often it is renewed."),
        long("delegation.token.expiry.time.ms")
            .default("86400000")
            .at_least(1)
            .ms()
            .doc("Time after which a delegation token must be renewed."),
        long("delegation.token.expiry.check.interval.ms")
            .default("3600000")
            .at_least(1)
            .ms()
            .low()
            .doc("How often the controller removes expired delegation tokens. They are useless before that, too."),
    ],
};
