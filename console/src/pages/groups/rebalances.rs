//! Why a group rebalanced, and what a running rebalance waits for.

use client::Explanation;
use maud::{Markup, html};
use serde_json::Value;

use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

/// More members in a banner would push the page away.
const AWAITED_MAX: usize = 10;

/// Nothing while the group is stable.
pub fn running(explanation: &Explanation) -> Markup {
    let waits_for = explanation.waits_for();
    let Some(step) = waits_for["step"].as_str() else {
        return html! {};
    };
    let members = waits_for["members"]
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default();
    let content = html! {
        h2 { "The group is rebalancing" }
        p { "It " (html::name(&cli::rebalance_step(step))) }
        @for awaited in members.iter().take(AWAITED_MAX) { p { (member(awaited)) } }
        @if members.len() > AWAITED_MAX { p { "and " (members.len() - AWAITED_MAX) " more" } }
    };
    html::banner(Tone::Warn, content)
}

pub fn table(visit: &Visit, explanation: Option<&Explanation>) -> Markup {
    let Some(explanation) = explanation else {
        return html! { p.unavailable { "The coordinator did not tell why the group rebalanced." } };
    };
    let cause = |row: &Value| html::name(&row["cause"].as_str().unwrap_or_default().replace('_', " "));
    let reason = |row: &Value| html! { span.wrap { (html::value(&row["reason"])) } };
    List::new(
        "rebalances",
        explanation.rebalances().as_array().into_iter().flatten(),
    )
    .column("Began (UTC)", |row| {
        row["began_ms"].as_i64().map_or_else(html::none, html::moment)
    })
    .number("Took", |row| row["took_ms"].as_u64(), html::duration)
    .column("Cause", cause)
    .column("Member", |row| member(&row["member"]))
    .column("The client's reason", reason)
    .column("Result", result)
    .render(
        visit,
        html! { p.unavailable { "No rebalance since the coordinator was loaded." } },
    )
}

fn member(member: &Value) -> Markup {
    let Some(id) = member["member"].as_str() else {
        return html::none();
    };
    // A pending member has no client yet.
    let client = member["client"].as_str().filter(|client| !client.is_empty());
    let host = member["host"]
        .as_str()
        .unwrap_or_default()
        .trim_start_matches('/');
    html! { span.wrap title=(html::name(id)) { (html::name(client.unwrap_or(id))) " " span.muted { (html::name(host)) } } }
}

fn result(rebalance: &Value) -> Markup {
    html! {
        @match rebalance["end"].as_str() {
            Some(end) => (html::name(end)),
            None => (html::badge(Tone::Warn, "running")),
        }
        @if let Some(removed @ 1..) = rebalance["removed"].as_u64() { ", " (removed) " removed" }
    }
}
