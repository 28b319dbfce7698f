//! A self-signed certificate for the brokers' TLS listeners.

use super::place::Folder;
use super::report;
use crate::shell::{self, Done};
use std::path::{Path, PathBuf};

/// Its files are removed when it is dropped.
pub struct Certificate(Folder);

impl Certificate {
    pub fn make(parent: &Path) -> Done<Certificate> {
        let made = Certificate(Folder::make(parent, "certificate")?);
        let [key, certificate] = ["key.pem", "certificate.pem"].map(|name| made.0.path().join(name));
        let arguments = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=broker \
                         -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        let mut openssl = shell::program("openssl");
        openssl.args(arguments.split_whitespace());
        shell::output(openssl.arg("-keyout").arg(&key).arg("-out").arg(&certificate))?;
        report::put(
            &made.keystore(),
            &(shell::read(&key)? + &shell::read(&certificate)?),
        )?;
        let client = format!(
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={}\n",
            certificate.display()
        );
        report::put(&made.client_config(), &client)?;
        Ok(made)
    }

    /// Kafka and ringlog both accept these properties.
    pub fn broker_properties(&self) -> [String; 2] {
        let location = format!("ssl.keystore.location={}", self.keystore().display());
        ["ssl.keystore.type=PEM".to_owned(), location]
    }

    /// The file for `--command-config`.
    pub fn client_config(&self) -> PathBuf {
        self.0.path().join("client.properties")
    }

    fn keystore(&self) -> PathBuf {
        self.0.path().join("keystore.pem")
    }
}
