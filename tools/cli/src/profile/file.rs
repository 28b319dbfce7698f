//! Reads the properties of a client: a profile, or the file of `--command-config`.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use client::{Partitioner, Security, SecurityError};
use config::{Environment, Overrides, SecurityProtocol};
use operations::addresses::Addresses;

use super::folder;
use crate::CliError;

/// No `Debug`: the values have passwords. The default stands for a command without a file.
#[derive(Default)]
pub struct ProfileFile {
    path: PathBuf,
    text: String,
    values: Overrides,
}

impl ProfileFile {
    /// Opens a profile by its name or by its path.
    pub fn open(name: &str) -> Result<ProfileFile, CliError> {
        let path = match folder::parse_name(name) {
            Ok(name) => folder::find(&name)?,
            Err(_) => PathBuf::from(name),
        };
        let read =
            std::fs::read(&path).and_then(|content| Ok((content, path.metadata()?.permissions().mode())));
        let (content, mode) = read.map_err(|source| CliError::File {
            path: path.clone(),
            source,
        })?;
        let file = ProfileFile::parse(&path, &content)?;
        if mode & 0o044 != 0 && config::has_client_secret(&content) {
            return Err(CliError::Exposed { path });
        }
        Ok(file)
    }

    /// Like Kafka's tools, this takes a file that others can read.
    pub fn of_command_config(path: &Path) -> Result<ProfileFile, CliError> {
        let content = std::fs::read(path).map_err(|source| SecurityError::File {
            path: path.to_owned(),
            source,
        })?;
        ProfileFile::parse(path, &content)
    }

    pub fn parse(path: &Path, content: &[u8]) -> Result<ProfileFile, CliError> {
        let path = path.to_owned();
        let file = match config::client_properties(content, &Environment::of_process(reactor::disk::read)) {
            Ok(values) => ProfileFile {
                path,
                text: config::decode_text_lossy(content),
                values,
            },
            Err(source) => return Err(SecurityError::Properties { path, source }.into()),
        };
        match file.bootstrap() {
            Some(addresses) if file.named_protocol().is_none() => file.for_addresses(&addresses),
            _ => Ok(file),
        }
    }

    /// An address such as `SSL://HOST` switches TLS on. It is an error if `security.protocol` says otherwise.
    pub fn for_addresses(self, addresses: &Addresses) -> Result<ProfileFile, CliError> {
        let Some(scheme) = &addresses.tls_scheme else {
            return Ok(self);
        };
        let Some(named) = self.named_protocol() else {
            // Without credentials, the broker's refusal tells how to add them.
            let protocol = match scheme.contains("SASL") && self.values.contains_key("sasl.mechanism") {
                true => SecurityProtocol::SaslSsl,
                false => SecurityProtocol::Ssl,
            };
            // Parsed again, because librdkafka's names for certificates count only with TLS.
            let text = format!("{}\n\nsecurity.protocol={protocol}\n", self.text);
            return ProfileFile::parse(&self.path, text.as_bytes());
        };
        match SecurityProtocol::parse(named) {
            Some(protocol) if !protocol.has_tls() => Err(CliError::Usage(format!(
                "the address {scheme}://{addresses} asks for TLS, but {} has security.protocol={protocol}",
                self.path.display()
            ))),
            _ => Ok(self),
        }
    }

    pub fn bootstrap(&self) -> Option<Addresses> {
        let addresses = Addresses::of_brokers(self.values.get("bootstrap.servers")?);
        (!addresses.is_empty()).then_some(addresses)
    }

    pub fn protocol(&self) -> String {
        self.named_protocol().unwrap_or("PLAINTEXT").to_ascii_uppercase()
    }

    fn named_protocol(&self) -> Option<&str> {
        Some(self.values.get("security.protocol")?.trim()).filter(|name| !name.is_empty())
    }

    pub fn security(&self) -> Result<Security, CliError> {
        Ok(Security::of(&self.path, &self.values)?)
    }

    /// The whole file, with its passwords.
    pub fn into_text(self) -> String {
        self.text
    }

    /// librdkafka's property, in kcat's syntax. The last line with it counts.
    pub fn partitioner(&self) -> Result<Option<Partitioner>, CliError> {
        let mut pairs = self.text.lines().filter_map(|line| line.split_once('='));
        let found = pairs.rfind(|(name, _)| matches!(name.trim(), "partitioner" | "topic.partitioner"));
        let parse = |(_, value): (&str, &str)| {
            let value = value.trim();
            let invalid = |why| format!("{}: invalid partitioner \"{value}\": {why}", self.path.display());
            value
                .parse::<Partitioner>()
                .map_err(|why: String| CliError::Usage(invalid(why)))
        };
        found.map(parse).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> ProfileFile {
        ProfileFile::parse(Path::new("p"), text.as_bytes()).unwrap()
    }

    #[test]
    fn addresses_are_read_as_other_clients_read_them() {
        let read = |text: &str| file(text).bootstrap().map(|addresses| addresses.to_string());
        assert_eq!(
            read("bootstrap.servers=a, SASL_SSL://b:1,[::1]").as_deref(),
            Some("a:9092,b:1,[::1]:9092")
        );
        assert_eq!(read("metadata.broker.list=c:2").as_deref(), Some("c:2"));
        assert_eq!(read("bootstrap.servers="), None);
    }

    /// Breaks in production: a password crosses the network as plain text, although the address asks for TLS.
    #[test]
    fn a_scheme_adds_tls_and_never_removes_it() {
        let protocol = |text: &str, address: &str| {
            let file = file(text).for_addresses(&Addresses::of_brokers(address));
            file.map(|file| file.protocol()).ok()
        };
        for (text, address, expected) in [
            ("", "SSL://a", Some("SSL")),
            ("security.protocol=", "SSL://a", Some("SSL")),
            ("bootstrap.servers=SSL://a", "b", Some("SSL")),
            ("sasl.mechanisms=PLAIN", "SASL_SSL://a", Some("SASL_SSL")),
            ("security.protocol=ssl", "PLAINTEXT://a", Some("SSL")),
            ("", "INTERNAL://a", Some("PLAINTEXT")),
            ("security.protocol=SASL_PLAINTEXT", "SASL_SSL://a", None),
        ] {
            assert_eq!(protocol(text, address).as_deref(), expected, "{text} {address}");
        }
    }

    #[test]
    fn the_partitioner_is_read_as_kcat_reads_it() {
        let read = |text: &str| file(text).partitioner().ok();
        assert_eq!(read("#partitioner=random\npartitioner.class=x"), Some(None));
        assert_eq!(
            read("partitioner=random\r\ntopic.partitioner = fnv1a\r\n"),
            Some(Some(Partitioner::Fnv1a))
        );
        assert_eq!(read("partitioner=crc"), None);
    }
}
