//! The properties of Kafka's producers and consumers, from a client's file or a driver file. Each is applied, or named as ignored.

use std::fmt::Display;
use std::str::FromStr;

use cli::output::number::counted;
use cli::target::Target;
use cli::{CliError, output};
use client::ClientConfig;
use config::Overrides;

/// The properties of Kafka's clients and of librdkafka whose names have no dot.
const SINGLE_WORDS: [&str; 4] = ["acks", "retries", "partitioner", "debug"];
/// Each property that the load's consumers take has one of these words, and none of its producers has.
const CONSUMER_WORDS: [&str; 2] = ["fetch.", "auto."];

/// The properties that no setting has taken yet. There is no `Debug`, because the values may be passwords.
#[derive(Default)]
pub struct Properties(Overrides);

impl Properties {
    pub fn parse(text: &str) -> Result<Properties, String> {
        let all = config::all_client_properties(text.as_bytes());
        all.map(Properties).map_err(|error| error.to_string())
    }

    /// The connection that the flags describe, and the other properties of its file.
    pub fn of_target(target: &Target) -> Result<(ClientConfig, Properties), CliError> {
        let (config, text) = target.config_and_text()?;
        let properties = Properties::parse(&text).map_err(CliError::Usage)?;
        Ok((config, properties.without_connection()))
    }

    /// Removes the properties that the connection has used.
    pub fn without_connection(mut self) -> Properties {
        self.0.retain(|name, _| !config::is_used_for_connections(name));
        self
    }

    /// Returns the properties of producers, and those of consumers.
    pub fn split_by_client(self) -> (Properties, Properties) {
        let is_of_producers =
            |(name, _): &(String, String)| !CONSUMER_WORDS.iter().any(|word| name.contains(word));
        let (of_producers, of_consumers) = self.0.into_iter().partition(is_of_producers);
        (Properties(of_producers), Properties(of_consumers))
    }

    /// The properties of `later` replace those of the same name.
    pub fn with(mut self, later: Properties) -> Properties {
        self.0.extend(later.0);
        self
    }

    pub fn take<T>(
        &mut self,
        name: &str,
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<Option<T>, CliError> {
        let parsed = self.0.remove(name).map(|value| parse(value.trim()));
        parsed
            .transpose()
            .map_err(|why| CliError::Usage(format!("the client property {name}: {why}")))
    }

    /// Gives a flag the value of its property, unless the user has given the flag.
    pub fn fill<T>(
        &mut self,
        flag: &mut Option<T>,
        name: &str,
        parse: fn(&str) -> Result<T, String>,
    ) -> Result<(), CliError> {
        *flag = flag.take().or(self.take(name, parse)?);
        Ok(())
    }

    /// Takes a property if its value describes what the load always does.
    pub fn accept(&mut self, name: &str, value: &str) {
        if self.0.get(name).is_some_and(|found| found.trim() == value) {
            self.0.remove(name);
        }
    }

    /// The names that are left. A line that looks like no property is only counted, because it may be a part of a password or a key.
    pub fn ignored(self) -> Vec<String> {
        let is_name = |name: &String| {
            let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'.';
            let is_dotted = name.contains('.') && name.bytes().all(is_plain);
            is_dotted || SINGLE_WORDS.contains(&name.as_str())
        };
        let count = self.0.len();
        let named = self
            .0
            .into_iter()
            .filter(|(name, value)| is_name(name) && !value.is_empty());
        let mut names: Vec<String> = named.map(|(name, _)| name).collect();
        if names.len() < count {
            names.push(counted(count - names.len(), "other line"));
        }
        names
    }
}

/// The connection of a load. `apply` takes the properties that the load can use, and a warning names the others.
pub fn client_config(
    target: &Target,
    apply: impl FnOnce(&mut Properties) -> Result<(), CliError>,
) -> Result<ClientConfig, CliError> {
    let (config, mut properties) = Properties::of_target(target)?;
    apply(&mut properties)?;
    warn_of_ignored(&properties.ignored());
    Ok(config)
}

pub fn warn_of_ignored(names: &[String]) {
    if !names.is_empty() {
        output::warn(&format!("the load ignores {}", names.join(", ")));
    }
}

/// A whole number from `LEAST` to `MOST`. The error does not repeat the text, to which a continued line may have added a password.
pub fn number<T, const LEAST: u32, const MOST: u32>(text: &str) -> Result<T, String>
where
    T: FromStr<Err: Display>,
{
    match text.parse::<u32>() {
        Ok(number) if (LEAST..=MOST).contains(&number) => {
            text.parse::<T>().map_err(|error| error.to_string())
        }
        _ => Err(format!("expected a whole number from {LEAST} to {MOST}")),
    }
}

pub fn boolean(text: &str) -> Result<bool, String> {
    text.to_lowercase()
        .parse()
        .map_err(|_| "expected true or false".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a run measures another load than its file describes, or a warning prints a password.
    #[test]
    fn a_property_is_applied_or_named_and_a_secret_is_neither() {
        let text = "linger.ms = 7\r\nbatch.size=9\nclient.id=x\nretries=3\nsasl.mechanisn=PLAIN\nsasl.jaas.config=Module required\n\
                    password=\"hunter2\";\nhunter.two\nfetch.min.bytes=hunter2";
        let mut properties = Properties::parse(text).unwrap().without_connection();
        let (mut linger, mut batch) = (None, Some(5));
        properties
            .fill(&mut linger, "linger.ms", number::<u16, 0, 9>)
            .unwrap();
        properties
            .fill(&mut batch, "batch.size", number::<u32, 0, 9>)
            .unwrap();
        assert_eq!((linger, batch), (Some(7), Some(5)));
        let error = properties
            .take("fetch.min.bytes", number::<i32, 0, 9>)
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("fetch.min.bytes") && !error.contains("hunter"),
            "{error}"
        );
        properties.accept("retries", "2147483647");
        assert_eq!(
            properties.ignored(),
            ["client.id", "retries", "sasl.mechanisn", "2 other lines"]
        );
    }
}
