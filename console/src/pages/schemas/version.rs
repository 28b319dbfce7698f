//! The page of one schema: as a version of its subject, or by its id.

use cli::Invocation;
use cli::schema::schema_lines;
use maud::{Markup, html};
use serde_json::Value;

use super::{changes, register};
use crate::html::{self, Tone, items, text};
use crate::link::Link;
use crate::reply::{Outcome, Page};
use crate::visit::Visit;

/// Links on each side of the version that is shown.
const NEIGHBOURS_MAX: usize = 15;

pub async fn of_subject(visit: &Visit) -> Outcome {
    let subject = visit.query.required("name")?;
    let command = Invocation::new("schema show")
        .operand(subject)
        .operands(visit.query.get("version"));
    let json = visit.run(&command).await?;
    let (version, all) = (&json["version"], items(&json["versions"]));
    let at = all.iter().position(|other| other == version).unwrap_or(0);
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
    let level = text(&json["compatibility"]);
    let body = content(
        &json,
        vec![("Versions", versions), ("Compatibility", html::name(level))],
    );
    let summary =
        html! { "version " (version) @if at + 1 == all.len() { " " (html::badge(Tone::Good, "latest")) } };
    let diff = |from: &Value, to: &Value| {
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
    let command = Invocation::new("schema show").option("id", id);
    let json = visit.run(&command).await?;
    let subjects = html! {
        @for place in items(&json["subjects"]) { div { (version_link(place)) } }
        @if items(&json["subjects"]).is_empty() { (html::none()) }
    };
    let body = content(&json, vec![("Subjects", subjects)]);
    Ok(Page::new(format!("Schema {id}"), command, json, body).into())
}

fn content(json: &Value, mut facts: Vec<(&str, Markup)>) -> Markup {
    facts.push(("Format", html::value(&json["format"])));
    facts.push(("Id", html::value(&json["id"])));
    facts.push(("Guid", html::value(&json["guid"])));
    let references = items(&json["references"]);
    if !references.is_empty() {
        let list = html! {
            @for reference in references { div { code { (html::value(&reference["name"])) } ": " (version_link(reference)) } }
        };
        facts.push(("References", list));
    }
    let lines = schema_lines(text(&json["format"]), text(&json["schema"]));
    html! {
        (html::facts(&facts))
        pre.card.schema tabindex="0" { code { (html::paragraphs(&lines.join("\n"))) } }
    }
}

fn version_link(place: &Value) -> Markup {
    let (subject, version) = (text(&place["subject"]), &place["version"]);
    html::link(
        &Link::subject(subject).with("version", version),
        &format!("{subject}, version {version}"),
    )
}
