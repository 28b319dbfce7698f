//! The front page of the section, on which the user chooses a topic.

use client::Topic;
use maud::html;
use operations::{number, topic};
use serde_json::Value;
use types::LeanSort;

use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let command = topic::List::default();
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let mut topics = visit.cluster.topics(None).await?;
    topics.lean_sort_by_key(|topic| topic.is_internal);
    let list = List::new("topics", &topics)
        .text(
            "Topic",
            |topic: &Topic| &topic.name,
            |topic| {
                html! {
                    (html::link(&Link::records(&topic.name), &topic.name))
                    @if topic.is_internal { " " (html::badge(Tone::Plain, "internal")) }
                }
            },
        )
        .number(
            "Partitions",
            |topic| Some(topic.partitions.len() as u64),
            number::grouped,
        )
        .column("", |topic| {
            html! {
                a.button.scripted href=(Link::records(&topic.name).with("live", 1)) { "Follow" }
            }
        });
    let empty = html::empty(
        "No topics yet",
        html! {
            p { "Writing a record creates its topic:" }
            (html::command_line("echo hello | ringlog produce greetings"))
        },
    );
    let page = Page::new("Records", command, Value::Null, list.render(visit, empty));
    Ok(page.summary(html! { "Choose a topic" }).into())
}
