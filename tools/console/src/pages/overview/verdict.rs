//! The verdict of `cluster health`: each reason, whom it concerns, and what to do.

use std::collections::BTreeMap;

use client::{Reason, Status, Verdict};
use maud::{Html, html};
use operations::mirror::text;
use operations::number;

use super::broker;
use crate::html::{self, Tone};
use crate::link::Link;

/// The JSON has all subjects.
const SUBJECTS_SHOWN: usize = 8;

pub fn show(verdict: &Verdict) -> Html {
    let is_partial = |reason: &Reason| matches!(reason.code, "not_permitted" | "not_checked");
    let (title, meaning) = match verdict.status {
        Status::Healthy if verdict.reasons.iter().any(is_partial) => {
            ("Healthy as far as checked", "The notes say what is not checked.")
        }
        Status::Healthy => ("Healthy", "Every broker answers, and every replica is in sync."),
        Status::Degraded => (
            "Degraded",
            "Clients are served, but something has failed or is unknown. Do not stop another broker.",
        ),
        Status::Unavailable => ("Unavailable", "Some reads or writes fail."),
    };
    html! {
        section class={ "verdict " (tone(verdict.status).class()) } aria-label="Health" {
            header { h2 { (title) } span { (meaning) } }
            @for lag in &verdict.mirrors {
                div.reason { p { "Link " (html::link(&Link::mirror(&lag.link), &lag.link)) ": " (text::link(lag)) } }
            }
            @for reason in &verdict.reasons {
                @let tone = if reason.status == Status::Healthy { Tone::Plain } else { tone(reason.status) };
                (problem(tone, reason.problem, subjects(reason), reason.action))
            }
            @for note in &verdict.notes {
                (problem(Tone::Plain, &note.message, topics(&note.partitions), note.action))
            }
        }
    }
}

pub fn problem(tone: Tone, title: &str, subjects: Html, action: &str) -> Html {
    html! {
        div class={ "reason " (tone.class()) } {
            div { h3 { (title) } (subjects) }
            p.action { (html::advice(action)) }
        }
    }
}

fn tone(status: Status) -> Tone {
    match status {
        Status::Healthy => Tone::Good,
        Status::Degraded => Tone::Warn,
        Status::Unavailable => Tone::Bad,
    }
}

fn subjects(reason: &Reason) -> Html {
    match reason.code {
        "offline_partitions" | "leaders_offline" | "under_min_isr" | "under_replicated" => {
            topics(&reason.subjects)
        }
        "brokers_down" | "brokers_unreachable" | "voters_silent" => listed(&reason.subjects, |subject| {
            let (id, why) = subject.split_once(' ').unwrap_or((subject, ""));
            html! { (html::link(&broker::link(id), &format!("broker {id}"))) @if !why.is_empty() { " " (html::name(why)) } }
        }),
        _ => listed(&reason.subjects, |subject| html::name(subject)),
    }
}

pub fn topics(partitions: &[String]) -> Html {
    listed(&by_topic(partitions), |((_, topic), count)| {
        html! { (html::link(&Link::topic(topic), topic)) " " small { "(" (number::grouped(*count)) ")" } }
    })
}

/// Counts partitions that are written as `TOPIC-INDEX`. Internal topics come last: a reader knows the own topics best.
fn by_topic(partitions: &[String]) -> Vec<((bool, &str), u64)> {
    let mut counts = BTreeMap::new();
    for (topic, _) in partitions.iter().filter_map(|name| name.rsplit_once('-')) {
        *counts.entry((topic.starts_with("__"), topic)).or_default() += 1;
    }
    counts.into_iter().collect()
}

fn listed<T>(subjects: &[T], show: impl Fn(&T) -> Html) -> Html {
    let more = subjects.len().saturating_sub(SUBJECTS_SHOWN);
    html! {
        @if !subjects.is_empty() {
            p {
                @for (at, subject) in subjects.iter().take(SUBJECTS_SHOWN).enumerate() { @if at > 0 { ", " } (show(subject)) }
                @if more > 0 { " and " (number::grouped(more as u64)) " more" }
            }
        }
    }
}
