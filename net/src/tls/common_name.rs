//! Host names in the common name of a certificate. Java accepts them there, and version 1 has no other place for them.

use rustls::pki_types::{CertificateDer, ServerName};
use x509_parser::extensions::GeneralName;

use super::subject::parse;

/// Whether the certificate has no alternative DNS name, and its common name is `host` (RFC 2818, section 3.1).
pub(super) fn names_host(certificate: &CertificateDer<'_>, host: &ServerName<'_>) -> bool {
    let (ServerName::DnsName(host), Ok(certificate)) = (host, parse(certificate)) else {
        return false;
    };
    let Ok(alternatives) = certificate.subject_alternative_name() else {
        return false;
    };
    let mut alternatives = alternatives.iter().flat_map(|names| &names.value.general_names);
    if alternatives.any(|name| matches!(name, GeneralName::DNSName(_))) {
        return false;
    }
    let most_specific = certificate.subject().iter_common_name().last();
    let name = most_specific.and_then(|name| name.as_str().ok());
    name.is_some_and(|name| matches(name, host.as_ref()))
}

/// Whether an authority may certify only some names. rustls does not apply such limits to common names.
pub(super) fn constrains_names(authority: &CertificateDer<'_>) -> bool {
    !parse(authority).is_ok_and(|authority| matches!(authority.name_constraints(), Ok(None)))
}

/// A leading `*` stands for one label.
fn matches(name: &str, host: &str) -> bool {
    let host = host.strip_suffix('.').unwrap_or(host);
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, of_host))) => domain.eq_ignore_ascii_case(of_host),
        _ => name.eq_ignore_ascii_case(host),
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, GeneralSubtree, IsCa, KeyPair, NameConstraints};

    use super::*;

    fn signed(params: &CertificateParams) -> CertificateDer<'static> {
        let key = KeyPair::generate().expect("a key");
        params.self_signed(&key).expect("a certificate").der().clone()
    }

    /// Breaks in production: brokers do not accept each other, or accept a certificate of another host.
    #[test]
    fn the_common_name_counts_only_without_alternative_dns_names() {
        for (name, alternative, host, is_named) in [
            ("Broker.example", None, "broker.example.", true),
            ("broker.example", Some("10.0.0.1"), "broker.example", true),
            ("*.a.example", None, "broker.a.example", true),
            ("*.example", None, "broker.a.example", false),
            ("broker.example", None, "other.example", false),
            ("broker.example", Some("other.example"), "broker.example", false),
            ("10.0.0.1", None, "10.0.0.1", false),
        ] {
            let mut params =
                CertificateParams::new(Vec::from_iter(alternative.map(str::to_owned))).expect("a name");
            params.distinguished_name.push(DnType::CommonName, name);
            let server = ServerName::try_from(host).expect("a host");
            assert_eq!(
                names_host(&signed(&params), &server),
                is_named,
                "{name} for {host}"
            );
        }
    }

    #[test]
    fn limits_of_an_authority_are_found() {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        assert!(!constrains_names(&signed(&params)));
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("a.example".to_owned())],
            excluded_subtrees: Vec::new(),
        });
        assert!(constrains_names(&signed(&params)));
    }
}
