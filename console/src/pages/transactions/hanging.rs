//! The search for hanging transactions. It opens every log that it asks about, so it runs only when the user starts it.

use cli::Invocation;
use cli::output::{number, time};
use maud::{Markup, html};
use serde_json::Value;

use super::{abort, tabs};
use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// The default of `transaction.max.timeout.ms`.
const AGE_DEFAULT: &str = "15m";

pub async fn show(visit: &Visit) -> Outcome {
    let (topic, age) = (visit.query.get("topic").map(str::trim), visit.query.get("older"));
    let command = Invocation::new("transaction find-hanging")
        .operands(topic)
        .options("older-than", age);
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let result = match age {
        Some(_) => match visit.run(&command).await {
            Ok(found) => table(visit, &found),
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
    Ok(Page::new("Hanging transactions", command, Value::Null, body)
        .tabs(tabs())
        .into())
}

fn topic(row: &Value) -> &str {
    row["topic"].as_str().unwrap_or_default()
}

fn table(visit: &Visit, found: &Value) -> Markup {
    let last_record = |row: &Value| row["last_record"].as_str().and_then(time::parse);
    let button = |row: &Value| match (row["partition"].as_i64(), row["start_offset"].as_i64()) {
        (Some(partition), Some(offset)) => abort::of_hanging(visit, topic(row), partition, offset),
        _ => html! {},
    };
    let advice = html! { p { "A coordinator will end each open transaction of this age." } };
    List::new("transactions", found.as_array().into_iter().flatten())
        .partition(topic, |row| row["partition"].as_u64())
        .number(
            "Start offset",
            |row| row["start_offset"].as_u64(),
            number::grouped,
        )
        .number_as(
            "Producer id",
            |row| row["producer_id"].as_u64(),
            |row| html::value(&row["producer_id"]),
        )
        .column("Last record (UTC)", |row| {
            last_record(row).map_or_else(html::none, html::moment)
        })
        .column("", button)
        .render(visit, html::empty("No transaction hangs", advice))
}
