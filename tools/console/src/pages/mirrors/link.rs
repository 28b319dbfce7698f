//! The page of one link: its topics, their lag and their problems.

use config::MirrorPhase;
use maud::{Html, html};
use mirror::{LinkStatus, State, TopicStatus};
use operations::mirror::{Status, findings, text};
use serde_json::Value;

use super::{changes, parts};
use crate::html;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let command = Status::of(visit.query.required("name")?, &[]);
    if visit.wants_json {
        return visit.json_of(command).await;
    }
    let status = command.only_link(&visit.cluster).await?;
    let name = &status.link.name;
    let empty = html::empty(
        "No topics yet",
        html! { p { "Topics of the source appear here within seconds." } },
    );
    let topics = parts::topics(&status.topics).column("", |topic| topic_buttons(visit, name, topic));
    let body = html! {
        // The buttons depend on the state, so they are updated with it.
        div #controls data-live { @if visit.rights.may_change { div.toolbar { (buttons(visit, &status)) } } }
        div #findings data-live { (parts::findings(&findings::of_link(&status))) }
        div #facts data-live { (facts(&status)) }
        (html::section("Topics", topics.render(visit, empty)))
    };
    let page = Page::new(name, command, Value::Null, body);
    Ok(page.summary(parts::state(status.state)).live().into())
}

fn facts(status: &LinkStatus) -> Html {
    let mut facts = vec![("Source", html::name(&status.link.source))];
    facts.push(("Its cluster id", html::name(&status.link.source_cluster_id)));
    if status.state != State::Promoted {
        facts.push(("Lag", html::name(&text::lag(status.lag()))));
    }
    facts.push(("Groups", html::name(&text::groups(&status.groups))));
    facts.push(("Settings", html::listed(text::settings(&status.link))));
    html::facts(&facts)
}

fn buttons(visit: &Visit, status: &LinkStatus) -> Html {
    let name = &status.link.name;
    let has = |is_meant: fn(MirrorPhase) -> bool| status.topics.iter().any(|topic| is_meant(topic.phase));
    html! {
        @if has(|phase| phase == MirrorPhase::Copying) {
            a.button.primary href=(changes::address("mirror-promote", name, &[])) { "Promote" }
        }
        @if has(|phase| phase == MirrorPhase::Promoting) { (changes::cancellation(visit, name, &[])) }
        (changes::switch(visit, &status.link))
        @if has(MirrorPhase::copies) {
            a.button.destructive href=(changes::address("mirror-failover", name, &[])) { "Fail over" }
        }
        @if !has(MirrorPhase::is_read_only) { (changes::deletion(visit, name)) }
    }
}

fn topic_buttons(visit: &Visit, link: &str, topic: &TopicStatus) -> Html {
    let only = std::slice::from_ref(&topic.name);
    html! {
        @if visit.rights.may_change && topic.phase.copies() {
            @if topic.phase == MirrorPhase::Copying {
                a.button href=(changes::address("mirror-promote", link, only)) { "Promote" }
            } @else {
                (changes::cancellation(visit, link, only))
            }
            a.button href=(changes::address("mirror-failover", link, only)) { "Fail over" }
        }
    }
}
