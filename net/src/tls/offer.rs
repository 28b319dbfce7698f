//! The versions and cipher suites that one side accepts.

use rustls::crypto::ring::ALL_CIPHER_SUITES;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

#[derive(Clone, Debug)]
pub struct Offer {
    pub(super) versions: Vec<&'static SupportedProtocolVersion>,
    pub(super) cipher_suites: Vec<SupportedCipherSuite>,
    /// Configured versions and suites that are not offered, because they are not supported.
    pub left_out: Vec<String>,
}

/// A name that Java may know, but this program does not.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OfferError {
    #[error("ssl.enabled.protocols: {0} is not supported, only TLSv1.2 and TLSv1.3 are")]
    Version(String),
    #[error("ssl.cipher.suites: {name} is not supported, only these are: {}", known.join(", "))]
    CipherSuite { name: String, known: Vec<String> },
    #[error("ssl.cipher.suites has no suite for {0}, which ssl.enabled.protocols has")]
    NoneFor(String),
}

static VERSIONS: [(&str, &SupportedProtocolVersion); 2] = [("TLSv1.2", &TLS12), ("TLSv1.3", &TLS13)];

/// Protocol versions that Java knows and ringlog does not offer.
const OLD_VERSIONS: [&str; 4] = ["TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello"];

impl Default for Offer {
    fn default() -> Offer {
        Offer {
            versions: VERSIONS.map(|(_, version)| version).to_vec(),
            cipher_suites: ALL_CIPHER_SUITES.to_vec(),
            left_out: Vec::new(),
        }
    }
}

impl Offer {
    /// Takes the names of `ssl.enabled.protocols` and `ssl.cipher.suites`. An empty list means all. Old versions and
    /// unsupported suites are left out, if their list has a supported one.
    pub fn of_names(versions: &[String], cipher_suites: &[String]) -> Result<Offer, OfferError> {
        let mut offer = Offer::default();
        if !versions.is_empty() {
            let find = |name: &str| {
                VERSIONS
                    .iter()
                    .find(|(known, _)| *known == name)
                    .map(|(_, version)| *version)
            };
            offer.versions = supported(
                versions,
                find,
                |name| OLD_VERSIONS.contains(&name),
                &mut offer.left_out,
            )
            .map_err(OfferError::Version)?;
        }
        if !cipher_suites.is_empty() {
            let find = |name: &str| {
                ALL_CIPHER_SUITES
                    .iter()
                    .find(|suite| iana_name(suite) == name)
                    .copied()
            };
            let is_suite = |name: &str| name.starts_with("TLS_") || name.starts_with("SSL_");
            offer.cipher_suites =
                supported(cipher_suites, find, is_suite, &mut offer.left_out).map_err(|name| {
                    OfferError::CipherSuite {
                        name,
                        known: ALL_CIPHER_SUITES.iter().map(iana_name).collect(),
                    }
                })?;
        }
        // Java, too, offers only the versions that have a suite.
        let suites = offer.cipher_suites.clone();
        offer
            .versions
            .retain(|version| suites.iter().any(|suite| suite.version() == *version));
        match offer.versions.is_empty() {
            true => Err(OfferError::NoneFor(versions.join(","))),
            false => Ok(offer),
        }
    }
}

/// Looks up `names` with `find`; at least one must be found. The error is a name that cannot be left out.
fn supported<T>(
    names: &[String],
    find: impl Fn(&str) -> Option<T>,
    is_known_to_java: impl Fn(&str) -> bool,
    left_out: &mut Vec<String>,
) -> Result<Vec<T>, String> {
    let found: Vec<T> = names.iter().filter_map(|name| find(name)).collect();
    for name in names.iter().filter(|name| find(name).is_none()) {
        if found.is_empty() || !is_known_to_java(name) {
            return Err(name.clone());
        }
        left_out.push(name.clone());
    }
    Ok(found)
}

/// rustls gives the suites of TLS 1.3 names of its own.
fn iana_name(suite: &SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(versions: &[&str], suites: &[&str]) -> Result<Offer, OfferError> {
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        Offer::of_names(&owned(versions), &owned(suites))
    }

    /// Breaks in production: the broker offers less protection than its operator has configured, or more.
    #[test]
    fn versions_and_suites_have_the_names_of_java() {
        let offer = of(
            &["TLSv1.2", "TLSv1.3"],
            &["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"],
        )
        .expect("known names");
        assert_eq!((offer.versions.len(), offer.cipher_suites.len()), (2, 2));
        let offer = of(&["TLSv1.2", "TLSv1.3"], &["TLS_AES_128_GCM_SHA256"]).expect("known names");
        assert_eq!(offer.versions, [&TLS13]);
        assert_eq!(
            of(&["TLSv1.1"], &[]).err(),
            Some(OfferError::Version("TLSv1.1".into()))
        );
        let refused = of(&[], &["TLS_RSA_WITH_AES_128_CBC_SHA"]).expect_err("a weak suite");
        assert!(refused.to_string().contains("TLS_AES_256_GCM_SHA384"));
        let refused = of(&["TLSv1.2"], &["TLS_AES_128_GCM_SHA256"]).err();
        assert_eq!(refused, Some(OfferError::NoneFor("TLSv1.2".into())));
    }

    /// Breaks in production: the broker does not start with the lists of an older Kafka cluster.
    #[test]
    fn old_names_beside_supported_ones_are_left_out() {
        let suites = [
            "TLS_RSA_WITH_AES_128_CBC_SHA",
            "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        ];
        let offer = of(&["TLSv1.2", "TLSv1.1", "TLSv1"], &suites).expect("one of each is supported");
        assert_eq!(offer.versions, [&TLS12]);
        assert_eq!(
            offer.cipher_suites.iter().map(iana_name).collect::<Vec<_>>(),
            [suites[1]]
        );
        assert_eq!(offer.left_out, ["TLSv1.1", "TLSv1", suites[0]]);
        assert_eq!(
            of(&["TLSv1.2", "TLS1.3"], &[]).err(),
            Some(OfferError::Version("TLS1.3".into()))
        );
        assert!(
            of(&[], &[suites[1], "ECDHE-RSA-AES256-GCM-SHA384"]).is_err(),
            "a name of OpenSSL"
        );
    }
}
