//! The front page: the load of each broker, running moves, and throttles.

use std::rc::Rc;

use balancer::Unevenness;
use client::{Activity, Flow};
use config::BalanceMode;
use futures_util::future::join;
use maud::{Html, html};
use operations::balance::{Place, text};
use operations::reassign::{Broker, Overview, Progress, Status};
use operations::{Answer, number};

use super::spread::Spread;
use super::{preview, steps, tabs};
use crate::failure::Failure;
use crate::html::form::Action;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// Smaller differences get no percentage.
const BYTES_GRAIN: u64 = 1_000_000;
const TRAFFIC_GRAIN: u64 = 10_000;

type Measure = fn(&Broker) -> Option<u64>;

struct Load {
    status: Answer<Overview>,
    activity: Activity,
}

impl Question for Load {
    async fn ask(visit: &Visit, _: Option<Rc<Load>>) -> Result<Load, Failure> {
        let (status, activity) = join(visit.run(&Status {}), visit.cluster.activity()).await;
        Ok(Load {
            status: status?,
            activity: activity.unwrap_or_default(),
        })
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let load = recent::current::<Load>(visit).await?;
    let (status, activity) = (&load.status.value, &load.activity);
    let (brokers, moves) = (&status.brokers, &status.moves);
    let table = brokers_table(visit, status, activity);
    let is_alone = brokers.len() < 2;
    let summary = match (moves.len(), status.uneven_names()) {
        _ if is_alone => html! {},
        (0, None) => html::badge(Tone::Warn, "a broker is missing"),
        (0, Some(uneven)) if uneven.is_empty() => html::badge(Tone::Good, "nothing to move"),
        (0, Some(uneven)) => html::badge(Tone::Warn, &format!("uneven {}", uneven.join(", "))),
        (count, _) => html::badge(
            Tone::Plain,
            &format!("moving {}", html::counted(count, "partition")),
        ),
    };
    let body = html! {
        div #advice data-live {
            (balancer(status))
            @if moves.iter().all(|row| row.goal.is_some()) { (left_throttles(visit, status)) }
            (electable(visit, status))
        }
        (table)
        @if is_alone { (alone()) } @else { (running(visit, status)) }
    };
    let actions = html! { @if !is_alone { (preview::dialogs(visit, brokers)) } };
    let page = Page::new("Balance", Status {}, load.status.json.clone(), body);
    Ok(page.summary(summary).actions(actions).tabs(tabs()).live().into())
}

fn brokers_table(visit: &Visit, status: &Overview, activity: &Activity) -> Html {
    let brokers = &status.brokers;
    let flow = |broker: &Broker| {
        let mut reports = activity.brokers.iter();
        Some(reports.find(|report| broker.id == report.id)?.recent())
    };
    let spread = |kind: Unevenness, measure: Measure, grain, unit| {
        let mut spread = Spread::of(brokers.iter().filter_map(measure), grain, unit);
        spread.is_uneven = status.uneven.as_ref().is_some_and(|all| all.contains(&kind));
        (measure, spread)
    };
    let traffic = |part: fn(Flow) -> u64| {
        let rates = brokers.iter().filter_map(flow).map(part);
        Spread::of(rates, TRAFFIC_GRAIN, html::bytes_per_second)
    };
    let bytes = spread(Unevenness::Bytes, Broker::bytes, BYTES_GRAIN, number::bytes);
    let replicas = spread(
        Unevenness::Replicas,
        |row| Some(row.replica_count as u64),
        1,
        number::grouped,
    );
    let leaders = spread(
        Unevenness::Leaders,
        |row| Some(row.leader_count as u64),
        1,
        number::grouped,
    );
    let (incoming, outgoing) = (traffic(|flow| flow.bytes_in), traffic(|flow| flow.bytes_out));
    let mut list = List::new("brokers", brokers).column("Broker", |row| broker(row, status));
    for (label, (value, spread)) in [("Bytes", &bytes), ("Replicas", &replicas), ("Leaders", &leaders)] {
        list = list.number_as(label, value, move |row| spread.cell(value(row)));
    }
    let bytes_in = |row: &Broker| flow(row).map(|flow| flow.bytes_in);
    let bytes_out = |row: &Broker| flow(row).map(|flow| flow.bytes_out);
    list.number_as("Produced", bytes_in, |row| incoming.cell(bytes_in(row)))
        .number_as("Consumed", bytes_out, |row| outgoing.cell(bytes_out(row)))
        .render(visit, html! {})
}

fn broker(row: &Broker, status: &Overview) -> Html {
    let is_leaving = |status| Place::whole(row.id).order(status).is_some();
    html! {
        b { (row.id) }
        @if let Some(rack) = &row.rack { " " span.muted { (html::name(rack)) } }
        @if !row.is_up {
            " " (html::badge(Tone::Bad, "down"))
        } @else if row.bytes().is_none() {
            " " (html::badge(Tone::Warn, "does not answer"))
        }
        @if status.balancer.as_ref().is_some_and(is_leaving) { " " (html::badge(Tone::Plain, "decommissioned")) }
    }
}

/// Nothing while the balancer has no work.
fn balancer(status: &Overview) -> Html {
    let active = status.balancer.as_ref();
    let active =
        active.filter(|found| found.settings.mode != BalanceMode::Off || !found.decommissions.is_empty());
    html! {
        @if let Some(found) = active {
            div.banner.plain.offer {
                p { "Balancer: " (text::summary(found)) "." }
                a.button href=(Link::to("balancer")) { "Show its steps" }
            }
        }
    }
}

/// The lowest limit of any broker.
fn throttle(status: &Overview) -> Option<u64> {
    status.brokers.iter().filter_map(|broker| broker.throttle).min()
}

/// A cluster with the balancer removes the throttles of ringlog's own commands. Only a client can remove others.
fn left_throttles(visit: &Visit, status: &Overview) -> Html {
    let (rate, topic_count) = (throttle(status), status.throttled_topics.len());
    if rate.is_none() && topic_count == 0 {
        return html! {};
    }
    let remove = Action::new("Remove throttles", Link::to("remove-throttles"));
    html! {
        div.banner.warn.offer {
            div {
                h2 {
                    @if status.moves.is_empty() { "Nothing moves" } @else { "Only the balancer moves replicas" }
                    ", but a throttle is still set"
                }
                p {
                    @match rate {
                        Some(rate) => { "It limits replication to " (html::bytes_per_second(rate)) }
                        None => "No broker has a limit of its own",
                    }
                    @if topic_count > 0 { ", and replicas of " (html::counted(topic_count, "topic")) " are listed for it" }
                    ". A throttled replica that falls behind is slow to catch up."
                    @if status.balancer.is_some() { " If ringlog has set the throttle, the cluster removes it within seconds." }
                }
            }
            (remove.inline(visit, html! {}))
        }
    }
}

fn electable(visit: &Visit, status: &Overview) -> Html {
    let count = status.electable_count;
    let elect = Action::new("Elect preferred leaders", Link::to("elect-leaders"));
    html! {
        @if count > 0 {
            div.banner.plain.offer {
                p { "In " (html::counted(count, "partition")) " the preferred leader is in sync, but does not lead. An election copies nothing." }
                (elect.inline(visit, html! {}))
            }
        }
    }
}

fn running(visit: &Visit, status: &Overview) -> Html {
    let moves = &status.moves;
    let left = |row: &Progress| Some(row.copy?.saturating_sub(row.copied?));
    let cancel = Action::new("Stop moves", Link::to("cancel-moves")).destructive();
    let has_goals = moves.iter().any(|row| row.goal.is_some());
    let warning = html! {
        p { "Partitions that still move return to their old replicas, and the throttles are removed. Finished moves stay." }
        @if has_goals { p { "The balancer will plan its moves again, unless you change its mode or cancel the decommission." } }
    };
    let facts = [
        ("Partitions left", html! { (number::grouped(moves.len() as u64)) }),
        (
            "Left to copy",
            html! { (number::bytes(moves.iter().filter_map(left).sum())) },
        ),
        (
            "Throttle",
            html! { (throttle(status).map_or("none".to_owned(), html::bytes_per_second)) },
        ),
    ];
    let idle = html! {
        p { "Rebalance the cluster, or drain a broker. Both show their plan first." }
        (html::command_line("ringlog reassign"))
    };
    let mut list = List::new("moves", moves)
        .partition(|row| &row.topic, |row| row.partition.try_into().ok())
        .column("Adding", |row| html::listed(&row.ongoing.adding))
        .column("Removing", |row| html::listed(&row.ongoing.removing))
        .number_as("Copied", |row| row.copied, progress)
        .number("Left", left, number::bytes);
    if has_goals {
        list = list.column("Balancer's goal", |row| {
            html::optional(row.goal.map(|goal| goal.name()))
        });
    }
    html! {
        div #running data-live {
            @if !moves.is_empty() {
                div.heading { h2 { "Reassignments" } div { (cancel.dialog(visit, "Stop all running moves?", warning)) } }
                (html::figures(&facts))
            }
        }
        (list.render(visit, html::empty("No partition is moving", idle)))
    }
}

fn progress(row: &Progress) -> Html {
    match (row.copied, row.copy) {
        (Some(copied), Some(copy)) => steps::copied(copied, copy),
        _ => html::none(),
    }
}

fn alone() -> Html {
    let advice = html! {
        p {
            "The brokers of a cluster share a store. Start each with the same " code { "--store" } ", an unused node id and an empty "
            "directory. A new broker gets replicas of new topics at once, and this page or the balancer moves existing ones to it. "
            "docs/operate/add-and-remove-brokers.md has the steps."
        }
        (html::command_line("ringlog serve --node-id 2 --data-dir DIRECTORY --store STORE"))
    };
    html::empty("One broker has nothing to balance", advice)
}
