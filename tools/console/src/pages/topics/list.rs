//! The list of topics.

use std::rc::Rc;

use client::{AddedReplicas, Topic};
use futures_util::future::join4;
use http::StatusCode;
use maud::{Html, html};
use operations::{number, topic};
use serde_json::Value;

use super::traffic::{TopicTraffic, Traffic};
use super::{changes, frame};
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::link::Link;
use crate::pages::groups::lags::{AllLags, Lag};
use crate::pages::mirrors::marks::{self, Marks};
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

struct Topics {
    all: Vec<Topic>,
    added: AddedReplicas,
    /// Why their leaders and in-sync replicas may be out of date.
    stale: Option<String>,
}

impl Question for Topics {
    async fn ask(visit: &Visit, _: Option<Rc<Topics>>) -> Result<Topics, Failure> {
        let mut all = visit.cluster.topics(None).await?;
        let added = visit.cluster.added_replicas(&mut all).await;
        Ok(Topics {
            all,
            added,
            stale: visit.cluster.stale_metadata().await,
        })
    }
}

struct Row<'a> {
    topic: &'a Topic,
    added: &'a AddedReplicas,
    is_stale: bool,
    /// The link of a read-only mirror.
    link: Option<&'a str>,
    traffic: Option<&'a TopicTraffic>,
    /// `None` until the lags are known.
    readers: Option<&'a [(String, Lag)]>,
}

pub async fn show(visit: &Visit) -> Outcome {
    let has_internal = visit.query.has("internal");
    let [plain, with_sizes] = [false, true].map(|sizes| topic::List {
        internal: has_internal,
        sizes,
        sort: None,
    });
    if visit.wants_json {
        let has_sizes = visit.cluster.may_describe().await?;
        return visit.json_of(if has_sizes { with_sizes } else { plain }).await;
    }
    let (topics, traffic, lags, mirrors) = join4(
        recent::required::<Topics>(visit),
        recent::optional::<Traffic>(visit),
        recent::optional::<AllLags>(visit),
        recent::optional::<Marks>(visit),
    )
    .await;
    let known = topics.result.clone()?;
    let shown = known
        .all
        .iter()
        .filter(|topic| has_internal || !topic.is_internal);
    let rows = shown.map(|topic| Row {
        topic,
        added: &known.added,
        is_stale: known.stale.is_some(),
        link: recent::value(&mirrors).and_then(|mirrors| mirrors.link_of(&topic.name)),
        traffic: recent::value(&traffic).and_then(|traffic| traffic.topics.get(&topic.name)),
        readers: recent::value(&lags).map(|lags| lags.of_topic(&topic.name)),
    });
    let rows: Vec<Row<'_>> = rows.collect();
    let body = html! {
        (stale_banner(known.stale.as_deref()))
        (table(visit, &rows))
        div #remarks data-live {
            (recent::remark("Topics", Some(&*topics)))
            (recent::remark("Sizes and rates", traffic.as_deref()))
            (recent::remark("Lag", lags.as_deref()))
        }
    };
    let is_forbidden = |failure: &Failure| failure.status == StatusCode::FORBIDDEN;
    let lacks_sizes = traffic
        .as_ref()
        .is_some_and(|traffic| traffic.result.as_ref().is_err_and(is_forbidden));
    let command = if lacks_sizes { plain } else { with_sizes };
    let page = Page::new("Topics", command, Value::Null, body);
    Ok(page
        .summary(summary(&rows))
        .actions(changes::creation(visit))
        .live()
        .into())
}

/// The region stays, so that an open page gets the banner and loses it again.
pub(super) fn stale_banner(warning: Option<&str>) -> Html {
    html! {
        div #stale-metadata data-live {
            @if let Some(warning) = warning {
                (html::banner(Tone::Bad, html! { "Warning: " (html::name(warning)) ". " a href="./" { "The overview" } " says what to do." }))
            }
        }
    }
}

fn summary(rows: &[Row<'_>]) -> Html {
    let partitions = rows.iter().map(|row| row.topic.partitions.len()).sum();
    let bytes = rows
        .iter()
        .filter_map(|row| row.traffic?.bytes())
        .reduce(u64::saturating_add);
    html! {
        (html::counted(rows.len(), "topic")) " · " (html::counted(partitions, "partition"))
        @if let Some(bytes) = bytes { " · " (number::bytes(bytes)) }
    }
}

fn table(visit: &Visit, rows: &[Row<'_>]) -> Html {
    let empty = html! {
        p { "Create a topic, and then write the first record to it." }
        (html::command_line("ringlog topic create orders --partitions 6"))
    };
    let has_internal = visit.query.has("internal");
    List::new("topics", rows)
        .text("Topic", |row| &row.topic.name, name)
        .number(
            "Partitions",
            |row| Some(row.topic.partitions.len() as u64),
            number::grouped,
        )
        .number(
            "Replicas",
            |row| Some(row.topic.replication_factor()? as u64),
            number::grouped,
        )
        .number_as("State", |row| Some(severity(row)), state)
        .number("Size", |row| row.traffic?.bytes(), number::bytes)
        .number(
            "Records/s",
            |row| row.traffic?.records_per_second(),
            number::grouped,
        )
        .number(
            "Bytes in",
            |row| row.traffic?.bytes_per_second(),
            html::bytes_per_second,
        )
        .number("Groups", |row| Some(row.readers?.len() as u64), number::grouped)
        .number_as("Lag", |row| row.lag().records, lag)
        .ahead()
        .sorted_by("Topic")
        .controls(
            &["internal"],
            form::checkbox("internal", has_internal, "Internal topics"),
        )
        .render(visit, html::empty("No topics yet", empty))
}

impl Row<'_> {
    fn lag(&self) -> Lag {
        self.readers.into_iter().flatten().map(|(_, lag)| *lag).sum()
    }
}

fn name(row: &Row<'_>) -> Html {
    html! {
        (html::link(&Link::topic(&row.topic.name), &row.topic.name))
        @if row.topic.is_internal { " " (html::badge(Tone::Plain, "internal")) }
        @if let Some(link) = row.link { " " (marks::badge(link)) }
    }
}

/// One offline partition weighs more than any number of under-replicated ones.
fn severity(row: &Row<'_>) -> u64 {
    let (offline, under_replicated) = frame::trouble_counts(row.topic, row.added);
    ((offline as u64) << 32) + under_replicated as u64
}

fn state(row: &Row<'_>) -> Html {
    match severity(row) {
        0 if row.is_stale => html::badge(Tone::Warn, "unknown"),
        0 => html! { span.muted { "in sync" } },
        _ => frame::trouble(row.topic, row.added),
    }
}

fn lag(row: &Row<'_>) -> Html {
    let lag = row.lag();
    match lag.records {
        Some(1..) => html! { a href=(Link::to("topic-groups").with("name", &row.topic.name)) { (lag) } },
        _ => html! { (lag) },
    }
}
