//! The page of one broker: its traffic, cores and directories.

use std::fmt::Display;

use client::Directory;
use maud::{Html, html};
use operations::cluster::Activity;
use operations::number;

use super::survey::{Survey, Surveyed};
use super::{brokers, traffic};
use crate::failure::Failure;
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub fn link(id: impl Display) -> Link {
    Link::to("broker").with("id", id)
}

fn disks_link(id: i32) -> Link {
    Link::to("broker-disks").with("id", id)
}

pub fn id(visit: &Visit) -> Result<i32, Failure> {
    let id = visit.query.number("id")?;
    id.ok_or_else(|| Failure::usage("the field \"id\" is missing"))
}

pub fn tabs(id: i32) -> Vec<(&'static str, Link)> {
    vec![
        ("Activity", link(id)),
        ("Disks", disks_link(id)),
        ("Configs", Link::to("broker-configs").with("id", id)),
        ("Before a stop", Link::to("broker-stop").with("id", id)),
    ]
}

pub async fn show(visit: &Visit) -> Outcome {
    let id = id(visit)?;
    let command = Activity {
        broker: Some(id),
        history: true,
    };
    let title = format!("Broker {id}");
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let survey = Survey::take(&visit.cluster, visit.cluster.broker_activity(id)).await?;
    let one = survey.brokers().into_iter().find(|one| one.broker.id == id);
    let one = one.ok_or_else(|| Failure::not_found(format!("the cluster has no broker {id}")))?;
    let mut figures = vec![
        (
            "Leaders",
            html! { (number::grouped(one.broker.leader_count as u64)) },
        ),
        (
            "Replicas",
            html! { (number::grouped(one.broker.replica_count as u64)) },
        ),
    ];
    figures.extend(survey.activity.iter().flat_map(traffic::figures));
    let body = html! {
        div #traffic data-live {
            (html::figures(&figures))
            @match (&survey.activity, one.silence) {
                (Ok(activity), _) => (traffic::charts(activity)),
                _ if one.broker.is_fenced => (html::banner(Tone::Bad, html! { "This broker is down or fenced. Start it, or read its log." })),
                (_, Some(silence)) => (html::banner(Tone::Bad, html! { "This broker does not answer: " (html::name(silence)) })),
                (Err(failure), None) => (html::unavailable(failure)),
            }
        }
        (html::section("Log directories", directories(visit, &one)))
        div #process data-live {
            div.columns {
                (html::section("Process", process(&one)))
                @if let Some(activity) = one.activity { (html::section("Load of each core", cores(&activity.report.core_loads))) }
            }
        }
    };
    let summary =
        html! { (one.state()) @if one.broker.is_controller { " " (html::badge(Tone::Plain, "controller")) } };
    let page = Page::new(title, command, serde_json::Value::Null, body);
    Ok(page.summary(summary).tabs(tabs(id)).live().into())
}

fn directories(visit: &Visit, one: &Surveyed<'_>) -> Html {
    let unknown = match one.is_up() {
        true => "Directories need DESCRIBE on the cluster.",
        false => "Only the broker itself knows its directories.",
    };
    List::<Directory>::new("directories", one.directories.iter().copied())
        .text(
            "Directory",
            |dir| &dir.path,
            |dir| html! { code { (html::name(&dir.path)) } },
        )
        .column("File system", brokers::disk)
        .number("Total", |dir| dir.space.map(|(_, total)| total), number::bytes)
        // The total minus the free space is not the used space: it includes the blocks that are reserved for root.
        .column("Used", |dir| {
            html::link(&disks_link(dir.broker), "by use and topic")
        })
        .render(visit, html! { p.unavailable { (unknown) } })
}

fn process(one: &Surveyed<'_>) -> Html {
    let mut facts = vec![
        ("Address", html! { code { (html::name(&one.broker.address)) } }),
        (
            "Rack",
            one.broker.rack.as_deref().map_or_else(html::none, html::name),
        ),
    ];
    if let Some(report) = one.activity.map(|activity| &activity.report) {
        facts.extend([
            ("Version", html::name(&report.version)),
            ("I/O", html::name(&report.io_backend)),
            ("Running for", html! { (html::duration(report.uptime_ms)) }),
            (
                "Metadata offset",
                html! { (number::grouped(report.store.offset.max(0) as u64)) },
            ),
        ]);
    }
    html::facts(&facts)
}

fn cores(loads: &[u16]) -> Html {
    html! {
        div.card.loads {
            @for (shard, load) in loads.iter().enumerate() {
                span.gauge {
                    span.muted { "Shard " (shard) }
                    (html::bar(brokers::load_tone(*load), u64::from(*load), 1000))
                    span.number { (brokers::percent(*load)) }
                }
            }
        }
    }
}
