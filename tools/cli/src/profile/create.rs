//! `ringlog profile create`.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use operations::addresses::Addresses;
use serde_json::json;

use super::{ProfileFile, folder};
use crate::user::password;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Create {
    #[arg(value_name = "NAME", value_parser = folder::parse_name)]
    name: String,
    /// Addresses of one or more brokers, separated by commas.
    #[arg(
        long,
        short = 'b',
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT",
        required_unless_present = "from"
    )]
    bootstrap: Option<String>,
    /// Take the properties from a file of Kafka's tools or of kcat.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["tls", "ca", "certificate", "user"])]
    from: Option<PathBuf>,
    /// Connect with TLS, and trust the system's certificate authorities.
    #[arg(long)]
    tls: bool,
    /// Connect with TLS, and trust the certificate authorities in this PEM file.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Connect with TLS, and show the certificate in this PEM file.
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// The PEM file with the certificate's private key.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// Authenticate as this user.
    #[arg(long, value_name = "USER")]
    user: Option<String>,
    /// The SASL mechanism with which the user authenticates.
    #[arg(long, value_name = "NAME", requires = "user", ignore_case = true, default_value = "SCRAM-SHA-512",
        value_parser = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])]
    mechanism: String,
    /// The file with the password, in its first line [default: standard input; a terminal asks for it and does not show it].
    #[arg(long, value_name = "FILE", requires = "user")]
    password_file: Option<PathBuf>,
    /// Replace a profile of this name.
    #[arg(long)]
    replace: bool,
}

impl Create {
    pub fn run(self, is_json: bool) -> Result<(), CliError> {
        let (name, path) = (&self.name, folder::path_of(&self.name)?);
        if path.exists() && !self.replace {
            return Err(CliError::Usage(format!(
                "profile {name} exists; --replace replaces it"
            )));
        }
        let mut content = match &self.from {
            Some(from) => read(from)?,
            None => self.security()?,
        };
        if let Some(bootstrap) = &self.bootstrap {
            content += &property("bootstrap.servers", bootstrap);
        }
        let file = ProfileFile::parse(self.from.as_ref().unwrap_or(&path), content.as_bytes())?;
        let Some(addresses) = file.bootstrap() else {
            return Err(CliError::Usage(
                "the profile needs an address: add --bootstrap".to_owned(),
            ));
        };
        file.for_addresses(&addresses)?.security()?;
        folder::write(&path, &content)?;
        let path = path.display().to_string();
        output::emit(
            is_json,
            || json!({"profile": name, "path": path}),
            || format!("created {path}; choose it with `--profile {name}` or `ringlog profile use {name}`"),
        );
        Ok(())
    }

    fn security(&self) -> Result<String, CliError> {
        let addresses = Addresses::of_brokers(self.bootstrap.as_deref().unwrap_or_default());
        let has_tls =
            self.tls || addresses.tls_scheme.is_some() || self.ca.is_some() || self.certificate.is_some();
        let protocol = match (self.user.is_some(), has_tls) {
            (false, false) => "PLAINTEXT",
            (false, true) => "SSL",
            (true, false) => "SASL_PLAINTEXT",
            (true, true) => "SASL_SSL",
        };
        let mut text = property("security.protocol", protocol);
        if let Some(path) = &self.ca {
            text += &property("ssl.truststore.type", "PEM");
            text += &property("ssl.truststore.location", &absolute(path)?);
        }
        // Java has no properties for a certificate and a key in two files. These are librdkafka's, which have no escapes.
        for (name, path) in [("certificate", &self.certificate), ("key", &self.key)] {
            if let Some(path) = path {
                text += &format!("ssl.{name}.location={}\n", absolute(path)?);
            }
        }
        if let Some(user) = &self.user {
            let password = password::read(self.password_file.as_deref(), user)?;
            text += &sasl_properties(&self.mechanism.to_ascii_uppercase(), "", user, &password);
        }
        Ok(text)
    }
}

/// The properties for authentication with a password. `options` go to Kafka's login module, each after a blank.
pub fn sasl_properties(mechanism: &str, options: &str, user: &str, password: &str) -> String {
    let module = match mechanism {
        "PLAIN" => "plain.PlainLoginModule",
        _ => "scram.ScramLoginModule",
    };
    let [user, password] = [user, password].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
    let module = format!(
        "org.apache.kafka.common.security.{module} required{options} username=\"{user}\" password=\"{password}\";"
    );
    property("sasl.mechanism", mechanism) + &property("sasl.jaas.config", &module)
}

/// A line of a properties file. It is ASCII, because Kafka's tools do not read UTF-8.
pub fn property(name: &str, value: &str) -> String {
    let mut line = format!("{name}=");
    for unit in value.encode_utf16() {
        let _ = match u8::try_from(unit) {
            Ok(b'\\') => write!(line, "\\\\"),
            Ok(plain @ b' '..=b'~') => write!(line, "{}", char::from(plain)),
            _ => write!(line, "\\u{unit:04x}"),
        };
    }
    line + "\n"
}

/// The empty line ends a last property that would go on in the next line.
fn read(path: &Path) -> Result<String, CliError> {
    let bytes = std::fs::read(path).map_err(|source| unreadable(path, source))?;
    let text =
        config::decode_text(&bytes).map_err(|why| CliError::Usage(format!("{} {why}", path.display())))?;
    Ok(text + "\n\n")
}

/// A profile is used from any directory.
fn absolute(path: &Path) -> Result<String, CliError> {
    let absolute = std::path::absolute(path).map_err(|source| unreadable(path, source))?;
    Ok(absolute.display().to_string())
}

fn unreadable(path: &Path, source: std::io::Error) -> CliError {
    CliError::File {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use config::{CredentialSource, Environment};

    use super::*;

    #[test]
    fn passwords_are_read_back_as_they_were_typed() {
        for password in [r#" a"b\c; "#, r"ends\", "grüß 🔑\t", "${f:x}", r"\u12"] {
            let file = format!(
                "security.protocol=SASL_SSL\n{}",
                sasl_properties("PLAIN", "", "DOMAIN\\ann", password)
            );
            let values =
                config::client_properties(file.as_bytes(), &Environment::of_process(reactor::disk::read));
            let Ok(Some(CredentialSource::Password(read))) = config::credential_source(&values.unwrap())
            else {
                panic!("{file}")
            };
            assert_eq!(
                (read.user.as_str(), read.password.as_str()),
                ("DOMAIN\\ann", password)
            );
        }
    }
}
