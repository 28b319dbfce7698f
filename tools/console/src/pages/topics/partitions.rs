//! The partitions of a topic.

use client::{OffsetSpec, Offsets, Partition, Topic};
use futures_util::future::join3;
use maud::{Html, html};
use operations::{number, topic};

use super::list::stale_banner;
use super::traffic::{TopicTraffic, Traffic};
use super::{contents, frame, tiers};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::recent;
use crate::reply::Outcome;
use crate::visit::Visit;

/// A broker opens an idle log to tell its first offset. A page that stays open must not keep thousands of logs open.
const FIRST_OFFSETS_MAX: usize = 256;

struct Row<'a> {
    partition: &'a Partition,
    /// The leader and the ISR may be out of date.
    is_stale: bool,
    first: Option<u64>,
    end: Option<u64>,
    bytes: Option<u64>,
}

pub async fn show(visit: &Visit) -> Outcome {
    let name = visit.query.required("name")?;
    let command = topic::Describe {
        topics: vec![name.to_owned()],
    };
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let topic = visit.cluster.topic(name).await?;
    let stale = visit.cluster.stale_metadata().await;
    let ((firsts, ends), sizes, remote) = join3(
        offsets(visit, &topic),
        recent::optional::<Traffic>(visit),
        visit.cluster.tiers(&[&topic]),
    )
    .await;
    let traffic = recent::value(&sizes).and_then(|traffic| traffic.topics.get(name));
    let rows = topic.partitions.iter().enumerate().map(|(at, partition)| {
        let key = (name.to_owned(), partition.index);
        let of = |offsets: &Offsets| u64::try_from(*offsets.get(&key)?).ok();
        let end = of(&ends);
        Row {
            partition,
            is_stale: stale.is_some(),
            first: firsts.as_ref().and_then(of).or(end.filter(|end| *end == 0)),
            end,
            bytes: traffic.and_then(|traffic| *traffic.partition_bytes.get(at)?),
        }
    });
    let rows: Vec<Row<'_>> = rows.collect();
    let contents = contents::figures(visit, &topic, rows.iter().map(|row| (row.first, row.end))).await;
    let body = html! {
        (stale_banner(stale.as_deref()))
        div #contents data-live { (contents) }
        div #figures data-live { (figures(&topic, traffic)) }
        (table(visit, name, &rows))
        (tiers::section(visit, &remote))
        div #remarks data-live {
            (recent::remark("Sizes and rates", sizes.as_deref()))
            @if firsts.is_none() {
                p.remark { "For the first offsets of so many partitions, run " code { "ringlog topic offsets " (html::name(name)) } "." }
            }
        }
    };
    Ok(frame::page(visit, &topic, command, body).await.into())
}

/// The first offsets of the partitions that ever had a record, unless they are too many, and all ends.
async fn offsets(visit: &Visit, topic: &Topic) -> (Option<Offsets>, Offsets) {
    let (cluster, topics) = (&visit.cluster, std::slice::from_ref(topic));
    let ends = cluster
        .known_offsets(topics, |_, _| true, OffsetSpec::Latest)
        .await;
    if ends.values().filter(|end| **end > 0).count() > FIRST_OFFSETS_MAX {
        return (None, ends);
    }
    let is_used = |topic: &str, index| ends.get(&(topic.to_owned(), index)).is_some_and(|end| *end > 0);
    let firsts = cluster.known_offsets(topics, is_used, OffsetSpec::Earliest).await;
    (Some(firsts), ends)
}

fn figures(topic: &Topic, traffic: Option<&TopicTraffic>) -> Html {
    let shown = |number: Option<u64>, unit: fn(u64) -> String| {
        number.map_or_else(html::none, |number| html! { (unit(number)) })
    };
    html::figures(&[
        (
            "Partitions",
            shown(Some(topic.partitions.len() as u64), number::grouped),
        ),
        (
            "Replicas",
            shown(
                topic.replication_factor().map(|count| count as u64),
                number::grouped,
            ),
        ),
        (
            "Size",
            shown(traffic.and_then(TopicTraffic::bytes), number::bytes),
        ),
        (
            "With all replicas",
            shown(traffic.map(|traffic| traffic.replicas_bytes), number::bytes),
        ),
        (
            "Records/s",
            shown(
                traffic.and_then(TopicTraffic::records_per_second),
                number::grouped,
            ),
        ),
        (
            "Bytes in",
            shown(
                traffic.and_then(TopicTraffic::bytes_per_second),
                html::bytes_per_second,
            ),
        ),
    ])
}

fn table(visit: &Visit, topic: &str, rows: &[Row<'_>]) -> Html {
    let largest = rows.iter().filter_map(|row| row.bytes).max().unwrap_or(0);
    let size = |row: &Row<'_>| match row.bytes {
        Some(bytes) => html! { (number::bytes(bytes)) " " (html::bar(Tone::Plain, bytes, largest)) },
        None => html::none(),
    };
    let records = |row: &Row<'_>| {
        let to = Link::records(topic).with("partition", row.partition.index);
        html! { @if visit.rights.may_read_records { a.button href=(to) { "Records" } } }
    };
    List::new("partitions", rows)
        .number_as(
            "Partition",
            |row| row.partition.index.try_into().ok(),
            |row| html! { (row.partition.index) },
        )
        .number_as("Leader", |row| row.partition.leader.try_into().ok(), leader)
        .column("Replicas", |row| replicas(row.partition))
        .number_as("In sync", |row| Some(row.partition.isr.len() as u64), in_sync)
        .number("First offset", |row| row.first, number::grouped)
        .number("End offset", |row| row.end, number::grouped)
        .number_as("Size", |row| row.bytes, size)
        .column("", records)
        .render(visit, html! {})
}

fn leader(row: &Row<'_>) -> Html {
    match row.partition.has_leader() {
        true => html! { (row.partition.leader) },
        false => html::badge(Tone::Bad, "no leader"),
    }
}

fn replicas(partition: &Partition) -> Html {
    let badge = |broker: &i32| match (partition.offline.contains(broker), partition.isr.contains(broker)) {
        (true, _) => html::badge(Tone::Bad, &format!("{broker} offline")),
        (false, false) => html::badge(Tone::Warn, &format!("{broker} out of sync")),
        (false, true) => html::badge(Tone::Plain, &broker.to_string()),
    };
    html! { span.replicas { @for broker in &partition.replicas { (badge(broker)) } } }
}

fn in_sync(row: &Row<'_>) -> Html {
    let Row { partition, .. } = row;
    if row.is_stale {
        return html::badge(Tone::Warn, "unknown");
    }
    if partition.has_offline_leader() {
        return html::badge(Tone::Bad, "offline");
    }
    let class = if partition.is_under_replicated() {
        "toned warn"
    } else {
        "muted"
    };
    html! { span class=(class) { (partition.isr.len()) " of " (partition.replicas.len()) } }
}
