//! The settings that name a source, and the parsers of their values.

use config::{MIRROR_CONFIG_DIR, MirrorLink};

use super::patterns;
use crate::addresses::Addresses;
use crate::reassign::parse_rate;
use crate::{Error, Parsed, request};

request! {
    /// The flags that `mirror check` and `mirror create` share.
    #[derive(Clone)]
    pub struct Source {
        addresses: Parsed<Addresses> => "source",
        config_file: Option<String> => "source-config",
        topics: Vec<String> => "topic",
        excluded_topics: Vec<String> => "exclude",
        throttle: Option<Parsed<u64>> => "throttle",
        failback: bool => "failback",
        no_acls: bool => "no-acls",
    }
}

impl Source {
    /// A link with these settings, and the defaults of all others.
    pub(super) fn link(&self, name: &str) -> Result<MirrorLink, Error> {
        let config_file = self.config_file.clone().filter(|file| !file.is_empty());
        if config_file.is_none() {
            reject_tls_without_file(&self.addresses)?;
        }
        Ok(MirrorLink {
            name: name.to_owned(),
            source: self.addresses.value.to_string(),
            config_file,
            topics: patterns::of_topics(&self.topics)?,
            excluded_topics: patterns::of_topics(&self.excluded_topics)?,
            bytes_per_second: self.throttle.as_deref().copied().filter(|rate| *rate > 0),
            is_failback: self.failback,
            skips_acls: self.no_acls,
            ..MirrorLink::default()
        })
    }
}

/// A link stores no scheme, so the brokers would read the source as plain text.
pub(super) fn reject_tls_without_file(addresses: &Addresses) -> Result<(), Error> {
    match &addresses.tls_scheme {
        None => Ok(()),
        Some(scheme) => Err(Error::Usage(format!(
            "{scheme}:// asks for TLS: add --source-config with a file on the brokers that sets security.protocol"
        ))),
    }
}

pub fn parse_source(text: &str) -> Result<Addresses, String> {
    let addresses = Addresses::of_brokers(text);
    if text.contains('@') {
        Err("an address cannot hold credentials: use --source-config".to_owned())
    } else if addresses.is_empty() {
        Err("expected HOST:PORT".to_owned())
    } else {
        Ok(addresses)
    }
}

/// An empty name means no file.
pub fn parse_config_name(text: &str) -> Result<String, String> {
    match text.contains(['/', '\\']) {
        false => Ok(text.to_owned()),
        true => Err(format!(
            "expected a file's name, not a path: the brokers read the file, so copy it to the directory {MIRROR_CONFIG_DIR} of each \
             broker, and pass only its name"
        )),
    }
}

/// `none` is 0.
pub fn parse_throttle(text: &str) -> Result<u64, String> {
    match text {
        "none" => Ok(0),
        rate => parse_rate(rate),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(addresses: &str, config_file: Option<&str>, throttle: &str) -> Result<MirrorLink, Error> {
        let source = Source {
            addresses: Parsed::by(parse_source)(addresses).unwrap(),
            config_file: config_file.map(str::to_owned),
            topics: Vec::new(),
            excluded_topics: Vec::new(),
            throttle: Parsed::by(parse_throttle)(throttle).ok(),
            failback: false,
            no_acls: false,
        };
        source.link("old")
    }

    /// Breaks in production: the brokers get an address that they cannot use, or a limit of 0 bytes.
    #[test]
    fn typed_values_become_the_settings_of_a_link() {
        let link = source("PLAINTEXT://a, b:1", Some(""), "50MB").unwrap();
        assert_eq!(
            (link.source.as_str(), link.config_file, link.bytes_per_second),
            ("a:9092,b:1", None, Some(50_000_000))
        );
        assert_eq!(source("a", None, "none").unwrap().bytes_per_second, None);
        assert!(parse_throttle("0").is_err() && parse_source(" ,").is_err());
        let explanation = parse_config_name("./old.properties").unwrap_err();
        assert!(explanation.contains(MIRROR_CONFIG_DIR), "{explanation}");
    }

    /// Breaks in production: records cross the network as plain text, or a password reaches the metadata.
    #[test]
    fn security_needs_a_file() {
        assert!(source("SASL_SSL://a", None, "none").is_err());
        assert!(source("SASL_SSL://a", Some("old.properties"), "none").is_ok());
        assert!(parse_source("alice:secret@a:9092").is_err());
    }
}
