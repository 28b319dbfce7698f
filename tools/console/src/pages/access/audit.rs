//! The newest events of the audit topic.

use client::Resource;
use maud::{Html, html};
use operations::audit::{Audit, Event, LAST_MAX};
use operations::{Answer, CommandLine, configs, number, time};

use super::entries::label;
use super::tabs;
use crate::failure::Failure;
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

const COUNTS: [u64; 2] = [1000, LAST_MAX as u64];
/// An event that moves offsets lists each partition.
const DETAILS_CHARS_MAX: usize = 300;

pub async fn show(visit: &Visit) -> Outcome {
    let last = visit.query.number("last")?.unwrap_or(COUNTS[0]);
    let count = u16::try_from(last)
        .ok()
        .filter(|last| (1..=LAST_MAX).contains(last));
    let Some(count) = count else {
        let line = CommandLine::new("audit").option("last", last);
        let wrong = format!("invalid value '{last}' for '--last <COUNT>': {last} is not in 1..={LAST_MAX}");
        return Ok(tabs::refused(visit, line, Failure::usage(wrong))?.into());
    };
    let command = Audit { last: count };
    let Answer {
        value: trail, json, ..
    } = match visit.run(&command).await {
        Ok(answer) => answer,
        Err(failure) => return Ok(tabs::refused(visit, command, failure)?.into()),
    };
    let (events, is_off) = (&trail.events, trail.is_off());
    let recorded = trail.recorded.as_deref().unwrap_or_default();
    let body = html! {
        @if is_off { (off(visit)) }
        @if !trail.unread.is_empty() {
            (html::banner(Tone::Warn, html! {
                "Events may be missing: no leader answers for the partitions " (html::listed(&trail.unread)) " of the audit topic."
            }))
        }
        @if !is_off || !events.is_empty() { (table(visit, events, last)) }
    };
    let summary = html! { @if !recorded.is_empty() { "The brokers record: " (html::listed(recorded)) } };
    Ok(tabs::page(visit, command, json, body).summary(summary).into())
}

fn switch_on() -> configs::Set {
    configs::Set {
        configs: vec![(
            "ringlog.audit.topic.events".to_owned(),
            "changes,denied".to_owned(),
        )],
        resource: Resource::Broker(None),
        dry_run: false,
    }
}

fn off(visit: &Visit) -> Html {
    let advice = html! {
        p { "The brokers can record who changes topics, configs, users and ACLs, and whom they refuse. It needs no restart." }
        (Action::new("Switch auditing on", Link::to("start-audit")).inline(visit, html! {}))
        (html::command_line(&switch_on().to_string()))
    };
    html::empty("Auditing is off", advice)
}

pub async fn start(visit: &Visit) -> Outcome {
    let text = "The brokers record changes and denied operations from now on.";
    visit.change(switch_on(), Link::to("audit"), text).await
}

/// An event with the texts of the columns that show several of its fields.
struct Row<'a> {
    event: &'a Event,
    who: String,
    operation: String,
    resource: String,
}

impl Row<'_> {
    fn of(event: &Event) -> Row<'_> {
        let joined =
            |parts: &[&Option<String>]| Vec::from_iter(parts.iter().map(|part| text(part))).join(" ");
        Row {
            event,
            who: joined(&[&event.principal, &event.host, &event.client_id]),
            operation: joined(&[&event.operation, &event.api]),
            resource: joined(&[&event.resource_type, &event.resource, &event.details]),
        }
    }
}

fn table(visit: &Visit, events: &[Event], last: u64) -> Html {
    let rows: Vec<Row<'_>> = events.iter().rev().map(Row::of).collect();
    let counts = COUNTS.map(|count| (count, format!("the newest {}", number::grouped(count))));
    let controls = html! {
        label.check { span.muted { "Among" } (form::select("last", &last.to_string(), counts)) }
        a.check href=(Link::records("__ringlog_audit")) { "Search all records" }
    };
    let waiting = html! { p { "The first recorded event will show here." } };
    List::new("events", &rows)
        .moment("Time", |row| time::parse(text(&row.event.time)))
        .text("Who", |row| &row.who, |row| who(row.event))
        .word(
            "Outcome",
            |row| text(&row.event.outcome),
            |row| outcome(row.event),
        )
        .word("Operation", |row| &row.operation, |row| operation(row.event))
        .text("Resource", |row| &row.resource, |row| resource(row.event))
        .controls(&["last"], controls)
        .render(visit, html::empty("No events yet", waiting))
}

fn outcome(event: &Event) -> Html {
    let outcome = text(&event.outcome);
    let tone = match outcome {
        "changed" => Tone::Good,
        "denied" => Tone::Bad,
        "lost" => Tone::Warn,
        _ => Tone::Plain,
    };
    let times = event.times.filter(|times| *times > 1);
    html! { (html::badge(tone, outcome)) @if let Some(times) = times { " " small { "× " (number::grouped(times)) } } }
}

fn who(event: &Event) -> Html {
    html! {
        div.who { (html::optional(event.principal.as_ref())) }
        small { (html::optional(event.host.as_ref())) @if let Some(id) = &event.client_id { " · " (html::name(id)) } }
    }
}

fn operation(event: &Event) -> Html {
    html! { div { (html::name(&label(text(&event.operation)))) } small { (html::optional(event.api.as_ref())) } }
}

fn resource(event: &Event) -> Html {
    let details = text(&event.details);
    let shown: String = details.chars().take(DETAILS_CHARS_MAX).collect();
    html! {
        div.resource {
            span.muted { (html::name(&label(text(&event.resource_type)))) } " " (html::name(text(&event.resource)))
        }
        small { (html::name(&shown)) @if shown.len() < details.len() { "…" } }
    }
}

fn text(field: &Option<String>) -> &str {
    field.as_deref().unwrap_or_default()
}
