//! Why a group rebalanced, and what a running rebalance waits for.

use client::{Explanation, Participant, Rebalance};
use maud::{Html, html};

use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

/// More members in a banner would push the page away.
const AWAITED_MAX: usize = 10;

/// Nothing while the group is stable.
pub fn running(explanation: &Explanation) -> Html {
    let Some((step, members)) = explanation.waits_for() else {
        return html! {};
    };
    let content = html! {
        h2 { "The group is rebalancing" }
        p { "It " (html::name(&step)) }
        @for awaited in members.iter().take(AWAITED_MAX) { p { (member(awaited)) } }
        @if members.len() > AWAITED_MAX { p { "and " (members.len() - AWAITED_MAX) " more" } }
    };
    html::banner(Tone::Warn, content)
}

pub fn table(visit: &Visit, explanation: Option<&Explanation>) -> Html {
    let Some(explanation) = explanation else {
        return html! { p.unavailable { "The coordinator did not tell why the group rebalanced." } };
    };
    let rebalances = explanation.rebalances();
    List::new("rebalances", &rebalances)
        .moment("Began", |row| row.began_ms)
        .number("Took", |row| row.took_ms, html::duration)
        .column("Cause", |row| {
            html::name(row.cause.as_deref().unwrap_or_default())
        })
        .column("Member", |row| member(&row.member))
        .column(
            "The client's reason",
            |row| html! { span.wrap { (html::optional(row.reason)) } },
        )
        .column("Result", result)
        .render(
            visit,
            html! { p.unavailable { "No rebalance since the coordinator was loaded." } },
        )
}

fn member(member: &Participant<'_>) -> Html {
    let Some(id) = member.id else {
        return html::none();
    };
    let host = member.host.unwrap_or_default().trim_start_matches('/');
    html! { span.wrap title=(html::name(id)) { (html::name(member.client.unwrap_or(id))) " " span.muted { (html::name(host)) } } }
}

fn result(rebalance: &Rebalance<'_>) -> Html {
    html! {
        @match rebalance.end {
            Some(end) => (html::name(end)),
            None => (html::badge(Tone::Warn, "running")),
        }
        @if rebalance.removed_count > 0 { ", " (rebalance.removed_count) " removed" }
    }
}
