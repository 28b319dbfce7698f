//! The page of one schema: as a version of its subject, or by its id.

use maud::{Html, html};
use operations::Answer;
use operations::schema::{Show, Shown, parse_key, schema_lines};

use super::{changes, register};
use crate::fields::{argument, parsed};
use crate::html::{self, Tone};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// Links on each side of the version that is shown.
const NEIGHBOURS_MAX: usize = 15;

pub async fn of_subject(visit: &Visit) -> Outcome {
    let subject = visit.query.required("name")?;
    let number = visit
        .query
        .get("version")
        .map(|version| argument("[VERSION]", version, str::parse));
    let command = Show {
        number: number.transpose()?,
        ..Show::latest(subject)
    };
    let Answer {
        value: shown, json, ..
    } = visit.run(&command).await?;
    let (version, all) = (shown.entry.version, &shown.versions);
    let at = all.iter().position(|other| *other == version).unwrap_or(0);
    let versions = html! {
        nav.versions aria-label="Versions" {
            @for (index, other) in all.iter().enumerate() {
                @if index.abs_diff(at) <= NEIGHBOURS_MAX || index == 0 || index + 1 == all.len() {
                    a href=(Link::subject(subject).with("version", other)) aria-current=[(index == at).then_some("page")] { (other) }
                } @else if index.abs_diff(at) == NEIGHBOURS_MAX + 1 {
                    span.muted { "…" }
                }
            }
        }
    };
    let level = shown.level.as_deref().unwrap_or_default();
    let body = content(
        &shown,
        vec![("Versions", versions), ("Compatibility", html::name(level))],
    );
    let summary =
        html! { "version " (version) @if at + 1 == all.len() { " " (html::badge(Tone::Good, "latest")) } };
    let diff = |from: &i32, to: &i32| {
        Link::to("schema-diff")
            .with("name", subject)
            .with("from", from)
            .with("to", to)
    };
    let before = at.saturating_sub(1);
    let actions = html! {
        @if let Some([from, to]) = all.get(before..before + 2) { a.button href=(diff(from, to)) { "Differences" } }
        (changes::compatibility_dialog(visit, Some(subject), level))
        (changes::delete_dialog(visit, subject, version))
        (register::button(visit, Some(subject)))
    };
    Ok(Page::new(subject, command, json, body)
        .summary(summary)
        .actions(actions)
        .into())
}

pub async fn of_id(visit: &Visit) -> Outcome {
    let id = visit.query.required("id")?;
    let command = Show {
        id: Some(parsed("--id <ID>", id, parse_key)?),
        subject: visit.query.get("subject").map(str::to_owned),
        ..Show::default()
    };
    let Answer {
        value: shown, json, ..
    } = visit.run(&command).await?;
    let subjects = html! {
        @for (subject, version) in &shown.subjects { div { (version_link(subject, *version)) } }
        @if shown.subjects.is_empty() { (html::none()) }
    };
    let body = content(&shown, vec![("Subjects", subjects)]);
    Ok(Page::new(format!("Schema {id}"), command, json, body).into())
}

fn content(shown: &Shown, mut facts: Vec<(&str, Html)>) -> Html {
    let entry = &shown.entry;
    facts.push(("Format", html::name(entry.format.name())));
    facts.push(("Id", html::optional(shown.id)));
    facts.push(("Guid", html::optional(entry.guid.as_ref())));
    let references = &entry.references;
    if !references.is_empty() {
        let list = html! {
            @for to in references { div { code { (html::name(&to.name)) } ": " (version_link(&to.subject_below(&entry.subject), to.version)) } }
        };
        facts.push(("References", list));
    }
    let lines = schema_lines(entry.format, &entry.text);
    html! {
        (html::facts(&facts))
        pre.card.schema tabindex="0" { code { (html::paragraphs(&lines.join("\n"))) } }
    }
}

fn version_link(subject: &str, version: i32) -> Html {
    html::link(
        &Link::subject(subject).with("version", version),
        &format!("{subject}, version {version}"),
    )
}
