//! A subscription to the metrics of clients: the configs of one CLIENT_METRICS resource (KIP-714).

use regex::Regex;

use super::error::ConfigError;
use super::metrics_client::MetricsClient;
use super::read::Reader;

#[derive(Clone, Debug)]
pub struct MetricsSubscription {
    /// Prefixes of the names of the wanted metrics. `*` stands for all.
    pub prefixes: Vec<String>,
    pub interval_ms: u32,
    conditions: Vec<(Selector, Regex)>,
}

#[derive(Clone, Copy, Debug)]
enum Selector {
    InstanceId,
    ClientId,
    SoftwareName,
    SoftwareVersion,
    SourceAddress,
    SourcePort,
}

impl MetricsSubscription {
    pub(super) fn read(reader: &Reader<'_>) -> Result<MetricsSubscription, ConfigError> {
        let conditions = reader.list("match").unwrap_or_default();
        let conditions = conditions.iter().map(|text| {
            condition(text).ok_or_else(|| {
                ConfigError::Conflict(format!(
                    "Invalid condition {text} in match: expected NAME=PATTERN, with a name such as client_id and a regular expression"
                ))
            })
        });
        Ok(MetricsSubscription {
            prefixes: reader.list("metrics").unwrap_or_default(),
            interval_ms: reader.count("interval.ms"),
            conditions: conditions.collect::<Result<_, _>>()?,
        })
    }

    pub fn matches(&self, client: &MetricsClient<'_>) -> bool {
        self.conditions.iter().all(|(selector, pattern)| match selector {
            Selector::InstanceId => pattern.is_match(client.instance_id),
            Selector::ClientId => pattern.is_match(client.client_id),
            Selector::SoftwareName => pattern.is_match(client.software_name),
            Selector::SoftwareVersion => pattern.is_match(client.software_version),
            Selector::SourceAddress => pattern.is_match(&client.source.ip().to_canonical().to_string()),
            Selector::SourcePort => pattern.is_match(&client.source.port().to_string()),
        })
    }
}

fn condition(text: &str) -> Option<(Selector, Regex)> {
    let (name, pattern) = text.split_once('=')?;
    let selector = match name.trim() {
        "client_instance_id" => Selector::InstanceId,
        "client_id" => Selector::ClientId,
        "client_software_name" => Selector::SoftwareName,
        "client_software_version" => Selector::SoftwareVersion,
        "client_source_address" => Selector::SourceAddress,
        "client_source_port" => Selector::SourcePort,
        _ => return None,
    };
    // Alone first: a stray parenthesis would close the group that anchors it.
    let pattern = Regex::new(pattern.trim()).ok()?;
    Some((selector, Regex::new(&format!("^(?:{pattern})$")).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layers::{Layers, Overrides};
    use crate::property::Owner;

    fn read(conditions: &str) -> Result<MetricsSubscription, ConfigError> {
        let (none, own) = (
            Overrides::new(),
            Overrides::from([("match".to_owned(), conditions.to_owned())]),
        );
        MetricsSubscription::read(&Reader::of(
            Owner::ClientMetrics,
            Layers::new(&none, &none, &none),
            &own,
        ))
    }

    /// Breaks in production: all clients of a cluster send metrics that were wanted of one.
    #[test]
    fn a_client_must_meet_all_conditions_with_whole_values() {
        let client = MetricsClient {
            instance_id: "abc",
            client_id: "billing-1",
            software_name: "librdkafka",
            software_version: "2.1",
            source: "[::ffff:10.0.0.1]:4000".parse().unwrap(),
        };
        for (conditions, is_met) in [
            ("", true),
            ("client_id=billing-.*, client_software_name=librdkafka", true),
            (r"client_source_address=10\.0\.0\.1,client_source_port=4000", true),
            (r"client_instance_id=abc,client_software_version=2\..*", true),
            ("client_id=billing", false),
            ("client_id=billing-.*,client_software_name=java", false),
        ] {
            assert_eq!(read(conditions).unwrap().matches(&client), is_met, "{conditions}");
        }
        for invalid in ["client_id", "user=a", "client_id=(", "client_id=a)|(b"] {
            assert!(read(invalid).is_err(), "{invalid}");
        }
    }
}
