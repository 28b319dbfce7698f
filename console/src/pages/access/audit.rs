//! The newest events of the audit topic.

use cli::Invocation;
use cli::output::{number, time};
use maud::{Markup, html};
use serde_json::Value;

use super::entries::label;
use super::tabs;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone, items};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

const COUNTS: [u64; 2] = [1000, 10_000];
/// An event that moves offsets lists each partition.
const DETAILS_CHARS_MAX: usize = 300;

pub async fn show(visit: &Visit) -> Outcome {
    let last = visit.query.number("last")?.unwrap_or(COUNTS[0]);
    let command = Invocation::new("audit").option("last", last);
    let json = match visit.run(&command).await {
        Ok(json) => json,
        Err(failure) => return Ok(tabs::refused(visit, command, failure)?.into()),
    };
    let events = items(&json["events"]);
    let is_off = json["recorded"].as_array().is_some_and(Vec::is_empty);
    let body = html! {
        @if is_off { (off(visit)) }
        @if !items(&json["unread_partitions"]).is_empty() {
            (html::banner(Tone::Warn, html! {
                "Events may be missing: no leader answers for the partitions " (html::value(&json["unread_partitions"])) " of the audit topic."
            }))
        }
        @if !is_off || !events.is_empty() { (table(visit, events, last)) }
    };
    let summary = html! { @if !items(&json["recorded"]).is_empty() { "The brokers record: " (html::value(&json["recorded"])) } };
    Ok(tabs::page(visit, command, json, body).summary(summary).into())
}

fn switch_on() -> Invocation {
    Invocation::new("config set")
        .option("broker", "default")
        .operand("ringlog.audit.topic.events=changes,denied")
}

fn off(visit: &Visit) -> Markup {
    let advice = html! {
        p { "The brokers can record who changes topics, configs, users and ACLs, and whom they refuse. It needs no restart." }
        (Action::new("Switch auditing on", Link::to("start-audit")).inline(visit, html! {}))
        (html::command_line(&switch_on().to_string()))
    };
    html::empty("Auditing is off", advice)
}

pub async fn start(visit: &Visit) -> Outcome {
    let json = visit.run(&switch_on()).await?;
    let text = "The brokers record changes and denied operations from now on.";
    Ok(tabs::done("audit", text.to_owned(), &switch_on(), json))
}

/// An event with the texts of the columns that show several of its keys.
struct Row<'a> {
    event: &'a Value,
    who: String,
    operation: String,
    resource: String,
}

impl Row<'_> {
    fn of(event: &Value) -> Row<'_> {
        let joined = |keys: &[&str]| {
            let texts: Vec<&str> = keys.iter().map(|key| html::text(&event[key])).collect();
            texts.join(" ")
        };
        Row {
            event,
            who: joined(&["principal", "host", "client_id"]),
            operation: joined(&["operation", "api"]),
            resource: joined(&["resource_type", "resource", "details"]),
        }
    }
}

fn table(visit: &Visit, events: &[Value], last: u64) -> Markup {
    let rows: Vec<Row<'_>> = events.iter().rev().map(Row::of).collect();
    let counts = COUNTS.map(|count| (count, format!("the newest {}", number::grouped(count))));
    let controls = html! {
        label.check { span.muted { "Among" } (form::select("last", &last.to_string(), counts)) }
        a.check href=(Link::records("__ringlog_audit")) { "Search all records" }
    };
    let waiting = html! { p { "The first recorded event will show here." } };
    List::new("events", &rows)
        .column("Time (UTC)", |row| {
            time::parse(html::text(&row.event["time"])).map_or_else(html::none, html::moment)
        })
        .text("Who", |row| &row.who, |row| who(row.event))
        .word(
            "Outcome",
            |row| html::text(&row.event["outcome"]),
            |row| outcome(row.event),
        )
        .word("Operation", |row| &row.operation, |row| operation(row.event))
        .text("Resource", |row| &row.resource, |row| resource(row.event))
        .controls(&["last"], controls)
        .render(visit, html::empty("No events yet", waiting))
}

fn outcome(event: &Value) -> Markup {
    let outcome = html::text(&event["outcome"]);
    let tone = match outcome {
        "changed" => Tone::Good,
        "denied" => Tone::Bad,
        "lost" => Tone::Warn,
        _ => Tone::Plain,
    };
    let times = event["times"].as_u64().filter(|times| *times > 1);
    html! { (html::badge(tone, outcome)) @if let Some(times) = times { " " small { "× " (number::grouped(times)) } } }
}

fn who(event: &Value) -> Markup {
    html! {
        div.who { (html::value(&event["principal"])) }
        small { (html::value(&event["host"])) @if let Some(id) = event["client_id"].as_str() { " · " (html::name(id)) } }
    }
}

fn operation(event: &Value) -> Markup {
    html! { div { (html::name(&label(html::text(&event["operation"])))) } small { (html::value(&event["api"])) } }
}

fn resource(event: &Value) -> Markup {
    let details = html::text(&event["details"]);
    let shown: String = details.chars().take(DETAILS_CHARS_MAX).collect();
    html! {
        div.resource {
            span.muted { (html::name(&label(html::text(&event["resource_type"])))) } " " (html::name(html::text(&event["resource"])))
        }
        small { (html::name(&shown)) @if shown.len() < details.len() { "…" } }
    }
}
