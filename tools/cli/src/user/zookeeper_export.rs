//! Reads SCRAM credentials from the output of `kafka-configs.sh --zookeeper HOST:PORT --describe --entity-type users`:
//!
//! ```text
//! Configs for user-principal 'alice' are SCRAM-SHA-256=salt=...,stored_key=...,server_key=...,iterations=4096,producer_byte_rate=1024
//! ```
//! No error quotes a line, because the keys are secret.

use std::io::{self, Read};
use std::path::Path;

use metadata::record::UserScramCredentialRecord;
use types::{SaslMechanism, ScramHash, base64};

use super::import::Credentials;
use crate::CliError;

/// More than 100,000 users.
const FILE_BYTES_MAX: u64 = 64 << 20;
const EXPECTED: &str = "expected a metadata directory, or the output of `kafka-configs.sh --zookeeper HOST:PORT --describe \
                        --entity-type users`";

pub fn read(path: &Path) -> Result<Credentials, CliError> {
    let read = || {
        // The path may be a pipe, which has no length.
        let mut file = std::fs::File::open(path)?.take(FILE_BYTES_MAX);
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        match str::from_utf8(&bytes) {
            Ok(text) if file.limit() > 0 => parse(text).map_err(io::Error::other),
            _ => Err(io::Error::other(format!(
                "it is too large, or not UTF-8; {EXPECTED}"
            ))),
        }
    };
    read().map_err(|source| CliError::File {
        path: path.to_owned(),
        source,
    })
}

fn parse(text: &str) -> Result<Credentials, String> {
    let mut found = Credentials::new();
    for (number, line) in (1..).zip(text.lines()) {
        let entry = line.split_once(" for user-principal '");
        let entry = entry.and_then(|(_, rest)| rest.rsplit_once("' are "));
        // Other lines are warnings, unless they have a credential.
        let (name, configs) = entry.unwrap_or(("", line));
        for hash in ScramHash::ALL {
            if let Some((_, fields)) = configs.split_once(&format!("{}=", SaslMechanism::Scram(hash))) {
                let credential = entry.and_then(|_| credential(name, hash, fields));
                let credential = credential
                    .ok_or_else(|| format!("line {number} lacks the user or its keys; {EXPECTED}"))?;
                found.insert((name.to_owned(), hash.code()), credential);
            }
        }
    }
    match found.is_empty() {
        true => Err(format!("it has no SCRAM users; {EXPECTED}")),
        false => Ok(found),
    }
}

fn credential(name: &str, hash: ScramHash, fields: &str) -> Option<UserScramCredentialRecord> {
    let field = |key: &str| {
        fields
            .split(',')
            .take(4)
            .find_map(|field| field.trim().strip_prefix(key))
    };
    Some(UserScramCredentialRecord {
        name: name.to_owned(),
        mechanism: hash.code(),
        salt: base64::decode(field("salt=")?)?.into(),
        stored_key: base64::decode(field("stored_key=")?)?.into(),
        server_key: base64::decode(field("server_key=")?)?.into(),
        iterations: field("iterations=")?.parse().ok()?,
        ..UserScramCredentialRecord::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEYS: &str = "salt=AQ==,stored_key=Ag==,server_key=Aw==,iterations=";

    #[test]
    fn credentials_are_found_between_quotas_and_warnings() {
        let text = format!(
            "\u{feff}Configs for user-principal 'o'neil, x' are SCRAM-SHA-512={KEYS}8192,a=1,SCRAM-SHA-256={KEYS}4096\r\n\
             Warning: --zookeeper is deprecated\nConfigs for user-principal 'bob' are producer_byte_rate=1\n"
        );
        let found = parse(&text).unwrap();
        let found = Vec::from_iter(
            found
                .values()
                .map(|one| (&*one.name, one.mechanism, one.iterations)),
        );
        assert_eq!(found, [("o'neil, x", 1, 4096), ("o'neil, x", 2, 8192)]);
    }

    /// Breaks in production: an import reports success, and some users cannot authenticate.
    #[test]
    fn an_incomplete_line_is_an_error_that_shows_no_key() {
        for line in [
            "SCRAM credential configs for user-principal 'a' are SCRAM-SHA-256=iterations=4096".to_owned(),
            format!("Configs for user-principal 'a' are SCRAM-SHA-256={KEYS}"),
            format!("SCRAM-SHA-256={KEYS}4096"),
        ] {
            let error = parse(&line).unwrap_err();
            assert!(error.starts_with("line 1 ") && !error.contains("Ag=="), "{error}");
        }
    }
}
