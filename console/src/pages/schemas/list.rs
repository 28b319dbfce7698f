//! The list of subjects.

use cli::Invocation;
use maud::{Markup, html};
use serde_json::Value;

use super::{changes, register};
use crate::html::list::List;
use crate::html::{self, Tone, items, text};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let command = Invocation::new("schema list");
    if !visit.has_registry && !visit.wants_json {
        return Ok(Page::new("Schemas", command, Value::Null, switched_off()).into());
    }
    let json = visit.run(&command).await?;
    let advice = html! {
        p { "Serializers register their schemas by themselves. To register one from a file:" }
        (html::command_line("ringlog schema register orders-value order.avsc"))
    };
    let body = List::new("subjects", items(&json))
        .text("Subject", subject, |row| {
            html::link(&Link::subject(subject(row)), subject(row))
        })
        .word(
            "Format",
            |row| text(&row["format"]),
            |row| html::badge(Tone::Plain, text(&row["format"])),
        )
        .number_as(
            "Version",
            |row| row["version"].as_u64(),
            |row| html::value(&row["version"]),
        )
        .number_as("Id", |row| row["id"].as_u64(), |row| html::value(&row["id"]))
        .sorted_by("Subject")
        .render(visit, html::empty("No schemas yet", advice));
    // The default is a setting of the cluster, which a user of single topics may not read.
    let default = visit.run(&Invocation::new("schema compatibility")).await.ok();
    let level = default.as_ref().map(|default| text(&default["compatibility"]));
    let summary = html! {
        (html::counted(items(&json).len(), "subject"))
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

fn subject(row: &Value) -> &str {
    text(&row["subject"])
}

fn switched_off() -> Markup {
    let advice = html! {
        p {
            "The brokers can keep Avro, JSON Schema and Protobuf schemas for Confluent's serializers, and the console then shows "
            "their records as JSON. Set " code { "ringlog.schema.registry=true" } " on each broker, or start it like this:"
        }
        (html::command_line("ringlog serve --schema-registry"))
    };
    html::empty("The schema registry is off", advice)
}
