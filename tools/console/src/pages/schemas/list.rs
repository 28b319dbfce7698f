//! The list of subjects.

use maud::{Html, html};
use operations::{Answer, schema};
use serde_json::Value;

use super::{changes, register};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let command = schema::List::default();
    if !visit.has_registry && !visit.wants_json {
        return Ok(Page::new("Schemas", command, Value::Null, switched_off()).into());
    }
    let Answer {
        value: subjects,
        json,
        ..
    } = visit.run(&command).await?;
    let advice = html! {
        p { "Serializers register their schemas by themselves. To register one from a file:" }
        (html::command_line("ringlog schema register orders-value order.avsc"))
    };
    let body = List::new("subjects", &subjects)
        .text(
            "Subject",
            |row| &row.name,
            |row| html::link(&Link::subject(&row.name), &row.name),
        )
        .word(
            "Format",
            |row| &row.format,
            |row| html::badge(Tone::Plain, &row.format),
        )
        .number_as(
            "Version",
            |row| row.version.try_into().ok(),
            |row| html! { (row.version) },
        )
        .number_as("Id", |row| row.id.try_into().ok(), |row| html! { (row.id) })
        .sorted_by("Subject")
        .render(visit, html::empty("No schemas yet", advice));
    // The default is a setting of the cluster, which a user of single topics may not read.
    let default = visit.run(&schema::Compatibility::default()).await.ok();
    let level = default.as_ref().map(|default| default.value.as_str());
    let summary = html! {
        (html::counted(subjects.len(), "subject"))
        @if let Some(level) = level { " · " (html::name(level)) " by default" }
    };
    let actions = html! {
        @if let Some(level) = level { (changes::compatibility_dialog(visit, None, level)) }
        (register::button(visit, None))
    };
    Ok(Page::new("Schemas", command, json, body)
        .summary(summary)
        .actions(actions)
        .into())
}

fn switched_off() -> Html {
    let advice = html! {
        p {
            "The brokers can keep Avro, JSON Schema and Protobuf schemas for Confluent's serializers, and the console then shows "
            "their records as JSON. Set " code { "ringlog.schema.registry=true" } " on each broker, or start it like this:"
        }
        (html::command_line("ringlog serve --schema-registry"))
    };
    html::empty("The schema registry is off", advice)
}
