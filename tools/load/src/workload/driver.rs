//! Reads a Kafka driver file of the OpenMessaging Benchmark: the replicas and configs of the topics, and the properties of the clients.

use std::path::Path;

use cli::CliError;
use cli::target::Target;
use client::ClientConfig;

use super::yaml;
use crate::flags::Creation;
use crate::input;
use crate::properties::Properties;

/// There is no `Debug`, because the properties may have passwords.
pub struct Driver {
    replication_factor: Option<i16>,
    topic_configs: Vec<(String, String)>,
    /// The text of `commonConfig`, which has the address and the credentials.
    connection: String,
    properties: Properties,
    /// The keys of the file that have no effect, and the properties in the other client's section.
    ignored: Vec<String>,
}

/// The inputs of a run, apart from its workload and its flags.
pub struct Inputs {
    pub config: ClientConfig,
    pub properties: Properties,
    pub ignored: Vec<String>,
}

impl Driver {
    /// Adds the file's topic settings to `creation`, whose flags take precedence. So does a file that `target` names.
    pub fn apply(path: &Path, target: &Target, creation: &mut Creation) -> Result<Inputs, CliError> {
        let text = input::read_text(path, yaml::FILE_BYTES_MAX)?;
        let driver =
            Driver::parse(&text).map_err(|why| CliError::Usage(format!("{}: {why}", path.display())))?;
        let mut ignored = driver.ignored;
        if creation.replication_factor == -1 {
            creation.replication_factor = driver.replication_factor.unwrap_or(-1);
        }
        for (name, value) in driver.topic_configs {
            if creation.topic_configs.iter().all(|(given, _)| *given != name) {
                creation.topic_configs.push((name, value));
            }
        }
        let (config, of_target) = if target.names_file() {
            ignored.push("the address and the credentials in commonConfig".to_owned());
            Properties::of_target(target)?
        } else {
            (
                target.config_of_text(path, &driver.connection)?,
                Properties::default(),
            )
        };
        Ok(Inputs {
            config,
            properties: driver.properties.with(of_target),
            ignored,
        })
    }

    fn parse(text: &str) -> Result<Driver, String> {
        let mut keys = yaml::mapping(text)?;
        let mut take = |key: &str| keys.remove(key).filter(|value| !yaml::is_null(value));
        let class =
            take("driverClass").ok_or("driverClass: the key is missing, so this is no driver file")?;
        if !["kafka", "redpanda"]
            .iter()
            .any(|name| class.to_lowercase().contains(name))
        {
            return Err("driverClass: expected a driver for Kafka's protocol".to_owned());
        }
        take("name");
        let replicas = take("replicationFactor").map(|count| count.parse::<i16>());
        let [topic, common, producer, consumer] =
            ["topicConfig", "commonConfig", "producerConfig", "consumerConfig"]
                .map(|key| (key, take(key).unwrap_or_default()));
        let parse =
            |(key, text): &(&str, String)| Properties::parse(text).map_err(|why| format!("{key}: {why}"));
        // Without this property, the benchmark's consumers commit after each poll.
        let defaults = Properties::parse("enable.auto.commit=false")?;
        let (of_producers, misplaced) = parse(&producer)?.split_by_client();
        let (others, of_consumers) = parse(&consumer)?.split_by_client();
        let topic_configs = config::all_client_properties(topic.1.as_bytes());
        let topic_configs = topic_configs.map_err(|why| format!("topicConfig: {why}"))?;
        Ok(Driver {
            replication_factor: replicas
                .transpose()
                .map_err(|_| "replicationFactor: expected a whole number")?,
            topic_configs: topic_configs.into_iter().collect(),
            properties: defaults
                .with(parse(&common)?.without_connection())
                .with(of_producers)
                .with(of_consumers),
            connection: common.1,
            ignored: keys.into_keys().chain(misplaced.with(others).ignored()).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLASS: &str = "driverClass: org.example.KafkaDriver\n";

    /// Breaks in production: a run measures another load than its driver file describes.
    #[test]
    fn each_part_of_a_file_is_used_or_named() {
        let text = "name: x\nreset: true\nreplicationFactor: 2\ntopicConfig: |\n  flush.ms = 0\ncommonConfig: |\n  \
                    bootstrap.servers=a:1\n  linger.ms=1\nproducerConfig: |\n  linger.ms=2\n  sasl.mechanism=PLAIN\nconsumerConfig: linger.ms=3";
        let mut driver = Driver::parse(&format!("{CLASS}{text}").replace('\n', "\r\n")).unwrap();
        assert_eq!(driver.replication_factor, Some(2));
        assert_eq!(driver.topic_configs, [("flush.ms".to_owned(), "0".to_owned())]);
        let linger = driver.properties.take("linger.ms", |text| Ok(text.to_owned()));
        assert_eq!(linger.unwrap().as_deref(), Some("2"));
        assert_eq!(
            driver.properties.ignored(),
            ["enable.auto.commit", "sasl.mechanism"]
        );
        assert_eq!(driver.ignored, ["reset", "linger.ms"]);
    }

    /// Breaks in production: the log of a CI job contains a password.
    #[test]
    fn an_error_repeats_no_property() {
        for text in [
            "topics: 1".to_owned(),
            "driverClass: PulsarDriver".to_owned(),
            format!("{CLASS}replicationFactor: hunter2"),
            format!("{CLASS}commonConfig: |\n  a=b\nssl.key.password=hunter2: x"),
            format!("{CLASS}commonConfig: |\n  a=b\nssl.key.password=hunter2\n"),
            format!("{CLASS}commonConfig:\n  ssl.key.password: hunter2"),
            format!("{CLASS}commonConfig: |\n  ssl.key.password=\\uhunter2"),
        ] {
            let error = Driver::parse(&text).err().unwrap();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
