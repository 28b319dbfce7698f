//! The uses of one broker's disks, and what frees each.

use http::StatusCode;
use maud::{Html, html};
use net::disk_usage::DiskUsage;
use operations::cluster::{DISK_USES, LogDirs, TopicOnDisk, stray_freed_by};
use operations::number;

use super::broker;
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// The page is not live, because the broker reads the size of each file for it.
pub async fn show(visit: &Visit) -> Outcome {
    let id = broker::id(visit)?;
    let command = LogDirs {
        broker: Some(id),
        partitions: false,
    };
    // The command would wait for a broker that is down to come back.
    let answer = reactor::timeout(3 * visit.cluster.broker_timeout(), visit.run(&command)).await;
    let answer = answer.map_err(|_| {
        let message = format!("broker {id} does not answer, and only it knows its disks");
        Failure::new(StatusCode::SERVICE_UNAVAILABLE, "UNREACHABLE", message)
    })??;
    let body = html! {
        @for warning in &answer.warnings { (html::banner(Tone::Warn, html::name(warning))) }
        @for (_, usage) in &answer.value.usages { (directory(usage)) }
        (html::section("Topics", topics(visit, &answer.value.topics)))
        p.remark { "A topic's size includes its newest records, which only the journal may have so far." }
    };
    Ok(Page::new(format!("Broker {id}"), command, answer.json, body)
        .tabs(broker::tabs(id))
        .into())
}

fn topics(visit: &Visit, topics: &[TopicOnDisk]) -> Html {
    let mut list = List::new("topics", topics).text(
        "Topic",
        |topic| &topic.name,
        |topic| html::link(&Link::topic(&topic.name), &topic.name),
    );
    if topics.iter().any(|topic| topic.directory != topics[0].directory) {
        list = list.text(
            "Directory",
            |topic| &topic.directory,
            |topic| html! { code { (html::name(&topic.directory)) } },
        );
    }
    list.number(
        "Partitions",
        |topic| Some(topic.partition_count as u64),
        number::grouped,
    )
    .number("Size", |topic| Some(topic.bytes), number::bytes)
    .ahead()
    .sorted_by("Size")
    .render(visit, html! { p.unavailable { "This broker has no replicas." } })
}

fn directory(usage: &DiskUsage) -> Html {
    let row = |name: Html, bytes: u64, freed_by: &str| {
        html! { tr {
            td.text { (name) }
            td.number { (number::bytes(bytes)) }
            td { span.gauge { (html::bar(Tone::Plain, bytes, usage.used)) } }
            td.text { (html::advice(freed_by)) }
        } }
    };
    let present = DISK_USES.iter().filter(|one| (one.bytes)(usage) > 0);
    html! { section {
        h2 { (html::name(&usage.path)) }
        p.muted {
            (number::bytes(usage.used)) " are used on its file system"
            @if usage.reserved > 0 { ", and " (number::bytes(usage.reserved)) " are reserved for root: those are neither used nor free" }
            "."
        }
        div.scroll { table aria-label="uses" {
            thead { tr { th scope="col" { "Use" } th.number scope="col" { "Size" } th scope="col" { "Share" } th scope="col" { "Freed by" } } }
            tbody {
                @for one in present { (row(html! { (one.name.to_lowercase()) }, (one.bytes)(usage), one.freed_by)) }
            }
            @if !usage.largest_strays.is_empty() {
                tbody {
                    tr { th scope="rowgroup" colspan="4" { "The largest strays" } }
                    @for stray in &usage.largest_strays {
                        (row(html! { code { (html::name(&stray.name)) } }, stray.bytes, stray_freed_by(stray)))
                    }
                }
            }
        } }
    } }
}
