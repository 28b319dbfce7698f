//! The list of groups.

use std::rc::Rc;

use client::{LagPoint, ListedGroup, Survey};
use futures_util::future::join;
use maud::{Html, html};
use operations::{group, number};
use serde_json::Value;

use super::cells;
use super::history::History;
use super::lags::{AllLags, Lag};
use super::time_lag::TimeLag;
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

impl Question for Survey {
    async fn ask(visit: &Visit, _: Option<Rc<Survey>>) -> Result<Survey, Failure> {
        Ok(visit.cluster.survey_groups().await?)
    }
}

struct Row<'a> {
    group: &'a ListedGroup,
    member_count: Option<usize>,
    lag: Lag,
    time: TimeLag,
    past: &'a [LagPoint],
}

pub async fn show(visit: &Visit) -> Outcome {
    let command = group::List::default();
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let (answer, lags) = join(
        recent::required::<Survey>(visit),
        recent::optional::<AllLags>(visit),
    )
    .await;
    let survey = answer.result.clone()?;
    let rows = survey.groups.iter().map(|found| Row {
        group: &found.group,
        member_count: found.member_count,
        lag: recent::value(&lags)
            .map(|lags| lags.of_group(&found.group.id))
            .unwrap_or_default(),
        time: recent::value(&lags).map_or(TimeLag::UNKNOWN, |lags| lags.time_of(&found.group.id)),
        past: recent::value(&lags).map_or(&[], |lags| lags.past_of(&found.group.id)),
    });
    let rows: Vec<Row<'_>> = rows.collect();
    let advice = html! {
        p { "A group appears when its first consumer joins." }
        (html::command_line("ringlog consume orders --group readers"))
    };
    let empty = html! { @if survey.failures.is_empty() { (html::empty("No groups yet", advice)) } };
    let body = html! {
        div #missing data-live {
            @for (broker, error) in &survey.failures {
                (html::banner(Tone::Warn, html! { "The groups of broker " (broker) " are missing: " (html::name(&error.to_string())) }))
            }
        }
        (table(visit, &rows, empty))
        div #remarks data-live { (recent::remark("Groups", Some(&*answer))) (recent::remark("Lag", lags.as_deref())) }
    };
    let total: Lag = rows.iter().map(|row| row.lag).sum();
    let summary = html! { (html::counted(rows.len(), "group")) @if total.records.is_some() { " · total lag " (total) } };
    Ok(Page::new("Groups", command, Value::Null, body)
        .summary(summary)
        .live()
        .into())
}

fn table(visit: &Visit, rows: &[Row<'_>], empty: Html) -> Html {
    let history = visit.memory.of::<History>();
    List::new("groups", rows)
        .text("Group", |row| &row.group.id, |row| cells::group(&row.group.id))
        .text("Kind", |row| &row.group.kind, |row| kind(row.group))
        .text(
            "State",
            |row| &row.group.state,
            |row| cells::state(&row.group.state),
        )
        .number("Members", |row| Some(row.member_count? as u64), number::grouped)
        .number(
            "Partitions",
            |row| row.lag.records.map(|_| row.lag.partition_count as u64),
            number::grouped,
        )
        .number_as("Lag", |row| row.lag.records, lag)
        .ahead()
        .number_as("Time lag", |row| row.time.age_ms(), |row| html! { (row.time) })
        .ahead()
        .column("Trend", |row| history.trend(&row.group.id, row.past))
        .sorted_by("Group")
        .render(visit, empty)
}

/// Kafka Connect and others use classic groups for protocols of their own.
fn kind(group: &ListedGroup) -> Html {
    let is_foreign = !matches!(&*group.protocol_type, "" | "consumer" | "share" | "streams");
    html! {
        (html::name(&group.kind.to_lowercase()))
        @if is_foreign { " " span.muted { "(" (html::name(&group.protocol_type)) ")" } }
    }
}

fn lag(row: &Row<'_>) -> Html {
    match (row.member_count, row.lag.records) {
        (Some(0), Some(1..)) => html! { span.toned.warn title="No member works on it" { (row.lag) } },
        _ => html! { (row.lag) },
    }
}
