//! Decommissions: the dialog, the preview, the progress and the cancellation. The controller completes one without the browser.

use balancer::{DecommissionStatus, Status};
use maud::{Html, html};
use operations::balance::{CancelDecommission, Decommission, Ordered, Place, Subject, text};
use operations::{Always, Answer, Operation, number};
use types::LeanSort;

use super::steps;
use crate::failure::Failure;
use crate::html;
use crate::html::form::{self, Action};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

/// Nothing if the brokers are unknown: the rest of the page is still of use.
pub async fn dialog(visit: &Visit) -> Html {
    if !visit.rights.may_change {
        return html! {};
    }
    let Ok(mut brokers) = visit.cluster.describe_brokers().await else {
        return html! {};
    };
    brokers.lean_sort_by_key(|broker| broker.id);
    let down = brokers.iter().find(|broker| broker.is_fenced);
    let chosen = down.or(brokers.last()).map(|broker| broker.id.to_string());
    let choices = brokers.iter().map(|broker| {
        let remark = if broker.is_fenced { " (down)" } else { "" };
        (broker.id, format!("{}{remark}", broker.id))
    });
    let choice = form::select("broker", &chosen.unwrap_or_default(), choices);
    let directory = form::text("directory", "", "the whole broker");
    let fields = html! {
        (form::field("Broker", choice, "The cluster moves all its replicas away, and gives it no new ones. Another broker takes a voter's vote."))
        (form::field("Only this log directory", directory, "A path of the broker's log.dirs."))
    };
    let action = Action::new("Decommission a broker", Link::to("decommission")).previewed();
    action.dialog(visit, "Decommission a broker", fields)
}

pub async fn preview(visit: &Visit) -> Outcome {
    let subject = subject(visit)?;
    let command = Decommission {
        subject,
        dry_run: true,
    };
    let answer = visit.run(&command).await?;
    let ordered = &answer.value;
    let (status, Some(place)) = (&ordered.status, ordered.places.first()) else {
        return Err(Failure::usage("the field \"broker\" is missing"));
    };
    let to = address("decommission", place.broker, place.directories.first());
    let may_hold_metadata_log = place
        .order(status)
        .is_none_or(|order| order.may_hold_metadata_log);
    let afterwards = match (place.directories.is_empty(), may_hold_metadata_log) {
        (true, _) => "When the broker is empty, stop it. The cluster then unregisters it.".to_owned(),
        (false, true) => format!("Afterwards, {}.", text::KEEP_FIRST_DIRECTORY),
        (false, false) => {
            "When the directory is empty, remove it from log.dirs, and restart the broker.".to_owned()
        }
    };
    let fields = html! {
        p { "The cluster continues if you close this page, and you can cancel at any time." }
        p { (afterwards) }
    };
    let rate = html! { (html::bytes_per_second(status.settings.bytes_per_second)) };
    let body = html! {
        (steps::warnings(status))
        @if !ordered.obstacles().is_empty() { div.stack.findings { (steps::obstacles(ordered.obstacles())) } }
        @if let Some(order) = place.order(status) {
            (html::figures(&[
                ("Replicas", html! { (number::grouped(order.replica_count as u64)) }),
                ("To copy", html! { (number::bytes(order.bytes)) }),
                ("Rate per broker", rate),
            ]))
        }
        @if visit.rights.may_change { div.card { (Action::new("Decommission", to).destructive().inline(visit, fields)) } }
    };
    let page = Page::new(
        format!("Decommission {place}"),
        command,
        answer.json.clone(),
        body,
    )
    .summary(html! { "Preview: nothing has changed yet" })
    .actions(html! { a.button href=(Link::to("balancer")) { "Back to the balancer" } });
    Ok(page.into())
}

pub async fn start(visit: &Visit) -> Outcome {
    let command = Decommission {
        subject: subject(visit)?,
        dry_run: false,
    };
    change(visit, command, "Started").await
}

pub async fn cancel(visit: &Visit) -> Outcome {
    let command = CancelDecommission {
        subject: subject(visit)?,
        cancel: Always,
    };
    change(visit, command, "Cancelled").await
}

async fn change(visit: &Visit, command: impl Operation<Output = Ordered>, verb: &str) -> Outcome {
    let Answer { value, json, .. } = visit.run(&command).await?;
    let places = Vec::from_iter(value.places.iter().map(Place::to_string));
    let mut sentences = vec![format!("{verb} the decommission of {}.", places.join(", "))];
    sentences.extend(value.status.warnings);
    let notice = sentences.join(" ");
    Ok(Reply::done(Link::to("balancer"), notice, command, json))
}

/// Each log directory has a cancellation of its own.
pub fn progress(visit: &Visit, status: &Status, order: &DecommissionStatus) -> Html {
    let place = Place::of(order);
    let moving = Vec::from_iter(status.running.iter().filter(|step| place.is_left_by(step)));
    let cancellation = |label: &str, directory: Option<&String>| {
        let effect = html! { p { "Its running moves are cancelled, and it takes new replicas again. Replicas that have moved stay." } };
        let title = format!(
            "Cancel the decommission of {}",
            directory.map_or_else(|| place.to_string(), String::clone)
        );
        Action::new(label, address("cancel-decommission", order.broker, directory))
            .dialog(visit, &title, effect)
    };
    html! {
        div.banner.offer.good[order.replica_count == 0].plain[order.replica_count > 0] {
            div {
                h2 { (html::name(&text::decommission(order).1)) }
                @if !moving.is_empty() {
                    p {
                        (html::counted(moving.len(), "move")) " running: "
                        (steps::copied(moving.iter().map(|step| step.copied_bytes).sum(), moving.iter().map(|step| step.bytes).sum()))
                    }
                }
            }
            @if order.directories.len() < 2 {
                (cancellation("Cancel decommission", order.directories.first()))
            } @else {
                @for (at, path) in order.directories.iter().enumerate() {
                    (cancellation(&format!("Cancel for directory {}", at + 1), Some(path)))
                }
            }
        }
    }
}

fn address(path: &'static str, broker: i32, directory: Option<&String>) -> Link {
    let to = Link::to(path).with("broker", broker);
    directory
        .into_iter()
        .fold(to, |to, directory| to.with("directory", directory))
}

/// The broker and the log directory that [`address`] or the dialog has named.
fn subject(visit: &Visit) -> Result<Subject, Failure> {
    let broker = visit.query.number("broker")?;
    let broker = broker.ok_or_else(|| Failure::usage("the field \"broker\" is missing"))?;
    Ok(Subject {
        brokers: vec![broker],
        directory: visit.query.get("directory").map(str::to_owned),
        from: None,
    })
}
