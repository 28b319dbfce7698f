//! The preview of a plan: its moves, and the load of each broker before and after them.

use balancer::{Load, Move};
use bytes::Bytes;
use futures_util::stream::{self, StreamExt};
use maud::{Html, html};
use operations::number;
use operations::reassign::{Broker, Proposal, Propose};

use super::plans::Plan;
use super::spread::Spread;
use crate::failure::Failure;
use crate::fields::{Fields, argument};
use crate::html::form::{self, Action};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

/// How long a plan measures the traffic of each partition, if the user asks for it.
const SAMPLE_SECONDS: u64 = 5;

/// The two ways to a plan.
pub fn dialogs(visit: &Visit, brokers: &[Broker]) -> Html {
    let common = html! {
        (form::field("Only these topics", form::text("topics", "", "all topics"), "Separated by commas or blanks."))
        (form::checkbox("traffic", false, &format!("Also weigh traffic (measures for {SAMPLE_SECONDS} seconds)")))
    };
    let ids = brokers.iter().map(|broker| broker.id);
    let down = brokers.iter().find(|broker| !broker.is_up);
    let chosen = down.or(brokers.last()).map(|broker| broker.id.to_string());
    let choice = form::select("drain", &chosen.unwrap_or_default(), ids.map(|id| (id, id)));
    let hint = "All its replicas move to the other brokers, and nothing else moves. To remove a broker, decommission it instead.";
    let drain = html! {
        (form::field("Broker", choice, hint))
        (common)
    };
    let rebalance = html! {
        p { "Plans as few moves as possible, until each broker is within 10 % of an even share. Replicas stay in at least as many racks." }
        (common)
    };
    let action = |label| Action::new(label, Link::to("plan")).previewed();
    html! {
        (action("Drain a broker").dialog(visit, "Drain a broker", drain))
        (action("Rebalance").primary().dialog(visit, "Rebalance the cluster", rebalance))
    }
}

fn command(query: &Fields) -> Result<Propose, Failure> {
    let topics = query.get("topics").unwrap_or_default().split([',', ' ']);
    let drained = query.all("drain").into_iter();
    Ok(Propose {
        drain: drained
            .map(|id| argument("--drain <BROKER>", id, str::parse))
            .collect::<Result<_, _>>()?,
        topic: topics
            .filter(|topic| !topic.is_empty())
            .map(str::to_owned)
            .collect(),
        replication_factor: query.number("replicas")?,
        sample: if query.has("traffic") { SAMPLE_SECONDS } else { 0 },
        ..Propose::default()
    })
}

pub async fn show(visit: &Visit) -> Outcome {
    let command = command(&visit.query)?;
    let line = command.to_string();
    let plan = match visit.query.has("plan") {
        true => Plan::find(visit)?,
        false => Plan::make(visit, command).await?,
    };
    // Searching, sorting and paging must show this plan, and not make another one.
    let visit = &Visit {
        query: visit.query.with("plan", &plan.id.to_string()),
        ..visit.clone()
    };
    let moves = &plan.proposal.plan.moves;
    let title = match visit.query.all("drain").as_slice() {
        [] if visit.query.has("replicas") => "Change the replication factor".to_owned(),
        [] => "Rebalance".to_owned(),
        drained => format!("Drain broker {}", drained.join(", ")),
    };
    let reason = match visit.query.has("drain") {
        true => "The broker has no replica of these topics, or those that it has are already moving.",
        false if visit.query.has("replicas") => "All partitions have this number of replicas.",
        false => {
            "No move would bring the brokers closer to an even share of the bytes. Partitions that are moving or lack a replica stay."
        }
    };
    let body = html! {
        @if let Some(warning) = &plan.proposal.warning { (html::banner(Tone::Warn, html! { "Warning: " (html::advice(warning)) "." })) }
        @if moves.is_empty() {
            (html::empty("Nothing to move", html! { p { (reason) } }))
        } @else {
            (totals(moves))
            (start(visit, &plan))
        }
        (html::section("Brokers, before and after", brokers(visit, &plan.proposal)))
        @if !moves.is_empty() { (html::section("Moves", moves_table(visit, moves))) }
    };
    let file = Link::to("plan-file").with("plan", plan.id);
    let actions = html! { @if !moves.is_empty() { a.button href=(file) { "Download plan.json" } } };
    let page = Page::new(title, line, plan.proposal.json(), body).actions(actions);
    Ok(page.summary(html! { "Preview: nothing has moved yet" }).into())
}

pub async fn download(visit: &Visit) -> Outcome {
    let file = Bytes::from(Plan::find(visit)?.file());
    Ok(Reply::Download {
        name: "plan.json".to_owned(),
        content: stream::iter([Ok(file)]).boxed_local(),
    })
}

fn totals(moves: &[Move]) -> Html {
    let count = |count: usize| html! { (number::grouped(count as u64)) };
    let bytes = moves.iter().map(|row| row.bytes).sum();
    let leaders = moves.iter().filter(|row| row.from.first() != row.to.first());
    html::figures(&[
        ("Partitions", count(moves.len())),
        ("To copy", html! { (number::bytes(bytes)) }),
        ("New replicas", count(moves.iter().flat_map(Move::added).count())),
        ("New preferred leaders", count(leaders.count())),
    ])
}

fn start(visit: &Visit, plan: &Plan) -> Html {
    let start = Action::new("Start", Link::to("start-plan").with("plan", plan.id));
    let hint = "Per broker and second. Without it, the copies compete with clients for disk and network. The moves go on if you close this page.";
    let throttle = form::field(
        "Throttle",
        form::text("throttle", "", "none, or such as 50MB"),
        hint,
    );
    html! { @if visit.rights.may_change { div.card.offer { (start.inline(visit, throttle)) } } }
}

fn brokers(visit: &Visit, proposal: &Proposal) -> Html {
    let (plan, ids) = (&proposal.plan, || proposal.plan.after.keys());
    let mut list = List::new("brokers", ids()).column("Broker", |id| {
        html! {
            b { (id) }
            @if let Some(rack) = proposal.rack(*id) { " " span.muted { (html::name(rack)) } }
        }
    });
    for (label, part, unit) in [
        (
            "Bytes",
            (|load| load.bytes) as fn(&Load) -> f64,
            number::bytes as fn(u64) -> String,
        ),
        ("Replicas", |load| load.replicas, number::grouped),
        ("Leaders", |load| load.leaders, number::grouped),
        ("Traffic", |load| load.bytes_per_second, html::bytes_per_second),
    ] {
        if label == "Traffic" && !visit.query.has("traffic") {
            continue;
        }
        let both = move |id: &i32| {
            [&plan.before, &plan.after].map(|loads| loads.get(id).map_or(0.0, part).round() as u64)
        };
        let spread = Spread::of(ids().flat_map(both), 0, unit);
        let cell = move |id: &i32| spread.change(both(id)[0], both(id)[1]);
        list = list.number_as(label, move |id| Some(both(id)[1]), cell);
    }
    list.render(visit, html! {})
}

fn moves_table(visit: &Visit, moves: &[Move]) -> Html {
    List::new("moves", moves)
        .partition(|row| &row.topic, |row| row.index.try_into().ok())
        .column("From", |row| replicas(&row.from, &row.to, Tone::Bad))
        .column("To", |row| replicas(&row.to, &row.from, Tone::Good))
        .number("To copy", |row| Some(row.bytes), number::bytes)
        .render(visit, html! {})
}

/// The brokers that `others` lacks get the tone.
pub fn replicas(ids: &[i32], others: &[i32], tone: Tone) -> Html {
    let tone = |id| {
        if others.contains(id) { Tone::Plain } else { tone }
    };
    html! { span.replicas { @for id in ids { (html::badge(tone(id), &id.to_string())) } } }
}
