//! The names that librdkafka and kcat have for a client's security, and what they are in Java.

use std::path::Path;

use super::environment::Environment;
use super::error::ConfigError;
use super::layers::Overrides;
use super::security::SecurityProtocol;

pub(super) const USER: &str = "sasl.username";
pub(super) const PASSWORD: &str = "sasl.password";

/// Properties that differ only in their name.
const RENAMED: [(&str, &str); 4] = [
    ("metadata.broker.list", "bootstrap.servers"),
    ("sasl.mechanisms", "sasl.mechanism"),
    (
        "sasl.oauthbearer.client.id",
        "sasl.oauthbearer.client.credentials.client.id",
    ),
    (
        "sasl.oauthbearer.client.secret",
        "sasl.oauthbearer.client.credentials.client.secret",
    ),
];

const AUTHORITY: &str = "ssl.ca.location";

/// Two files in librdkafka. Java takes their content.
const IDENTITY: [(&str, &str); 2] = [
    ("ssl.certificate.location", "ssl.keystore.certificate.chain"),
    ("ssl.key.location", "ssl.keystore.key"),
];

pub(super) fn is_own(name: &str) -> bool {
    [USER, PASSWORD, AUTHORITY].contains(&name)
        || RENAMED.iter().chain(&IDENTITY).any(|(own, _)| *own == name)
}

/// Takes librdkafka's properties out of a file. They have no escapes, so a backslash in a password must not reach Java's parser.
/// Their lines stay as empty ones, which keeps the numbers of the others.
pub(super) fn split(text: &str) -> (String, Overrides) {
    let (mut others, mut own) = (String::new(), Overrides::new());
    for line in text.lines() {
        match line.split_once('=').filter(|(name, _)| is_own(name.trim())) {
            Some((name, value)) => drop(own.insert(name.trim().to_owned(), value.trim().to_owned())),
            None => others.push_str(line),
        }
        others.push('\n');
    }
    (others, own)
}

/// Adds Java's properties for those of librdkafka. Where a file has both, Java's count.
pub(super) fn translate(values: &mut Overrides, environment: &Environment) -> Result<(), ConfigError> {
    for (own, java) in RENAMED {
        if let Some(value) = values.remove(own) {
            values.entry(java.to_owned()).or_insert(value);
        }
    }
    let check = values.get_mut("ssl.endpoint.identification.algorithm");
    if let Some(check) = check.filter(|check| check.trim() == "none") {
        check.clear();
    }
    let protocol = values.get("security.protocol");
    let protocol = protocol.and_then(|name| SecurityProtocol::parse(name.trim()));
    if !protocol.is_some_and(SecurityProtocol::has_tls) {
        return Ok(());
    }
    let has = |values: &Overrides, prefix: &str| values.keys().any(|name| name.starts_with(prefix));
    // `probe` asks for the system's authorities, which are the default here.
    let authority = values.remove(AUTHORITY).filter(|path| path != "probe");
    if let Some(path) = authority.filter(|_| !has(values, "ssl.truststore.")) {
        values.insert("ssl.truststore.location".to_owned(), path);
        values.insert("ssl.truststore.type".to_owned(), "PEM".to_owned());
    }
    if !has(values, "ssl.keystore.") {
        for (own, java) in IDENTITY {
            let Some(path) = values.remove(own) else { continue };
            let content = environment.text(Path::new(&path));
            let content = content.map_err(|why| ConfigError::Conflict(format!("{own}: {why}")))?;
            values.insert(java.to_owned(), content);
            values.insert("ssl.keystore.type".to_owned(), "PEM".to_owned());
        }
    }
    Ok(())
}
