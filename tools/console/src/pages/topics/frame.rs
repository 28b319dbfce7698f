//! The parts that the pages of one topic share: the tabs, the state and the buttons.

use std::fmt::Display;

use client::{AddedReplicas, Topic};
use maud::{Html, html};
use serde_json::Value;

use super::changes;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::pages::mirrors::marks;
use crate::reply::Page;
use crate::visit::Visit;

pub fn tabs(visit: &Visit, topic: &str) -> Vec<(&'static str, Link)> {
    let mut tabs = vec![("Partitions", Link::topic(topic))];
    if visit.rights.may_read_records {
        tabs.push(("Records", Link::records(topic)));
    }
    tabs.push(("Configs", Link::to("topic-configs").with("name", topic)));
    tabs.push(("Groups", Link::to("topic-groups").with("name", topic)));
    tabs
}

pub(super) async fn page(visit: &Visit, topic: &Topic, command: impl Display, body: Html) -> Page {
    let link = marks::link_of(visit, &topic.name).await;
    let mut current = topic.clone();
    let added = visit
        .cluster
        .added_replicas(std::slice::from_mut(&mut current))
        .await;
    let summary = html! {
        @if topic.is_internal { (html::badge(Tone::Plain, "internal")) " " }
        @if let Some(link) = &link { (marks::badge(link)) " " }
        (trouble(&current, &added))
    };
    let actions = changes::of_topic(visit, topic, link.as_deref()).await;
    Page::new(&topic.name, command, Value::Null, body)
        .summary(summary)
        .actions(actions)
        .tabs(tabs(visit, &topic.name))
        .live()
}

/// The partitions without a working leader, and the others that lack a replica in sync. A move is no trouble.
pub(super) fn trouble_counts(topic: &Topic, added: &AddedReplicas) -> (usize, usize) {
    let led = || {
        topic
            .partitions
            .iter()
            .filter(|partition| partition.is_available())
    };
    let under_replicated = led().filter(|partition| added.lacks_replica(topic, partition));
    (topic.partitions.len() - led().count(), under_replicated.count())
}

/// Nothing for a healthy topic.
pub(super) fn trouble(topic: &Topic, added: &AddedReplicas) -> Html {
    let (offline, under_replicated) = trouble_counts(topic, added);
    html! {
        @if offline > 0 { (html::badge(Tone::Bad, &format!("{offline} offline"))) " " }
        @if under_replicated > 0 { (html::badge(Tone::Warn, &format!("{under_replicated} under-replicated"))) }
    }
}
