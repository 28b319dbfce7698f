//! Authentication with tokens of an issuer (OAUTHBEARER).

use super::reason;
use crate::property::{Owner, Section, boolean, class, int, list, long, password, string};

pub(super) const SECTION: Section = Section {
    title: "Authentication with tokens",
    intro: "Which tokens the mechanism OAUTHBEARER accepts: [authentication.md](../operate/authentication.md#oauth).",
    owner: Owner::Broker,
    rows: &[
        string("sasl.oauthbearer.jwks.endpoint.url")
            .per_mechanism()
            .doc("Where the public keys of the issuer are: an http, https or file URL of its JWKS. Required, unless unsigned tokens are accepted."),
        list("sasl.oauthbearer.expected.audience")
            .default("")
            .high()
            .per_mechanism()
            .doc("Names of this cluster for the issuer. The claim `aud` of a token must have one of them."),
        boolean("sasl.oauthbearer.allow.unverified.audience")
            .default("false")
            .per_mechanism()
            .doc("Accept tokens for any audience if none is expected. Tokens for other services of the issuer are then valid here, too."),
        string("sasl.oauthbearer.expected.issuer")
            .high()
            .per_mechanism()
            .doc("Name of the issuer. The claim `iss` of a token must be equal."),
        boolean("sasl.oauthbearer.allow.unverified.issuer")
            .default("false")
            .per_mechanism()
            .doc("Accept tokens of any issuer with these keys if none is expected."),
        string("sasl.oauthbearer.sub.claim.name")
            .default("sub")
            .low()
            .per_mechanism()
            .doc("Claim with the name of the user."),
        string("sasl.oauthbearer.scope.claim.name")
            .default("scope")
            .low()
            .per_mechanism()
            .doc("Claim with the scope. Tokens with an empty or repeated element are refused."),
        int("sasl.oauthbearer.clock.skew.seconds")
            .default("30")
            .seconds()
            .low()
            .per_mechanism()
            .doc("How much the clocks of issuer and broker may differ."),
        long("sasl.oauthbearer.jwks.endpoint.refresh.ms")
            .default("3600000")
            .ms()
            .low()
            .per_mechanism()
            .doc("How often the keys are fetched over http or https. A token with an unknown key causes an earlier fetch. Files are read every five seconds."),
        long("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms")
            .default("100")
            .ms()
            .low()
            .per_mechanism()
            .doc("Pause after a failed fetch. It doubles with each further failure."),
        long("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms")
            .default("10000")
            .ms()
            .low()
            .per_mechanism()
            .doc("Longest pause after a failed fetch."),
        class("sasl.oauthbearer.jwt.validator.class")
            .default("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator")
            .per_mechanism()
            .doc("Kafka's class that checks tokens. Its rules are built in, and other classes are rejected."),
        class("sasl.oauthbearer.jwt.retriever.class")
            .default("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Java class that gets a token."),
        string("sasl.oauthbearer.token.endpoint.url")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Where the broker would get a token of its own."),
        string("sasl.oauthbearer.client.credentials.client.id")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Name of the broker at the issuer."),
        password("sasl.oauthbearer.client.credentials.client.secret")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Password of the broker at the issuer."),
        string("sasl.oauthbearer.scope")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Scope of the broker's own token."),
        string("sasl.oauthbearer.assertion.algorithm")
            .default("RS256")
            .one_of_any_case(&["ES256", "RS256"])
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Signature algorithm of the broker's own assertion."),
        string("sasl.oauthbearer.assertion.file")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("File with the broker's own assertion."),
        string("sasl.oauthbearer.assertion.template.file")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Template of the broker's own assertion."),
        string("sasl.oauthbearer.assertion.private.key.file")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Key that signs the broker's own assertion."),
        password("sasl.oauthbearer.assertion.private.key.passphrase")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Password of that key."),
        string("sasl.oauthbearer.assertion.claim.aud")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Audience of the broker's own assertion."),
        int("sasl.oauthbearer.assertion.claim.exp.seconds")
            .default("300")
            .between(0, 86_400)
            .seconds()
            .low()
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Lifetime of the broker's own assertion."),
        string("sasl.oauthbearer.assertion.claim.iss")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Issuer in the broker's own assertion."),
        boolean("sasl.oauthbearer.assertion.claim.jti.include")
            .default("false")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Whether the broker's own assertion has an id."),
        int("sasl.oauthbearer.assertion.claim.nbf.seconds")
            .default("60")
            .between(0, 3600)
            .seconds()
            .low()
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("How long before its creation the broker's own assertion is valid."),
        string("sasl.oauthbearer.assertion.claim.sub")
            .per_mechanism()
            .no_effect(reason::NO_OWN_TOKEN)
            .doc("Subject of the broker's own assertion."),
    ],
};
