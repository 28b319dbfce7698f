//! Writes one record. The form becomes a line for `produce --json`, and that line is what gets written.

use client::{AskError, Partitioner, Producer, Topic};
use engine::batch::BatchBuilder;
use maud::{Html, html};
use operations::CommandLine;
use operations::Quoted;
use operations::records::{Header, JsonRecord, tombstone_warning};
use operations::schema::{Encoder, SchemaChoice};
use serde_json::{Value, json};
use types::{Offset, Timestamp};

use super::schemas::Subjects;
use super::toolbar;
use crate::failure::Failure;
use crate::fields::Fields;
use crate::html::form::{self, Action};
use crate::link::Link;
use crate::reply::{Notice, Outcome, Reply};
use crate::visit::Visit;

pub fn dialog(visit: &Visit, topic: &Topic, subjects: Subjects) -> Html {
    let area = |name: &str, rows: u8, example: &str| {
        html! { textarea name=(name) rows=(rows) placeholder=(example) spellcheck="false" {} }
    };
    let encode = |part: &str| {
        let label = format!(
            "The {part} is JSON: encode it by the latest schema of {}-{part}",
            topic.name
        );
        form::checkbox(&format!("encode-{part}"), true, &label)
    };
    let fields = html! {
        div.pair {
            (form::field("Key", form::text("key", "", "null"), ""))
            (form::field("Partition", toolbar::partitions(topic, None, "by the key"), ""))
        }
        (form::field("Value", area("value", 8, ""), ""))
        @if subjects.has_key { (encode("key")) }
        @if subjects.has_value { (encode("value")) }
        (form::field("Headers", area("headers", 2, "name=value"), "One on each line. Without =, the value is null."))
        (form::checkbox("tombstone", false, "Tombstone: null deletes the key of a compacted topic"))
    };
    let action = Action::new("Produce", Link::to("record-produce").with("topic", &topic.name)).primary();
    html! { @if !topic.is_internal { (action.dialog(visit, &format!("Produce a record to {}", topic.name), fields)) } }
}

pub async fn write(visit: &Visit) -> Outcome {
    let line = line(&visit.form)?;
    let mut record = JsonRecord::parse(line.to_string().as_bytes()).map_err(Failure::usage)?;
    let topic = visit.cluster.topic(visit.query.required("topic")?).await?;
    for (part, bytes) in [("key", &mut record.key), ("value", &mut record.value)] {
        if let Some(json) = bytes.as_mut().filter(|_| is_encoded(&visit.form, part)) {
            let latest = SchemaChoice::LatestOf(format!("{}-{part}", topic.name));
            let encoded = Encoder::load(&visit.cluster, &latest, None).await?.encode(json);
            *json = encoded.map_err(|why| Failure::usage(format!("the {part} {why}")))?;
        }
    }
    let chosen = visit.form.number("partition")?;
    let command = command(&topic, chosen)
        .flag_if(is_encoded(&visit.form, "key"), "encode-key")
        .flag_if(is_encoded(&visit.form, "value"), "encode");
    deliver(visit, topic, chosen, &record, &input(&visit.form, &line), command).await
}

pub fn command(topic: &Topic, partition: Option<i32>) -> CommandLine {
    let command = CommandLine::new("produce").operand(&topic.name);
    command.options("partition", partition).flag("json")
}

/// Writes the record, and leads to its page. `command` writes the same when it reads `input`.
pub async fn deliver(
    visit: &Visit,
    topic: Topic,
    chosen: Option<i32>,
    record: &JsonRecord,
    input: &str,
    command: CommandLine,
) -> Outcome {
    let partition = match (chosen, &record.key) {
        (Some(partition), _) => topic.partition(partition)?.index,
        (None, Some(key)) => client::partition_of_key(key, topic.partitions.len()) as i32,
        (None, None) => (reactor::random_u64() % topic.partitions.len().max(1) as u64) as i32,
    };
    let warning = match (chosen, &record.key, &record.value) {
        (None, Some(_), None) => tombstone_warning(&visit.cluster, &topic, Partitioner::default()).await,
        _ => None,
    };
    let shown = Link::to("record")
        .with("topic", &topic.name)
        .with("partition", partition);
    let offset = send(visit, topic, partition, record).await.map_err(unsure)?;
    let mut text = format!("The record was written to partition {partition} at offset {offset}.");
    let mut json = json!({"records": 1, "partition": partition, "offset": offset});
    if let Some(warning) = warning {
        text = format!("{text} Warning: {warning}.");
        json["warning"] = warning.into();
    }
    Ok(Reply::Done {
        to: shown.with("offset", offset),
        notice: Notice {
            text,
            command: format!("printf '%s\\n' {} | {command}", Quoted(input)),
        },
        json,
    })
}

/// The content of a text area. Browsers send each of its line ends as CRLF, whatever was typed.
pub fn typed(form: &Fields, name: &str) -> Option<String> {
    form.exact(name).map(|text| text.replace("\r\n", "\n"))
}

fn is_encoded(form: &Fields, part: &str) -> bool {
    form.has(&format!("encode-{part}"))
}

/// The line as the command reads it: a part that is encoded stands there as JSON, not as a string.
fn input(form: &Fields, line: &Value) -> String {
    let members = line.as_object().into_iter().flatten();
    let members = members.map(
        |(name, value)| match value.as_str().filter(|_| is_encoded(form, name)) {
            // The encoder has accepted the text as JSON, so its line feeds lie between tokens.
            Some(json) => format!("\"{name}\":{}", json.replace('\n', " ")),
            None => format!("\"{name}\":{value}"),
        },
    );
    format!("{{{}}}", Vec::from_iter(members).join(","))
}

fn line(form: &Fields) -> Result<Value, Failure> {
    let text = |name| typed(form, name).unwrap_or_default();
    if form.has("tombstone") && form.has("value") {
        return Err(Failure::usage("a tombstone has no value: clear one of the two"));
    }
    let mut line = json!({"key": form.get("key"), "value": (!form.has("tombstone")).then(|| text("value"))});
    let header = |pair: &str| {
        let header = Header::from_pair(pair.as_bytes()).map_err(Failure::usage)?;
        let header = header.of_record();
        Ok(
            json!({"key": String::from_utf8_lossy(header.key), "value": header.value.map(String::from_utf8_lossy)}),
        )
    };
    if form.has("headers") {
        line["headers"] = text("headers")
            .lines()
            .filter(|pair| !pair.is_empty())
            .map(header)
            .collect::<Result<Value, Failure>>()?;
    }
    Ok(line)
}

async fn send(visit: &Visit, topic: Topic, partition: i32, record: &JsonRecord) -> Result<i64, AskError> {
    let headers: Vec<_> = record.headers.iter().map(Header::of_record).collect();
    let mut batch = BatchBuilder::new(Offset(0));
    batch.append_with_headers(
        Timestamp(reactor::wall_ms()),
        record.key.as_deref(),
        record.value.as_deref(),
        &headers,
    );
    // The request waits for all replicas, and the session's other pages must not wait behind it.
    let cluster = visit.cluster.beside(visit.cluster.timeout());
    let producer = Producer::idempotent(&cluster, topic).await?;
    producer.send(&cluster, partition, batch.build()?).await
}

/// A user who sends the form again should know that the record may then exist twice.
fn unsure(error: AskError) -> AskError {
    match error.leaves_outcome_open() {
        true => AskError::OutcomeUnknown(Box::new(error)),
        false => error,
    }
}
