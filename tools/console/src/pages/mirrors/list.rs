//! The list of links.

use maud::{Html, html};
use mirror::{LinkStatus, State};
use operations::mirror::{Status, findings};
use operations::{Style, number};
use serde_json::Value;

use super::{creation, parts};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let command = Status::default();
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let links = command.links(&visit.cluster).await?;
    let summary = html! { (html::counted(links.len(), "link")) };
    let page = Page::new("Mirrors", command, Value::Null, table(visit, &links));
    Ok(page
        .summary(summary)
        .actions(creation::dialog(visit))
        .live()
        .into())
}

fn table(visit: &Visit, links: &[LinkStatus]) -> Html {
    let advice = html! {
        p { "A link copies the topics of another cluster with all their offsets, to move from Kafka or to keep a standby. "
            "A check shows what it would copy." }
        (html::command_line("ringlog mirror check --source kafka:9092"))
    };
    List::new("links", links)
        .text(
            "Link",
            |row| &row.link.name,
            |row| html::link(&Link::mirror(&row.link.name), &row.link.name),
        )
        .column("State", state)
        .ahead()
        .text(
            "Source",
            |row| &row.link.source,
            |row| html::name(&row.link.source),
        )
        .number("Topics", |row| Some(row.topics.len() as u64), number::grouped)
        .number_as("Lag", lag, |row| match lag(row) {
            Some(records) => html! { @if row.is_partial { "at least " } (number::grouped(records)) },
            None => html::none(),
        })
        .number(
            "Time behind",
            |row| lag(row).map(|_| parts::ms(row.lag_seconds)),
            html::age,
        )
        .render(visit, html::empty("No links yet", advice))
}

fn state(status: &LinkStatus) -> Html {
    let found = findings::of_link(status);
    let count = found.iter().filter(|finding| finding.style == Style::Bad).count();
    html! {
        (parts::state(status.state))
        @if count > 0 { " " (html::badge(Tone::Bad, &html::counted(count, "problem"))) }
    }
}

fn lag(status: &LinkStatus) -> Option<u64> {
    let is_unknown = status.is_partial && status.lag_records == 0;
    (status.state != State::Promoted && !is_unknown).then_some(status.lag_records)
}
