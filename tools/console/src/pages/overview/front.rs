//! The front page: the whole cluster at a glance.

use std::collections::BTreeSet;
use std::rc::Rc;

use client::{Activity, MetadataLog, Observation, Verdict};
use maud::{Html, html};
use operations::{Quoted, number};
use types::LeanCollect;

use super::survey::{Survey, Surveyed};
use super::{broker, brokers, traffic, verdict};
use crate::failure::Failure;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::recent::{self, Question};
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

impl Question for Survey {
    async fn ask(visit: &Visit, _: Option<Rc<Survey>>) -> Result<Survey, Failure> {
        Survey::take(&visit.cluster, visit.cluster.activity_with_history()).await
    }
}

pub async fn show(visit: &Visit) -> Outcome {
    let survey = recent::current::<Survey>(visit).await?;
    let (found, all) = (Verdict::of(&survey.seen), survey.brokers());
    let body = html! {
        div #health data-live { (verdict::show(&found)) }
        div #figures data-live { (figures(&survey, &all)) }
        div #first-steps data-live { @if survey.seen.topics.iter().all(|topic| topic.is_internal) { (first_steps(&survey, &all)) } }
        div #traffic data-live {
            @match &survey.activity {
                Ok(_) if survey.seen.topics.is_empty() && !has_traffic(&survey) => {}
                Ok(activity) => { (traffic::charts(activity)) (remarks(activity, &all)) }
                Err(failure) => (html::unavailable(failure)),
            }
        }
        (html::section("Brokers", brokers::table(visit, &all)))
        div #counted data-live {
            @if survey.seen.may_lack_topics() { p.remark { "Leaders and replicas are counted only for the topics that you may describe." } }
        }
        div #control data-live {
            div.columns {
                (html::section("Controller", controller(&survey)))
                (html::section("Cluster", cluster(&survey, &all)))
            }
        }
    };
    let page = Page::new("Overview", "ringlog cluster health", found.to_json(), body);
    Ok(page.live().into())
}

/// Whether any broker reports traffic, including traffic of topics that the user may not see.
fn has_traffic(survey: &Survey) -> bool {
    let mut intervals = survey.reports().iter().flat_map(|broker| &broker.report.history);
    intervals.any(|interval| interval.bytes_in > 0 || interval.bytes_out > 0)
}

fn figures(survey: &Survey, brokers: &[Surveyed<'_>]) -> Html {
    let count = |count: usize| number::grouped(count as u64);
    let topics = survey.seen.topics.iter().filter(|topic| !topic.is_internal);
    let partition_count = topics.clone().map(|topic| topic.partitions.len()).sum();
    let up_count = brokers.iter().filter(|one| one.is_up()).count();
    let sum = |is_partial: bool, text: String| html! { @if is_partial { small { "at least" } " " } (text) };
    let lacks_topics = survey.seen.may_lack_topics();
    let mut figures = vec![
        (
            "Brokers up",
            html! { (up_count) " " small { "of " (brokers.len()) } },
        ),
        ("Topics", sum(lacks_topics, count(topics.count()))),
        ("Partitions", sum(lacks_topics, count(partition_count))),
    ];
    let buckets = survey.seen.buckets.iter().map(|(_, bucket)| bucket);
    if !survey.seen.buckets.is_empty() {
        let remote_bytes = buckets.clone().map(|bucket| bucket.remote_bytes).sum();
        let lag_bytes = buckets.map(|bucket| bucket.lag_bytes).sum();
        let lacks_brokers = survey.seen.buckets.len() < brokers.len();
        figures.push(("In the bucket", sum(lacks_brokers, number::bytes(remote_bytes))));
        figures.push(("To upload", sum(lacks_brokers, number::bytes(lag_bytes))));
    }
    figures.extend(survey.activity.iter().flat_map(traffic::figures));
    html::figures(&figures)
}

fn first_steps(survey: &Survey, brokers: &[Surveyed<'_>]) -> Html {
    if survey.seen.may_lack_topics() {
        let advice = html! { p { "The cluster has none, or you lack DESCRIBE on them. An administrator can allow that with an ACL." } };
        return html::empty("No topics that you may see", advice);
    }
    let address = Quoted(
        brokers
            .iter()
            .find(|one| one.is_up())
            .map_or("HOST:PORT", |one| &one.broker.address),
    );
    let advice = html! {
        p { "Create one under " a href=(Link::to("topics")) { "Topics" } " or in a terminal, and write to it. Its traffic then shows here." }
        (html::command_line(&format!("ringlog topic create orders --bootstrap {address}")))
        (html::command_line(&format!("echo hello | ringlog produce orders --bootstrap {address}")))
    };
    html::empty("No topics yet", advice)
}

/// Notes below the charts: brokers without data, and throttled clients.
fn remarks(activity: &Activity, brokers: &[Surveyed<'_>]) -> Html {
    let missing = brokers.iter().filter(|one| one.activity.is_none());
    let missing: Vec<i32> = missing.map(|one| one.broker.id).collect();
    let throttled = activity.throttled().map(|(_, one)| (&one.user, &one.client_id));
    let throttled_count = throttled.lean_collect::<BTreeSet<_>>().len();
    html! {
        @if !missing.is_empty() { p.remark { "The figures and charts lack the traffic of " (links(&missing)) ", also that of the past." } }
        @if throttled_count > 0 {
            p.remark { "Quotas delay " (html::counted(throttled_count, "client")) " now: see " a href=(Link::to("quotas")) { "Quotas" } "." }
        }
    }
}

fn links(ids: &[i32]) -> Html {
    html! { @for (at, id) in ids.iter().enumerate() { @if at > 0 { ", " } (html::link(&broker::link(id), &format!("broker {id}"))) } }
}

fn controller(survey: &Survey) -> Html {
    let seen = &survey.seen;
    let stores = survey.reports().iter().map(|broker| &broker.report.store);
    let store = stores.max_by_key(|store| store.offset);
    let active = html! {
        @match seen.controller {
            Some(id) => {
                (links(&[id]))
                @if let Some(store) = store { span.muted { ", in epoch " (store.controller_epoch) } }
            }
            None => (html::badge(Tone::Bad, "none")),
        }
    };
    let mut facts = vec![("Active", active)];
    facts.extend(store.map(|store| ("Store", html::name(store_name(&store.kind)))));
    if seen.voters.len() > 1 {
        facts.push(("Voters", voters(seen)));
    }
    let log = html! {
        @match &seen.metadata_log {
            MetadataLog::Unknown => (html::none()),
            MetadataLog::Writable => "takes writes",
            MetadataLog::Refusing { reason, since } => {
                (html::badge(Tone::Bad, "takes no writes")) " for " (html::duration(since.as_millis() as u64)) ": " (html::name(reason))
            }
        }
        @if let Some(store) = store {
            span.muted {
                ", at offset " (number::grouped(store.offset.max(0) as u64))
                @if let Some(age_ms) = store.last_write_age_ms { ", written " (html::duration(age_ms)) " ago" }
            }
        }
    };
    facts.push(("Metadata log", log));
    html::facts(&facts)
}

fn store_name(scheme: &str) -> &str {
    match scheme {
        "embedded" => "the broker's own disk",
        "quorum" => "a quorum of the brokers",
        "zookeeper" => "ZooKeeper",
        other => other,
    }
}

fn voters(seen: &Observation) -> Html {
    html! {
        @for id in &seen.voters {
            @if seen.silent_voters.contains(id) { (html::badge(Tone::Bad, &format!("{id} is silent"))) }
            @else { (html::badge(Tone::Good, &id.to_string())) }
            " "
        }
    }
}

fn cluster(survey: &Survey, brokers: &[Surveyed<'_>]) -> Html {
    let reports = || survey.reports().iter().map(|broker| &broker.report);
    // Brokers differ during an upgrade.
    let distinct = |texts: BTreeSet<&str>| html::name(&Vec::from_iter(texts).join(", "));
    let addresses: Vec<&str> = brokers
        .iter()
        .take(3)
        .map(|one| one.broker.address.as_str())
        .collect();
    let mut facts = vec![
        ("Id", html! { code { (html::name(&survey.seen.cluster_id)) } }),
        (
            "Bootstrap",
            html! { code { @for (at, address) in addresses.iter().enumerate() { @if at > 0 { "," wbr; } (html::name(address)) } } },
        ),
    ];
    if !survey.reports().is_empty() {
        facts.push((
            "Version",
            distinct(reports().map(|report| report.version.as_str()).lean_collect()),
        ));
        facts.push((
            "I/O",
            distinct(reports().map(|report| report.io_backend.as_str()).lean_collect()),
        ));
    }
    html::facts(&facts)
}
