//! Reads a profile: a file for `--command-config` that also has the address of the cluster.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use client::Security;
use config::{Environment, Overrides};

use super::folder;
use crate::CliError;

/// No `Debug`: the values have passwords.
pub struct ProfileFile {
    path: PathBuf,
    values: Overrides,
}

impl ProfileFile {
    /// By its name, or by a path.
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

    pub fn parse(path: &Path, content: &[u8]) -> Result<ProfileFile, CliError> {
        let path = path.to_owned();
        match config::client_properties(content, &Environment::of_process(reactor::disk::read)) {
            Ok(values) => Ok(ProfileFile { path, values }),
            Err(source) => Err(client::SecurityError::Properties { path, source }.into()),
        }
    }

    pub fn bootstrap(&self) -> Option<String> {
        let listed = self.values.get("bootstrap.servers")?.split([',', ' ']);
        let addresses: Vec<String> = listed.filter(|one| !one.is_empty()).map(host_and_port).collect();
        (!addresses.is_empty()).then(|| addresses.join(","))
    }

    pub fn protocol(&self) -> String {
        let protocol = self.values.get("security.protocol");
        protocol
            .map_or("PLAINTEXT", |name| name.trim())
            .to_ascii_uppercase()
    }

    pub fn security(&self) -> Result<Security, CliError> {
        Ok(Security::of(&self.path, &self.values)?)
    }
}

/// Kafka's clients allow a protocol before the host, and librdkafka needs no port.
fn host_and_port(address: &str) -> String {
    let address = address.split_once("://").map_or(address, |(_, rest)| rest);
    match address.contains(':') && !address.ends_with(']') {
        true => address.to_owned(),
        false => format!("{address}:9092"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_other_clients_read_them() {
        let read = |text: &str| {
            ProfileFile::parse(Path::new("p"), text.as_bytes())
                .unwrap()
                .bootstrap()
        };
        assert_eq!(
            read("bootstrap.servers=a, SASL_SSL://b:1,[::1]").as_deref(),
            Some("a:9092,b:1,[::1]:9092")
        );
        assert_eq!(read("metadata.broker.list=c:2").as_deref(), Some("c:2"));
        assert_eq!(read("bootstrap.servers="), None);
    }
}
