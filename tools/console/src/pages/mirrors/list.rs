//! The list of links.

use maud::{Html, html};
use mirror::{Lag, LinkStatus, State};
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
    let list = List::new("links", links)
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
        .number("Topics", |row| Some(row.topics.len() as u64), number::grouped);
    parts::with_lag(list, lag).render(visit, html::empty("No links yet", advice))
}

fn state(status: &LinkStatus) -> Html {
    let found = findings::of_link(status);
    let count = found.iter().filter(|finding| finding.style == Style::Bad).count();
    html! {
        (parts::state(status.state))
        @if count > 0 { " " (html::badge(Tone::Bad, &html::counted(count, "problem"))) }
    }
}

fn lag(status: &LinkStatus) -> Option<Lag> {
    (status.state != State::Promoted).then(|| status.lag())
}
