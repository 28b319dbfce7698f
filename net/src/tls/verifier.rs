//! Trust as Java has it. rustls trusts what a trusted certificate has issued. Java also trusts a certificate that is
//! itself in the truststore, and many clusters have such self-signed certificates.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::client::HostNameCheck;
use super::common_name::{constrains_names, names_host};
use super::subject::expires_ms;
use super::usage::{Side, usable_issuers};
use super::version_1::as_version_3;

fn is_trusted_itself(
    certificate: &CertificateDer<'_>,
    trusted: &[CertificateDer<'static>],
    now: UnixTime,
) -> bool {
    let seconds = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    trusted.iter().any(|known| known == certificate)
        && expires_ms(certificate).is_ok_and(|expires| expires / 1000 > seconds)
}

/// Verifies the certificates of clients.
#[derive(Debug)]
pub(super) struct ClientVerifier {
    pub issued: Arc<dyn ClientCertVerifier>,
    pub trusted: Vec<CertificateDer<'static>>,
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.issued.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.issued.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if is_trusted_itself(end_entity, &self.trusted, now) {
            return Ok(ClientCertVerified::assertion());
        }
        let intermediates = usable_issuers(Side::Client, end_entity, intermediates)?;
        self.issued
            .verify_client_cert(&as_version_3(end_entity), &intermediates, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.issued
            .verify_tls12_signature(message, &as_version_3(certificate), signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.issued
            .verify_tls13_signature(message, &as_version_3(certificate), signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.issued.supported_verify_schemes()
    }
}

/// Verifies the certificates of servers.
#[derive(Debug)]
pub(super) struct ServerVerifier {
    pub issued: Arc<WebPkiServerVerifier>,
    pub trusted: Vec<CertificateDer<'static>>,
    pub check: HostNameCheck,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let readable = as_version_3(end_entity);
        let verified = if is_trusted_itself(end_entity, &self.trusted, now) {
            verify_server_name(&ParsedCertificate::try_from(&readable)?, server_name)
        } else {
            let intermediates = usable_issuers(Side::Server, end_entity, intermediates)?;
            // the name is the last thing that it checks
            let issued = &self.issued;
            issued
                .verify_server_cert(&readable, &intermediates, server_name, ocsp_response, now)
                .map(drop)
        };
        let has_common_name = || {
            names_host(end_entity, server_name)
                && !intermediates.iter().any(constrains_names)
                && !self.trusted.iter().any(constrains_names)
        };
        match verified {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if self.check == HostNameCheck::None || has_common_name() => {
                Ok(ServerCertVerified::assertion())
            }
            verified => verified.map(|()| ServerCertVerified::assertion()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.issued
            .verify_tls12_signature(message, &as_version_3(certificate), signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.issued
            .verify_tls13_signature(message, &as_version_3(certificate), signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.issued.supported_verify_schemes()
    }
}
