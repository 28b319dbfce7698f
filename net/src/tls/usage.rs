//! What a certificate may be used for. Java checks these extensions, and rustls ignores them.

use std::net::IpAddr;

use rustls::pki_types::CertificateDer;
use rustls::{CertificateError, Error};
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::X509Certificate;
use x509_parser::x509::X509Version;

use super::subject::parse;
use super::version_1::as_version_3;

/// The side that presents a certificate.
#[derive(Clone, Copy)]
pub(super) enum Side {
    Client,
    Server,
}

/// Whether a trusted certificate is a certificate authority (CA). Version 1 has no field for that, so there a root counts as one.
pub(super) fn is_authority(trusted: &CertificateDer<'_>) -> bool {
    parse(trusted).is_ok_and(|trusted| {
        if trusted.version() == X509Version::V1 {
            trusted.subject().as_raw() == trusted.issuer().as_raw()
        } else {
            trusted.is_ca() && signs_certificates(&trusted)
        }
    })
}

/// Checks a peer's own certificate, and returns those of its other ones from which rustls may build the chain.
pub(super) fn usable_issuers<'a>(
    side: Side,
    own: &CertificateDer<'_>,
    presented: &[CertificateDer<'a>],
) -> Result<Vec<CertificateDer<'a>>, Error> {
    let own = parse(own).map_err(|_| CertificateError::BadEncoding)?;
    if !has_name(&own) {
        return Err(CertificateError::BadEncoding.into());
    }
    if !authenticates(&own, side) || requires_policy(&own) {
        return Err(CertificateError::InvalidPurpose.into());
    }
    let is_usable = |issuer: &X509Certificate<'_>| {
        signs_certificates(issuer) && !requires_policy(issuer) && has_checked_constraints(issuer, &own)
    };
    let usable = presented
        .iter()
        .filter(|issuer| parse(issuer).is_ok_and(|issuer| is_usable(&issuer)));
    Ok(usable.map(as_version_3).collect())
}

fn signs_certificates(issuer: &X509Certificate<'_>) -> bool {
    let usage = issuer.key_usage();
    usage.is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
}

fn authenticates(own: &X509Certificate<'_>, side: Side) -> bool {
    let usage = own.key_usage();
    let signs = usage.is_ok_and(|usage| usage.is_none_or(|usage| usage.value.digital_signature()));
    let mut extensions = own.iter_extensions();
    signs
        && extensions.all(|extension| match (extension.parsed_extension(), side) {
            (ParsedExtension::NSCertType(kind), Side::Client) => kind.ssl_client(),
            (ParsedExtension::NSCertType(kind), Side::Server) => kind.ssl_server(),
            _ => true,
        })
}

/// Only a certificate with critical alternative names may have an empty subject (RFC 5280, section 4.1.2.6).
fn has_name(own: &X509Certificate<'_>) -> bool {
    own.subject().iter().next().is_some()
        || matches!(own.subject_alternative_name(), Ok(Some(names)) if names.critical)
}

/// rustls evaluates no certificate policies.
fn requires_policy(certificate: &X509Certificate<'_>) -> bool {
    let constraints = certificate.policy_constraints();
    !constraints.is_ok_and(|found| found.is_none_or(|found| found.value.require_explicit_policy.is_none()))
}

/// rustls applies name constraints only to alternative names. Java also applies them to the common name of each certificate below the
/// issuer, unless that has an alternative name of the same kind.
fn has_checked_constraints(issuer: &X509Certificate<'_>, own: &X509Certificate<'_>) -> bool {
    if matches!(issuer.name_constraints(), Ok(None)) {
        return true;
    }
    let Ok(Some(alternatives)) = own.subject_alternative_name() else {
        return false;
    };
    let common_name = own.subject().iter_common_name().last();
    let common_name = common_name.and_then(|name| name.as_str().ok());
    let is_address = common_name.is_some_and(|name| name.parse::<IpAddr>().is_ok());
    let mut alternatives = alternatives.value.general_names.iter();
    issuer.subject().as_raw() == own.issuer().as_raw()
        && alternatives.any(|name| match name {
            GeneralName::DNSName(_) => !is_address,
            GeneralName::IPAddress(_) => is_address,
            _ => false,
        })
}
