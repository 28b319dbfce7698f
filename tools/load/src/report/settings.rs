//! The rows of the report that say what ran: a summary, and every setting.

use std::collections::BTreeSet;

use cli::output::{number, time};
use maud::{Html, html};
use serde_json::Value;

use super::table::Row;

/// The rows of the summary that a fair comparison has equal. Each has its facts: a label, and a place in `settings`.
const CONDITIONS: [(&str, &[(&str, &str)]); 6] = [
    ("Durability", &[("", "/durability")]),
    (
        "Replication",
        &[
            ("brokers", "/brokers"),
            ("replicas", "/replication_factor"),
            (
                "min.insync.replicas",
                "/effective_topic_configs/min.insync.replicas",
            ),
        ],
    ),
    (
        "Load",
        &[
            ("bench", "/command"),
            ("topics", "/workload/topics"),
            ("partitions", "/partitions"),
            ("bytes", "/workload/messageSize"),
            ("bytes", "/record_bytes"),
            ("rate", "/workload/producerRate"),
            ("rate", "/rate"),
            ("keys", "/workload/keyDistributor"),
            ("values", "/values"),
            ("backlog GiB", "/workload/consumerBacklogSizeGB"),
            ("minutes", "/workload/testDurationMinutes"),
            ("seconds", "/seconds"),
            ("connections", "/connections"),
        ],
    ),
    (
        "Producers",
        &[
            ("per topic", "/workload/producersPerTopic"),
            ("acks", "/acks"),
            ("linger.ms", "/linger_ms"),
            ("batch.size", "/batch_size"),
            ("records in a batch", "/batch_records"),
            ("compression", "/compression"),
            ("in flight", "/in_flight"),
            ("idempotent", "/is_idempotent"),
        ],
    ),
    (
        "Consumers",
        &[
            ("groups", "/workload/subscriptionsPerTopic"),
            ("members", "/workload/consumerPerSubscription"),
            ("commits", "/commits"),
            ("fetch.min.bytes", "/fetch_min_bytes"),
            ("fetch.max.wait.ms", "/fetch_max_wait_ms"),
            ("fetch.max.bytes", "/fetch_max_bytes"),
            ("max.partition.fetch.bytes", "/partition_max_bytes"),
        ],
    ),
    ("TLS", &[("", "/has_tls")]),
];

/// The objects of `settings` that have rows of their own, and the prefix of these rows.
const PARTS: [(&str, &str); 4] = [
    ("/workload", "workload: "),
    ("", ""),
    ("/effective_topic_configs", "topic: "),
    ("/effective_broker_configs", "broker: "),
];

/// A row is marked if the runs differ in a condition of the comparison.
pub fn summary(settings: &[&Value]) -> Vec<Row> {
    let plain = |name: &str, cell: &dyn Fn(&Value) -> Option<String>| Row {
        name: name.to_owned(),
        cells: Vec::from_iter(
            settings
                .iter()
                .map(|one| html! { (cell(one).as_deref().unwrap_or("not recorded")) }),
        ),
        is_marked: false,
    };
    let mut rows = vec![plain("Broker", &|one| text(one.get("broker_software")))];
    if settings.iter().any(|one| one["workload"]["name"].is_string()) {
        rows.push(plain("Workload", &|one| text(one["workload"].get("name"))));
    }
    rows.extend(
        CONDITIONS
            .iter()
            .filter_map(|(name, facts)| condition(name, facts, settings)),
    );
    rows.push(plain("Started", &|one| {
        let started = time::format(one["started_unix_ms"].as_i64()?);
        Some(format!(
            "{started}, by ringlog bench {}",
            one["version"].as_str()?
        ))
    }));
    rows
}

fn condition(name: &str, facts: &[(&str, &str)], settings: &[&Value]) -> Option<Row> {
    let cell = |one: &&Value| {
        let known = facts
            .iter()
            .filter_map(|(label, place)| Some((label, text(one.pointer(place))?)));
        let known = Vec::from_iter(known);
        html! {
            @if known.is_empty() { "not recorded" }
            @for (label, value) in known { span.fact { @if !label.is_empty() { small { (label) } " " } (readable(value)) } " " }
        }
    };
    let values =
        |(_, place): &(&str, &str)| Vec::from_iter(settings.iter().map(|one| text(one.pointer(place))));
    let is_known = name == "Durability" || facts.iter().flat_map(values).any(|value| value.is_some());
    is_known.then(|| Row {
        name: name.to_owned(),
        cells: settings.iter().map(cell).collect(),
        is_marked: facts.iter().any(|fact| differ(&values(fact))),
    })
}

/// Every setting. A row is marked if the runs differ in it.
pub fn all(settings: &[&Value]) -> Vec<Row> {
    let mut rows = Vec::new();
    for (place, prefix) in PARTS {
        let objects = Vec::from_iter(
            settings
                .iter()
                .map(|one| one.pointer(place).and_then(Value::as_object)),
        );
        let entries = objects.iter().flatten().flat_map(|object| object.iter());
        let entries = entries.filter(|(key, value)| !value.is_object() && *key != "started_unix_ms");
        for key in BTreeSet::from_iter(entries.map(|(key, _)| key)) {
            let values = Vec::from_iter(objects.iter().map(|object| text((*object)?.get(key))));
            let cell = |value: &Option<String>| -> Html {
                html! { (value.as_deref().unwrap_or("-")) }
            };
            let name = if place.is_empty() && key == "version" {
                "version of ringlog bench"
            } else {
                key
            };
            rows.push(Row {
                name: format!("{prefix}{name}"),
                cells: values.iter().map(cell).collect(),
                // Two products have hundreds of configs that only one of them knows.
                is_marked: differ(&values) || place == "/workload" && values.contains(&None),
            });
        }
    }
    rows
}

/// A value that is not recorded differs from none.
fn differ(values: &[Option<String>]) -> bool {
    BTreeSet::from_iter(values.iter().flatten()).len() > 1
}

fn text(value: Option<&Value>) -> Option<String> {
    match value? {
        Value::Null => None,
        // A workload may write one number in several ways.
        Value::String(text) => match text.replace('_', "").parse::<u64>() {
            Ok(number) => Some(number.to_string()),
            Err(_) => Some(text.clone()),
        },
        Value::Array(texts) => Some(Vec::from_iter(texts.iter().filter_map(Value::as_str)).join(", ")),
        other => Some(other.to_string()),
    }
}

fn readable(value: String) -> String {
    match value.as_str() {
        "fsync" => "fsync before the acknowledgement".to_owned(),
        "page-cache" => "page cache: no fsync before the acknowledgement".to_owned(),
        "true" => "yes".to_owned(),
        "false" => "no".to_owned(),
        _ => match value.parse::<f64>() {
            Ok(whole) if whole >= 0.0 && whole.fract() == 0.0 => number::grouped(whole as u64),
            Ok(fraction) if fraction >= 0.001 => ((fraction * 1e4).round() / 1e4).to_string(),
            _ => value,
        },
    }
}
