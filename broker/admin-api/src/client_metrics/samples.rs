//! Turns the push of a client into lines for Prometheus. The client chooses all names and values, so none of them
//! reaches the page unchecked.

use std::collections::BTreeMap;

use engine::batch::codec::{Codec, CodecError, decompress_to_vec};
use prost::Message;
use types::{ErrorCode, LeanCollect};

use super::otlp::{KeyValue, MetricsData};
use super::wanted::Wanted;

/// Text for one client. A guess: a consumer of a thousand partitions. Each line repeats the name and the labels, so
/// the size of the push is no bound.
const CLIENT_BYTES_MAX: usize = 2 << 20;

/// Every name gets this prefix, so that no client can imitate a metric of the broker.
const PREFIX: &str = "kafka_client_";
const KAFKA_PREFIX: &str = "org.apache.kafka.";

/// One line for each data point of the wanted metrics. `own_labels` replace attributes of the same name.
///
/// # Errors
/// TELEMETRY_TOO_LARGE, or INVALID_RECORD if the push cannot be decoded.
pub fn lines(
    codec: Codec,
    pushed: &[u8],
    max_bytes: usize,
    wanted: &Wanted,
    own_labels: &[(&str, String)],
) -> Result<String, ErrorCode> {
    if pushed.len() > max_bytes {
        return Err(ErrorCode::TelemetryTooLarge);
    }
    if pushed.is_empty() {
        return Ok(String::new()); // no codec has an empty frame
    }
    let plain = decompress_to_vec(codec, pushed, max_bytes).map_err(|error| match error {
        CodecError::TooLarge { .. } => ErrorCode::TelemetryTooLarge,
        _ => ErrorCode::InvalidRecord,
    })?;
    let data = MetricsData::decode(plain.as_slice()).map_err(|_| ErrorCode::InvalidRecord)?;
    // By name and labels: Prometheus rejects a second sample of a series.
    let mut series: BTreeMap<String, f64> = BTreeMap::new();
    let mut bytes = 0;
    for of_resource in &data.resource_metrics {
        let common: BTreeMap<_, _> = of_resource
            .resource
            .iter()
            .flat_map(|of| &of.attributes)
            .filter_map(label)
            .lean_collect();
        // Each point copies them, also those that one of its own labels replaces.
        let common_bytes: usize = common.iter().map(|(key, value)| key.len() + value.len()).sum();
        let metrics = of_resource.scope_metrics.iter().flat_map(|scope| &scope.metrics);
        for metric in metrics.filter(|metric| wanted.includes(&metric.name)) {
            let name = identifier(metric.name.strip_prefix(KAFKA_PREFIX).unwrap_or(&metric.name));
            for point in metric
                .gauge
                .iter()
                .chain(&metric.sum)
                .flat_map(|of| &of.data_points)
            {
                let Some(value) = point.as_double.or(point.as_int.map(|value| value as f64)) else {
                    continue;
                };
                let mut labels = common.clone();
                labels.extend(point.attributes.iter().filter_map(label));
                labels.extend(
                    own_labels
                        .iter()
                        .map(|(key, value)| ((*key).to_owned(), escaped(value))),
                );
                let labels: Vec<String> = labels
                    .iter()
                    .map(|(key, value)| format!("{key}=\"{value}\""))
                    .collect();
                let key = format!("{PREFIX}{name}{{{}}}", labels.join(","));
                bytes += key.len().max(common_bytes);
                if bytes > CLIENT_BYTES_MAX {
                    return Err(ErrorCode::TelemetryTooLarge);
                }
                series.insert(key, value);
            }
        }
    }
    // `{:?}` writes an exponent instead of 300 digits, and Prometheus reads its `inf` and `NaN`.
    let lines: Vec<String> = series
        .iter()
        .map(|(key, value)| format!("{key} {value:?}\n"))
        .collect();
    Ok(lines.concat())
}

/// `None` unless the name begins with a letter: Prometheus rejects digits there, and reserves names with `__`.
fn label(attribute: &KeyValue) -> Option<(String, String)> {
    let value = attribute.value.as_ref()?;
    let text = value.string_value.as_deref().map(escaped);
    let text = text.or(value.int_value.map(|number| number.to_string()))?;
    let is_valid = attribute
        .key
        .starts_with(|first: char| first.is_ascii_alphabetic());
    is_valid.then(|| (identifier(&attribute.key), text))
}

fn identifier(name: &str) -> String {
    name.replace(|one: char| !one.is_ascii_alphanumeric(), "_")
}

fn escaped(value: &str) -> String {
    value
        .replace('\\', r"\\")
        .replace('"', "\\\"")
        .replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::super::otlp::{
        AnyValue, Metric, NumberDataPoint, Points, Resource, ResourceMetrics, ScopeMetrics,
    };
    use super::*;

    fn gauge(name: &str, attributes: &[(&str, &str)], point_count: usize) -> Metric {
        let attribute = |(key, value): &(&str, &str)| KeyValue {
            key: (*key).to_owned(),
            value: Some(AnyValue {
                string_value: Some((*value).to_owned()),
                int_value: None,
            }),
        };
        let point = |_| NumberDataPoint {
            as_double: Some(1.5),
            as_int: None,
            attributes: attributes.iter().map(attribute).collect(),
        };
        Metric {
            name: name.to_owned(),
            gauge: Some(Points {
                data_points: (0..point_count).map(point).collect(),
            }),
            sum: None,
        }
    }

    fn encoded(metrics: Vec<Metric>) -> Vec<u8> {
        let resource_metrics = vec![ResourceMetrics {
            resource: None,
            scope_metrics: vec![ScopeMetrics { metrics }],
        }];
        MetricsData { resource_metrics }.encode_to_vec()
    }

    fn page(codec: Codec, pushed: &[u8]) -> Result<String, ErrorCode> {
        let wanted = Wanted {
            subscription_id: 1,
            prefixes: [KAFKA_PREFIX.to_owned()].into(),
            interval: std::time::Duration::ZERO,
        };
        lines(
            codec,
            pushed,
            100_000,
            &wanted,
            &[("client_id", "a\"b".to_owned())],
        )
    }

    /// Breaks in production: one client writes lines of its choice, or makes the page unreadable for Prometheus.
    #[test]
    fn a_client_cannot_write_its_own_lines() {
        let attributes = [
            ("client.id", "other"),
            ("__name__", "up"),
            ("to-pic", "\"} 1\nup\\"),
        ];
        let metrics = vec![
            gauge("org.apache.kafka.a.b{\n", &attributes, 2),
            gauge("unwanted", &[], 1),
        ];
        let expected = r#"kafka_client_a_b__{client_id="a\"b",to_pic="\"} 1 up\\"} 1.5"#;
        assert_eq!(page(Codec::None, &encoded(metrics)), Ok(format!("{expected}\n")));
    }

    /// Breaks in production: one push makes a shard copy gigabytes.
    #[test]
    fn replaced_attributes_count_for_the_size() {
        let attributes = vec![KeyValue {
            key: "client_id".to_owned(),
            value: Some(AnyValue {
                string_value: Some("a".repeat(10_000)),
                int_value: None,
            }),
        }];
        let metrics = vec![gauge("org.apache.kafka.a", &[], 1_000)];
        let resource_metrics = vec![ResourceMetrics {
            resource: Some(Resource { attributes }),
            scope_metrics: vec![ScopeMetrics { metrics }],
        }];
        let pushed = MetricsData { resource_metrics }.encode_to_vec();
        assert_eq!(page(Codec::None, &pushed), Err(ErrorCode::TelemetryTooLarge));
    }

    /// Breaks in production: a small push fills the memory.
    #[test]
    fn bad_pushes_get_an_error() {
        let long_name = format!("{KAFKA_PREFIX}{}", "a".repeat(10_000));
        let repeating = encoded(vec![gauge(&long_name, &[], 1_000)]);
        assert_eq!(page(Codec::None, &repeating), Err(ErrorCode::TelemetryTooLarge));
        assert_eq!(
            page(Codec::None, &vec![0; 100_001]),
            Err(ErrorCode::TelemetryTooLarge)
        );
        assert_eq!(page(Codec::None, b"\xff"), Err(ErrorCode::InvalidRecord));
        assert_eq!(page(Codec::Gzip, b"no gzip"), Err(ErrorCode::InvalidRecord));
    }
}
