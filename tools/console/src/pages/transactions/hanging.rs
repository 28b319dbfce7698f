//! The search for hanging transactions. It opens every log that it asks about, so it runs only when the user starts it.

use client::ProducerState;
use maud::{Html, html};
use operations::arguments::parse_topic_partitions;
use operations::duration::parse_duration;
use operations::number;
use operations::transaction::{AGE_DEFAULT, FindHanging};
use serde_json::Value;

use super::{abort, tabs};
use crate::failure::Failure;
use crate::fields::parsed;
use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let (topic, age) = (visit.query.get("topic").map(str::trim), visit.query.get("older"));
    let command = command(topic, age);
    if visit.wants_json {
        return visit.json_of(command?).await;
    }
    let result = match age {
        Some(_) => match async { visit.run(command.as_ref().map_err(Failure::clone)?).await }.await {
            Ok(found) => table(visit, &found.value),
            Err(failure) => html::banner(Tone::Bad, html::name(&failure.message)),
        },
        None => {
            let advice = html! {
                p { "A transaction hangs if it is open in a partition, and no coordinator will end it. Consumers of committed records stop at it." }
                p { "The search makes the brokers open every log that it asks about. On a large cluster, name a topic." }
            };
            html::empty("Search all partitions, also idle ones", advice)
        }
    };
    let body = html! {
        form.toolbar action=(Link::to(visit.path)) {
            (form::field("Topic", form::text("topic", topic.unwrap_or_default(), "all"), ""))
            (form::field("Last record older than", form::required("older", age.unwrap_or(AGE_DEFAULT), AGE_DEFAULT), ""))
            button.primary { "Search" }
        }
        (result)
    };
    Ok(Page::new(
        "Hanging transactions",
        command.unwrap_or_default(),
        Value::Null,
        body,
    )
    .tabs(tabs())
    .into())
}

fn command(topic: Option<&str>, age: Option<&str>) -> Result<FindHanging, Failure> {
    let topic = topic.map(|topic| parsed("[TOPIC[:PARTITION,..]]", topic, parse_topic_partitions));
    let age = age.map(|age| parsed("--older-than <DURATION>", age, parse_duration));
    Ok(FindHanging {
        topic: topic.transpose()?,
        older_than: age.transpose()?,
    })
}

fn table(visit: &Visit, found: &[ProducerState]) -> Html {
    let last_record = |row: &ProducerState| Some(row.last_timestamp_ms).filter(|ms| *ms >= 0);
    let button = |row: &ProducerState| match row.start_offset {
        Some(offset) => abort::of_hanging(visit, &row.topic, row.partition.into(), offset),
        None => html! {},
    };
    let advice = html! { p { "A coordinator will end each open transaction of this age." } };
    List::new("transactions", found)
        .partition(|row| &row.topic, |row| row.partition.try_into().ok())
        .number(
            "Start offset",
            |row| row.start_offset?.try_into().ok(),
            number::grouped,
        )
        .number_as(
            "Producer id",
            |row| row.producer_id.try_into().ok(),
            |row| html! { (row.producer_id) },
        )
        .moment("Last record", last_record)
        .column("", button)
        .render(visit, html::empty("No transaction hangs", advice))
}
