//! The page of one group.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Explanation, Group, GroupType, LagPoint, Member, PartitionLag, TimeLags};
use futures_util::future::join3;
use maud::{Html, html};
use net::lag::Lookup;
use operations::group::{Describe, Selection};
use operations::number;
use serde_json::Value;
use types::LeanCollect;

use super::history::{History, KEPT_MS};
use super::lags::Lag;
use super::time_lag::TimeLag;
use super::{cells, changes, id_of, members, offsets, rebalances};
use crate::failure::Failure;
use crate::html::chart::{self, Series};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// For each step. The page then says what it lacks, and its next update asks again.
const TIMEOUT: Duration = Duration::from_secs(2);

pub async fn show(visit: &Visit) -> Outcome {
    let id = id_of(visit)?;
    let command = Describe {
        selection: Selection::one(id),
        ..Describe::default()
    };
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let (summary, content) = match reactor::timeout(TIMEOUT, visit.cluster.visible_group(id)).await {
        Ok(group) => {
            let group = group?;
            (cells::state(&group.state), content(visit, &group).await)
        }
        Err(_) => (html! {}, unanswered()),
    };
    // One region around all others, so that parts can come and go.
    let body = html! { div #group data-live { (content) } };
    let actions = html! { (offsets::dialog(visit, id)) (changes::deletion(visit, id)) };
    let page = Page::new(cells::title(id), command, Value::Null, body);
    Ok(page.summary(summary).actions(actions).live().into())
}

fn unanswered() -> Html {
    html::banner(
        Tone::Warn,
        html! { "The group's coordinator does not answer. This page keeps asking." },
    )
}

async fn content(visit: &Visit, group: &Group) -> Html {
    let cluster = &visit.cluster;
    let coordinator = (group.kind != GroupType::Share).then_some(group.coordinator);
    let (partitions, explanation, mut pasts) = join3(
        reactor::timeout(TIMEOUT, cluster.known_lag(group)),
        reactor::timeout(TIMEOUT, Explanation::fetch(cluster, group.coordinator, &group.id)),
        cluster.lag_histories(&[(&group.id, coordinator)], KEPT_MS.cast_unsigned()),
    )
    .await;
    let explanation = explanation.ok().flatten();
    let (partitions, lack) = match partitions {
        Ok(Ok(partitions)) => (partitions, None),
        Ok(Err(error)) => (Vec::new(), Some(html::unavailable(&Failure::from(error)))),
        Err(_) => (Vec::new(), Some(unanswered())),
    };
    let mut lag = Lag::of(&partitions);
    lag.is_partial |= group.hides_members;
    let history = visit.memory.of::<History>();
    let times = cluster.time_lags(partitions.iter(), Lookup::AllLogs).await;
    let time = TimeLag::of(&partitions, &times).beside(lag);
    let past = pasts.remove(&group.id).unwrap_or_default();
    history.record(reactor::wall_ms(), [(group.id.as_str(), lag, time)].into_iter());
    html! {
        @if let Some(explanation) = &explanation { (rebalances::running(explanation)) }
        div #figures data-live { (figures(group, lag, time)) }
        (charts(&history.of(&group.id, &past)))
        (html::section("Offsets", lack.unwrap_or_else(|| table(visit, group, &partitions, &times))))
        (html::section("Members", members::table(visit, group, &partitions)))
        (html::section("Last rebalances", rebalances::table(visit, explanation.as_ref())))
    }
}

fn figures(group: &Group, lag: Lag, time: TimeLag) -> Html {
    let assignor = match group.assignor.is_empty() {
        true => html::none(),
        false => html::name(&group.assignor),
    };
    html::figures(&[
        ("Lag", html! { span #lag { (lag) } }),
        ("Time lag", html! { span #time-lag { (time) } }),
        (
            "Members",
            html::optional(group.member_count().map(|count| number::grouped(count as u64))),
        ),
        ("Kind", html! { (group.kind.name()) }),
        ("Assignor", assignor),
        ("Coordinator", html! { "broker " (group.coordinator) }),
    ])
}

fn charts(history: &[LagPoint]) -> Html {
    let Some(first) = history.first() else {
        return html! {};
    };
    let series = |label, value: fn(&LagPoint) -> Option<u64>| {
        let points = history
            .iter()
            .filter_map(|point| Some((point.at_ms, value(point)?)));
        [Series {
            label,
            points: points.collect(),
        }]
    };
    html! {
        div #charts .with-remark data-live {
            div.charts {
                div #chart { (chart::lines("Lag", &series("records", |point| Some(point.records)), number::grouped)) }
                @if history.iter().any(|point| point.age_ms.is_some()) {
                    div #time-chart { (chart::ages("Time lag", &series("age", |point| point.age_ms))) }
                }
            }
            p.remark {
                "The history begins at " (html::clock(first.at_ms)) " " (html::zone()) ". "
                "The group's coordinator keeps up to an hour of it in memory."
            }
        }
    }
}

fn table(visit: &Visit, group: &Group, partitions: &[PartitionLag], times: &TimeLags) -> Html {
    let members: BTreeMap<&str, &Member> = group
        .members
        .iter()
        .map(|member| (&*member.id, member))
        .lean_collect();
    let committed = |row: &PartitionLag| u64::try_from(row.committed.as_ref()?.offset).ok();
    let offset_cell = |row: &PartitionLag| match committed(row) {
        Some(offset) if visit.rights.may_read_records && row.lag > Some(0) => {
            let next = Link::records(&row.topic)
                .with("partition", row.partition)
                .with("from", offset);
            html! { a href=(next) title="The records that the group reads next" { (number::grouped(offset)) } }
        }
        Some(offset) => html! { (number::grouped(offset)) },
        None if row.lag > Some(0) => {
            html! { span title="The lag counts from the first record" { (html::badge(Tone::Warn, "no commit")) } }
        }
        None => html::none(),
    };
    let lag = |row: &PartitionLag| Lag::of(std::slice::from_ref(row));
    let time = |row: &PartitionLag| TimeLag::of(std::slice::from_ref(row), times);
    let largest = partitions
        .iter()
        .filter_map(|row| lag(row).records)
        .max()
        .unwrap_or(0);
    let lag_cell = |row: &PartitionLag| match row.lag {
        Some(..0) => html::badge(Tone::Warn, "beyond the end"),
        _ => html! { (lag(row)) " " (html::bar(Tone::Plain, lag(row).records.unwrap_or(0), largest)) },
    };
    let readers = |row: &PartitionLag| match &row.members[..] {
        [] => html::none(),
        [id] => {
            html! { span.wrap title=(html::name(id)) { (members.get(id.as_str()).map_or_else(|| html::name(id), |member| members::short(member))) } }
        }
        many => html! { (html::counted(many.len(), "member")) },
    };
    let empty = html! { p.unavailable { "The group has committed no offset yet." } };
    List::new("partitions", partitions)
        .partition(|row| &row.topic, |row| row.partition.try_into().ok())
        .ahead()
        .number_as("Offset", committed, offset_cell)
        .number("End offset", |row| row.end?.try_into().ok(), number::grouped)
        .number_as("Lag", |row| lag(row).records, lag_cell)
        .ahead()
        .number_as("Time lag", |row| time(row).age_ms(), |row| html! { (time(row)) })
        .ahead()
        .column("Read by", readers)
        .render(visit, empty)
}
