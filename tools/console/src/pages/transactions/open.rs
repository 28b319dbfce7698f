//! The open transactions, and the partitions that they hold back.

use std::collections::BTreeMap;
use std::rc::Rc;

use client::{HeldPartition, OpenTransactions, TopicPartitions, Transaction};
use maud::{Html, html};
use operations::number;
use operations::transaction::{self, States};
use serde_json::Value;
use types::LeanCollect;

use super::{abort, tabs};
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::pages::groups::cells;
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

impl Question for OpenTransactions {
    async fn ask(visit: &Visit, earlier: Option<Rc<Self>>) -> Result<Self, Failure> {
        Ok(visit.cluster.open_transactions(earlier.as_deref()).await?)
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let command = transaction::List {
        states: States(
            OpenTransactions::STATES
                .iter()
                .map(|state| (*state).to_owned())
                .collect(),
        ),
        older_than: None,
    };
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let answer = recent::required::<OpenTransactions>(visit).await;
    let open = answer.result.clone()?;
    let hanging_count = open.held.iter().filter(|held| held.is_hanging).count();
    let body = html! {
        div #missing data-live {
            @for (broker, error) in &open.failures {
                (html::banner(Tone::Warn, html! { "The transactions of broker " (broker) " are missing: " (html::name(&error.to_string())) }))
            }
        }
        (transactions(visit, &open))
        (html::section("Partitions held back", held(visit, &open)))
        div #remarks data-live {
            (recent::remark("Transactions", Some(&*answer)))
            p.remark {
                "Consumers of committed records stop at the last stable offset. This page watches the partitions of open transactions, "
                "and those that get records while it is open. For idle ones, " a href=(Link::to("transactions-hanging")) { "search for hanging transactions" } "."
            }
        }
    };
    let summary = html! {
        (number::grouped(open.transactions.len() as u64)) " open"
        @if hanging_count > 0 { " " (html::badge(Tone::Bad, &format!("{hanging_count} hanging"))) }
    };
    Ok(Page::new("Transactions", command, Value::Null, body)
        .summary(summary)
        .tabs(tabs())
        .live()
        .into())
}

fn age_ms(since_ms: i64) -> Option<u64> {
    (since_ms >= 0).then(|| reactor::wall_ms().saturating_sub(since_ms).max(0).cast_unsigned())
}

fn transactions(visit: &Visit, open: &OpenTransactions) -> Html {
    let state = |row: &Transaction| {
        html::badge(
            if row.is_ongoing() { Tone::Plain } else { Tone::Warn },
            &row.state,
        )
    };
    let partitions = |row: &Transaction| {
        let mut by_topic = TopicPartitions::new();
        for (topic, index) in &row.partitions {
            by_topic.entry(topic.clone()).or_default().push(*index);
        }
        cells::partitions(&by_topic)
    };
    let advice = html! { p { "A transaction appears here from its producer's first record until its commit or abort." } };
    List::new("transactions", &open.transactions)
        .text(
            "Transactional id",
            |row| &row.transactional_id,
            |row| html::name(&row.transactional_id),
        )
        .column("State", state)
        .number("Open for", |row| age_ms(row.start_ms?), html::duration)
        .number("Timeout", |row| row.timeout_ms.try_into().ok(), html::duration)
        .number_as(
            "Producer id",
            |row| row.producer_id.try_into().ok(),
            |row| html! { (row.producer_id) },
        )
        .column("Partitions", partitions)
        .column(
            "",
            |row| html! { @if row.is_ongoing() { (abort::of_coordinated(visit, &row.transactional_id)) } },
        )
        .sorted_by("Open for")
        .render(
            visit,
            html! { @if open.failures.is_empty() { (html::empty("No open transactions", advice)) } },
        )
}

fn held(visit: &Visit, open: &OpenTransactions) -> Html {
    let ids = open
        .transactions
        .iter()
        .map(|found| (found.producer_id, &*found.transactional_id));
    let ids: BTreeMap<i64, &str> = ids.lean_collect();
    let holder = |row: &HeldPartition| {
        let Some(holder) = &row.holder else {
            return html::none();
        };
        html! { span.wrap {
            @if row.is_hanging { (html::badge(Tone::Bad, "hanging")) " " }
            @match ids.get(&holder.producer_id) {
                Some(id) => (html::name(id)),
                None => { "producer " (holder.producer_id) }
            }
        } }
    };
    let button = |row: &HeldPartition| {
        let start = row
            .holder
            .as_ref()
            .and_then(|holder| holder.start_offset)
            .filter(|_| row.is_hanging);
        html! { @if let Some(start) = start { (abort::of_hanging(visit, &row.topic, row.partition.into(), start)) } }
    };
    List::new("partitions", &open.held)
        .partition(|row| &row.topic, |row| row.partition.try_into().ok())
        .number(
            "Last stable offset",
            |row| row.last_stable.try_into().ok(),
            number::grouped,
        )
        .number("End offset", |row| row.end.try_into().ok(), number::grouped)
        .number(
            "Held back",
            |row| Some(row.end.abs_diff(row.last_stable)),
            number::grouped,
        )
        .column("By", holder)
        .column("", button)
        .sorted_by("Held back")
        .render(
            visit,
            html! { p.unavailable { "No transaction holds back a partition that is in use." } },
        )
}
