//! The table of brokers, with their disks and cores.

use client::Directory;
use maud::{Html, html};
use operations::number;

use super::broker;
use super::survey::Surveyed;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

/// The width of a row of cores, in pixels. Bars get thinner when they would exceed it.
const CORES_WIDTH_MAX: f64 = 128.0;
const CORE_PITCH: f64 = 8.0;
const CORES_HEIGHT: f64 = 16.0;

pub fn table(visit: &Visit, brokers: &[Surveyed<'_>]) -> Html {
    let mut list = List::new("brokers", brokers)
        .column("Broker", |one| {
            html! {
                (html::link(&broker::link(one.broker.id), &format!("Broker {}", one.broker.id)))
                @if one.broker.is_controller { " " (html::badge(Tone::Plain, "controller")) }
            }
        })
        .column("State", Surveyed::state)
        .text(
            "Address",
            |one| &one.broker.address,
            |one| html! { code { (html::name(&one.broker.address)) } },
        );
    if brokers.iter().any(|one| one.broker.rack.is_some()) {
        list = list.text(
            "Rack",
            |one| one.broker.rack.as_deref().unwrap_or_default(),
            |one| one.broker.rack.as_deref().map_or_else(html::none, html::name),
        );
    }
    list = list
        .number(
            "Leaders",
            |one| Some(one.broker.leader_count as u64),
            number::grouped,
        )
        .number(
            "Replicas",
            |one| Some(one.broker.replica_count as u64),
            number::grouped,
        );
    if brokers.iter().any(|one| one.activity.is_some()) {
        list = list
            .number(
                "In",
                |one| Some(one.activity?.recent().bytes_in),
                html::bytes_per_second,
            )
            .number(
                "Out",
                |one| Some(one.activity?.recent().bytes_out),
                html::bytes_per_second,
            )
            .column("Cores", |one| {
                one.activity
                    .map_or_else(html::none, |activity| cores(&activity.report.core_loads))
            });
    }
    if brokers.iter().any(|one| !one.directories.is_empty()) {
        list = list.column("Disks", |one| {
            html! {
                @for dir in &one.directories { div title=(html::name(&dir.path)) { (disk(dir)) } }
                @if one.directories.is_empty() { (html::none()) }
            }
        });
    }
    list.render(visit, html! {})
}

/// How full the file system of a directory is.
pub fn disk(dir: &Directory) -> Html {
    match dir.space {
        _ if !dir.is_online => html::badge(Tone::Bad, "offline"),
        None => html::none(),
        Some((free, total)) => {
            let tone = match (dir.is_full(), dir.is_low()) {
                (true, _) => Tone::Bad,
                (false, true) => Tone::Warn,
                (false, false) => Tone::Plain,
            };
            html! { span.gauge { (html::bar(tone, total.saturating_sub(free), total)) (number::bytes(free)) " free" } }
        }
    }
}

/// Requests queue up at a core long before it is fully used.
pub fn load_tone(thousandths: u16) -> Tone {
    match thousandths {
        ..750 => Tone::Plain,
        750..900 => Tone::Warn,
        900.. => Tone::Bad,
    }
}

pub fn percent(thousandths: u16) -> String {
    format!("{:.0} %", f64::from(thousandths) / 10.0)
}

/// A bar for each core, and the load of the busiest one.
fn cores(loads: &[u16]) -> Html {
    let pitch = CORE_PITCH.min(CORES_WIDTH_MAX / loads.len().max(1) as f64);
    let (width, bar_width) = (pitch * loads.len() as f64, format!("{:.2}", pitch * 0.75));
    let busiest = percent(loads.iter().copied().max().unwrap_or(0));
    let label = format!(
        "the busiest of {} is at {busiest}",
        html::counted(loads.len(), "core")
    );
    html! {
        span.gauge title=(label) {
            svg.cores width=(format!("{width:.0}")) height=(CORES_HEIGHT) aria-hidden="true" {
                @for (at, load) in loads.iter().enumerate() {
                    @let x = format!("{:.2}", pitch * at as f64);
                    @let height = (CORES_HEIGHT * f64::from(*load) / 1000.0).ceil();
                    rect.track x=(x) width=(bar_width) height=(CORES_HEIGHT) {}
                    rect class=(load_tone(*load).class()) x=(x) y=(CORES_HEIGHT - height) width=(bar_width) height=(height) {}
                }
            }
            (busiest)
        }
    }
}
