//! Reads a workload file of the OpenMessaging Benchmark.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cli::output::number::{self, counted};
use serde_json::{Value, json};

use super::yaml;
use crate::flags::RATE_MAX;
use crate::stamp::STAMP_BYTES;
use crate::{input, payload};

/// Kafka's default of `socket.request.max.bytes`.
const MESSAGE_BYTES_MAX: f64 = (100 << 20) as f64;
const POOL_BYTES_MAX: usize = 1 << 30;
const COUNT_MAX: f64 = 1e7;
const MINUTES_MAX: f64 = 1e6;
/// The benchmark's keys are 7 random bytes in base64.
const KEY_BYTES: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyDistributor {
    NoKey,
    RoundRobin,
    Random,
}

#[derive(Debug, Clone, PartialEq)]
pub enum Content {
    /// A pool of `count` values, which begin with random bytes and end with zeros.
    Randomized {
        count: usize,
        random_bytes: usize,
    },
    File(PathBuf),
    Text,
}

#[derive(Debug, Clone)]
pub struct Workload {
    pub name: String,
    pub topics: usize,
    pub partitions: usize,
    pub keys: KeyDistributor,
    pub message_bytes: usize,
    pub content: Content,
    /// For each topic, like the producers.
    pub subscriptions: usize,
    /// For each subscription.
    pub consumers: usize,
    pub producers: usize,
    /// Records per second of all producers together. 0: the highest that the brokers keep.
    pub rate: f64,
    pub backlog_bytes: u64,
    pub drain_ratio: f64,
    pub length: Duration,
    pub warmup: Duration,
    /// The keys as they were given.
    pub given: Value,
    /// The given keys that have no effect beside the others.
    pub ignored: Vec<String>,
}

/// The keys that have not been used yet.
struct Keys(BTreeMap<String, String>);

impl Workload {
    /// `changes` replace keys of the file. An error names the key that is its cause.
    pub fn parse(text: &str, changes: &[(String, String)]) -> Result<Workload, String> {
        let mut keys = Keys(yaml::mapping(text)?);
        keys.0.extend(changes.iter().cloned());
        keys.0.retain(|_, value| !yaml::is_null(value));
        let given = json!(keys.0);
        let message_bytes = keys.count("messageSize", None, STAMP_BYTES as f64..=MESSAGE_BYTES_MAX);
        let content = keys.content(message_bytes.clone().unwrap_or(0));
        let (name, distributor) = (keys.0.remove("name"), keys.distributor());
        let counts = [
            ("topics", None, 1.0),
            ("partitionsPerTopic", None, 1.0),
            ("subscriptionsPerTopic", Some(0.0), 0.0),
            ("consumerPerSubscription", Some(0.0), 0.0),
            ("producersPerTopic", None, 1.0),
        ];
        let [topics, partitions, subscriptions, consumers, producers] =
            counts.map(|(key, default, least)| keys.count(key, default, least..=COUNT_MAX));
        let numbers = [
            ("producerRate", Some(0.0), RATE_MAX),
            ("consumerBacklogSizeGB", Some(0.0), 1e6),
            ("backlogDrainRatio", Some(1.0), 1.0),
            ("testDurationMinutes", None, MINUTES_MAX),
            ("warmupDurationMinutes", Some(1.0), MINUTES_MAX),
        ];
        let [rate, backlog, drain_ratio, length, warmup] =
            numbers.map(|(key, default, most)| keys.number(key, default, 0.0..=most));
        // A misspelt key explains a missing one, so it comes first.
        if let Some(key) = keys.0.keys().next() {
            return Err(format!("{key}: workloads have no such key"));
        }
        let minutes = |minutes: f64| Duration::from_secs_f64(minutes * 60.0);
        let mut workload = Workload {
            name: name.unwrap_or_default(),
            topics: topics?,
            partitions: partitions?,
            keys: distributor?,
            message_bytes: message_bytes?,
            content: content?,
            subscriptions: subscriptions?,
            consumers: consumers?,
            producers: producers?,
            rate: rate?,
            backlog_bytes: (backlog? * f64::from(1 << 30)) as u64,
            drain_ratio: drain_ratio?,
            length: minutes(length?),
            warmup: minutes(warmup?),
            given,
            ignored: Vec::new(),
        };
        let is_randomized = matches!(workload.content, Content::Randomized { .. });
        for (key, has_effect) in [
            ("payloadFile", !is_randomized),
            ("randomBytesRatio", is_randomized),
            ("randomizedPayloadPoolSize", is_randomized),
            ("backlogDrainRatio", workload.backlog_bytes > 0),
        ] {
            if !has_effect && workload.given.get(key).is_some() {
                workload.ignored.push(key.to_owned());
            }
        }
        match (workload.subscriptions, workload.consumers, workload.backlog_bytes) {
            (1.., 0, _) => Err("consumerPerSubscription: a subscription needs a consumer".to_owned()),
            (0, _, 1..) => Err("consumerBacklogSizeGB: a backlog needs a subscription".to_owned()),
            (_, _, 1..) if workload.rate == 0.0 => {
                Err("consumerBacklogSizeGB: a backlog needs a producerRate".to_owned())
            }
            _ => Ok(workload),
        }
    }

    pub fn key_bytes(&self) -> usize {
        match self.keys {
            KeyDistributor::NoKey => 0,
            KeyDistributor::RoundRobin | KeyDistributor::Random => KEY_BYTES,
        }
    }

    /// The size of the first record of a batch. Later ones may have a byte or two more.
    pub fn record_bytes(&self) -> usize {
        payload::record_bytes(0, self.key_bytes(), self.message_bytes)
    }

    /// The length of a run whose brokers keep the rate, and drain a backlog at once.
    pub fn planned(&self) -> Duration {
        let bytes_per_s = self.rate * (self.message_bytes * self.subscriptions) as f64;
        let building_s = self.backlog_bytes as f64 / bytes_per_s.max(1.0);
        self.warmup + self.length + Duration::from_secs_f64(building_s)
    }

    /// The part of a result's settings. It has the defaults, too, so that a report sees where two runs differ.
    pub fn to_json(&self) -> Value {
        let mut keys = self.given.clone();
        for (key, number) in [
            ("subscriptionsPerTopic", self.subscriptions as f64),
            ("consumerPerSubscription", self.consumers as f64),
            ("producerRate", self.rate),
            (
                "consumerBacklogSizeGB",
                self.backlog_bytes as f64 / f64::from(1 << 30),
            ),
            ("warmupDurationMinutes", self.warmup.as_secs_f64() / 60.0),
        ] {
            if keys[key].is_null() {
                keys[key] = json!(number.to_string());
            }
        }
        if self.keys == KeyDistributor::NoKey {
            keys["keyDistributor"] = json!("NO_KEY");
        }
        let values = match &self.content {
            Content::Randomized { count, random_bytes } => {
                format!("{count} with {random_bytes} random bytes")
            }
            Content::File(path) => path.file_name().unwrap_or_default().display().to_string(),
            Content::Text => "text".to_owned(),
        };
        json!({"workload": keys, "values": values})
    }

    pub fn to_text(&self) -> String {
        let rate = match self.rate {
            0.0 => "the highest rate".to_owned(),
            rate => format!("{} records/s", number::grouped(rate as u64)),
        };
        let name = if self.name.is_empty() {
            "workload"
        } else {
            &self.name
        };
        format!(
            "{name}: {} of {}, {}, {}, {rate} of {} bytes, for {:.0} s after a warm-up of {:.0} s{}",
            counted(self.topics, "topic"),
            counted(self.partitions, "partition"),
            counted(self.topics * self.producers, "producer"),
            counted(self.topics * self.subscriptions * self.consumers, "consumer"),
            number::grouped(self.message_bytes as u64),
            self.length.as_secs_f64(),
            self.warmup.as_secs_f64(),
            match self.backlog_bytes {
                0 => String::new(),
                bytes => format!(" and a backlog of {}", number::bytes(bytes)),
            }
        )
    }
}

/// The benchmark's own files name their payloads from the root of its repository, so the folders above the workload are tried, too.
pub fn read_payload(payload: &Path, workload: &Path, message_bytes: usize) -> Result<Vec<u8>, String> {
    let workload = std::path::absolute(workload).unwrap_or_default();
    let beside = workload
        .ancestors()
        .skip(1)
        .take(3)
        .map(|folder| folder.join(payload));
    let path = std::iter::once(payload.to_owned())
        .chain(beside)
        .find(|path| path.exists());
    let bytes = input::read(path.as_deref().unwrap_or(payload), MESSAGE_BYTES_MAX as u64);
    match bytes.map_err(|error| format!("payloadFile: cannot read {}: {error}", payload.display()))? {
        bytes if bytes.len() == message_bytes => Ok(bytes),
        bytes => Err(format!(
            "payloadFile: it has {} bytes, and messageSize is {message_bytes}",
            bytes.len()
        )),
    }
}

impl Keys {
    fn number(&mut self, key: &str, default: Option<f64>, range: RangeInclusive<f64>) -> Result<f64, String> {
        let Some(text) = self.0.remove(key) else {
            return default.ok_or_else(|| format!("{key}: the key is missing"));
        };
        // The benchmark's YAML 1.1 allows underscores between digits.
        let number = text
            .replace('_', "")
            .parse()
            .ok()
            .filter(|number| range.contains(number));
        number.ok_or_else(|| {
            format!(
                "{key}: expected a number from {} to {}, found {text}",
                range.start(),
                range.end()
            )
        })
    }

    fn count(
        &mut self,
        key: &str,
        default: Option<f64>,
        range: RangeInclusive<f64>,
    ) -> Result<usize, String> {
        match self.number(key, default, range)? {
            number if number.fract() == 0.0 => Ok(number as usize),
            number => Err(format!("{key}: expected a whole number, found {number}")),
        }
    }

    fn distributor(&mut self) -> Result<KeyDistributor, String> {
        match self.0.remove("keyDistributor").as_deref() {
            None | Some("NO_KEY") => Ok(KeyDistributor::NoKey),
            Some("KEY_ROUND_ROBIN") => Ok(KeyDistributor::RoundRobin),
            Some("RANDOM_NANO") => Ok(KeyDistributor::Random),
            Some(other) => Err(format!(
                "keyDistributor: expected NO_KEY, KEY_ROUND_ROBIN or RANDOM_NANO, found {other}"
            )),
        }
    }

    fn content(&mut self, message_bytes: usize) -> Result<Content, String> {
        let ratio = self.number("randomBytesRatio", Some(0.0), 0.0..=1.0);
        let pool_max = (POOL_BYTES_MAX / message_bytes.max(64)) as f64;
        let count = self.count("randomizedPayloadPoolSize", Some(0.0), 0.0..=pool_max);
        let file = self.0.remove("payloadFile");
        match self
            .0
            .remove("useRandomizedPayloads")
            .map(|text| text.to_lowercase())
            .as_deref()
        {
            Some("true" | "yes" | "on") if count == Ok(0) => {
                Err("randomizedPayloadPoolSize: expected at least 1".to_owned())
            }
            Some("true" | "yes" | "on") => Ok(Content::Randomized {
                count: count?,
                random_bytes: (message_bytes as f64 * ratio?) as usize,
            }),
            None | Some("false" | "no" | "off") => {
                Ok(file.map_or(Content::Text, |file| Content::File(file.into())))
            }
            Some(other) => Err(format!(
                "useRandomizedPayloads: expected true or false, found {other}"
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEAST: &str =
        "topics: 2\npartitionsPerTopic: 6\nmessageSize: 100\nproducersPerTopic: 1\ntestDurationMinutes: 5\n";

    fn with(more: &str) -> Result<Workload, String> {
        Workload::parse(&format!("{LEAST}{more}"), &[])
    }

    #[test]
    fn a_file_is_read_as_its_editor_saved_it() {
        let more = "name: \"a: b\" # why\nproducerRate: 50_000\nkeyDistributor: 'RANDOM_NANO'\npayloadFile:\n\
                    useRandomizedPayloads: True\nrandomBytesRatio: .5\nrandomizedPayloadPoolSize: 7";
        let text = format!("---\n{LEAST}{more}").replace('\n', "\r\n");
        let changes = [("testDurationMinutes".to_owned(), "0.5".to_owned())];
        let workload = Workload::parse(&text, &changes).unwrap();
        assert_eq!(
            (&*workload.name, workload.rate, workload.keys),
            ("a: b", 50_000.0, KeyDistributor::Random)
        );
        assert_eq!((workload.length.as_secs(), workload.warmup.as_secs()), (30, 60));
        let (count, random_bytes) = (7, 50);
        assert_eq!(workload.content, Content::Randomized { count, random_bytes });
    }

    /// A key that is silently dropped would measure another load than the file describes.
    #[test]
    fn a_refusal_names_its_key() {
        assert_eq!(with("randomBytesRatio: 1").unwrap().ignored, ["randomBytesRatio"]);
        let refused = [
            "producerrate: 5",
            "producerRate: fast",
            "producerRate: .inf",
            "producerRate: [1, 2]",
            "topics: 3",
            "subscriptionsPerTopic: 1.5",
            "keyDistributor: ZIPF",
            "consumerBacklogSizeGB: 1",
            "consumerPerSubscription: 0\nsubscriptionsPerTopic: 1",
            "randomizedPayloadPoolSize: 0\nuseRandomizedPayloads: true",
        ];
        for lines in refused {
            let (key, error) = (
                lines.split_inclusive(':').next().unwrap(),
                with(lines).unwrap_err(),
            );
            assert!(error.starts_with(key), "{lines}: {error}");
        }
        for text in ["", "- 1", "a: &a x\nb: *a", "a: 1\n---\nb: 2", "a: 'b"] {
            assert!(Workload::parse(text, &[]).is_err(), "{text:?}");
        }
    }

    #[test]
    fn the_examples_load() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../benches/workloads");
        let files: Vec<_> = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        assert!(!files.is_empty());
        for file in files {
            let workload = Workload::parse(&std::fs::read_to_string(&file).unwrap(), &[]);
            assert!(workload.is_ok(), "{}: {workload:?}", file.display());
        }
    }
}
