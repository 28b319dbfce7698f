//! The form that checks a schema, and registers it.

use std::fmt::Display;

use http::StatusCode;
use maud::{Html, html};
use operations::schema::{self, Candidate, Format, Reference, Registered, parse_reference, schema_lines};
use operations::{Answer, Input};
use serde_json::Value;

use crate::failure::Failure;
use crate::fields::{Fields, argument, parsed};
use crate::html::{self, Tone, form};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

const PASSED: &str = "The schema is compatible. Nothing was registered.";

/// Leads to the form, for a new subject or for the next version of one.
pub fn button(visit: &Visit, subject: Option<&str>) -> Html {
    let label = if subject.is_some() {
        "New version"
    } else {
        "Register schema"
    };
    html! { @if visit.rights.may_change { a.button.primary href=(link("new-schema", subject)) { (label) } } }
}

fn link(path: &'static str, subject: Option<&str>) -> Link {
    subject
        .into_iter()
        .fold(Link::to(path), |link, subject| link.with("name", subject))
}

/// The next version begins as a copy of the latest one.
pub async fn show(visit: &Visit) -> Outcome {
    if !visit.rights.may_change {
        return Err(Failure::forbidden("this console is read-only for you"));
    }
    let (mut typed, mut json) = (Fields::default(), Value::Null);
    let subject = visit.query.get("name");
    if let Some(subject) = subject {
        let answer = visit.run(&schema::Show::latest(subject)).await?;
        let entry = answer.value.entry;
        let reference = |to: &Reference| format!("{}={}:{}\n", to.name, to.subject, to.version);
        json = answer.json;
        typed = typed
            .with("format", &entry.format.name().to_ascii_lowercase())
            .with("schema", &schema_lines(entry.format, &entry.text).join("\n"))
            .with(
                "references",
                &String::from_iter(entry.references.iter().map(reference)),
            );
    }
    // The form must also open for a stored reference that the command cannot name.
    let subject = subject.unwrap_or("SUBJECT");
    let candidate = candidate(subject, &typed).or_else(|_| candidate(subject, &Fields::default()))?;
    let command = schema::Register { candidate };
    Ok(page(visit, &typed, command, json, html! {}))
}

fn page(visit: &Visit, typed: &Fields, command: impl Display, json: Value, verdict: Html) -> Reply {
    let subject = visit.query.get("name");
    let value = |name| typed.get(name).unwrap_or_default();
    let formats = [
        ("", "by the content"),
        ("avro", "Avro"),
        ("json", "JSON Schema"),
        ("protobuf", "Protobuf"),
    ];
    let schema = html! { textarea name="schema" rows="20" spellcheck="false" required { (value("schema")) } };
    let references = html! {
        textarea name="references" rows="2" placeholder="NAME=SUBJECT:VERSION" spellcheck="false" { (value("references")) }
    };
    let body = html! {
        (verdict)
        form.card.fields.schema-form method="post" action=(link("register-schema", subject)) {
            div.pair {
                @if subject.is_none() { (form::field("Subject", form::required("subject", value("subject"), "orders-value"), "")) }
                (form::field("Format", form::select("format", value("format"), formats), ""))
            }
            (form::field("Schema", schema, ""))
            (form::field("References", references, "One on each line. NAME is Avro's full name, the path of an import, or the text of a $ref."))
            (form::checkbox("normalize", typed.has("normalize"), "Normalize: another order of properties or imports is no new version"))
            div.banner.bad role="alert" hidden {}
            div.banner.good role="status" hidden { (PASSED) }
            div.buttons {
                button formaction=(link("check-schema", subject)) data-check { "Check" }
                button.primary { "Register" }
            }
        }
    };
    let summary = html! { @if subject.is_some() { "new version" } };
    Page::new(subject.unwrap_or("Register a schema"), command, json, body)
        .summary(summary)
        .into()
}

fn subject(visit: &Visit) -> Result<&str, Failure> {
    match visit.query.get("name") {
        Some(subject) => Ok(subject),
        None => visit.form.required("subject").map(str::trim),
    }
}

/// The schema is the command's standard input.
fn candidate(subject: &str, typed: &Fields) -> Result<Candidate, Failure> {
    let known =
        |name: &str| Format::from_name(&name.to_ascii_uppercase()).ok_or("expected avro, json or protobuf");
    let format = typed
        .get("format")
        .map(|name| argument("--format <FORMAT>", name, known));
    let reference = |line| parsed("--reference <NAME=SUBJECT[:VERSION]>", line, parse_reference);
    let lines = typed.get("references").unwrap_or_default().lines().map(str::trim);
    Ok(Candidate {
        subject: subject.to_owned(),
        file: "/dev/stdin".into(),
        format: format.transpose()?,
        references: lines
            .filter(|line| !line.is_empty())
            .map(reference)
            .collect::<Result<_, _>>()?,
        normalize: typed.has("normalize"),
        // Browsers send each line end of a text area as CRLF, whatever was typed.
        text: Input(typed.get("schema").unwrap_or_default().replace("\r\n", "\n")),
    })
}

/// The script shows a refusal inside the form. Without the script, the form comes again below the verdict.
pub async fn check(visit: &Visit) -> Outcome {
    let command = schema::Check {
        candidate: candidate(subject(visit)?, &visit.form)?,
        against: None,
    };
    let Answer {
        value: checked, json, ..
    } = visit.run(&command).await?;
    let mut verdict = html::banner(Tone::Good, html! { (PASSED) });
    if !checked.is_compatible {
        let heading = format!("The schema is not compatible at level {}:", checked.level);
        let message = [vec![heading], checked.messages].concat().join("\n");
        if visit.wants_json {
            return Err(Failure::new(StatusCode::CONFLICT, "INCOMPATIBLE_SCHEMA", message));
        }
        verdict = html::banner(Tone::Bad, html::paragraphs(&message));
    }
    Ok(page(visit, &visit.form, command, json, verdict))
}

pub async fn register(visit: &Visit) -> Outcome {
    let subject = subject(visit)?;
    let command = schema::Register {
        candidate: candidate(subject, &visit.form)?,
    };
    let Answer { value, json, .. } = visit.run(&command).await?;
    let Registered { version, id, is_new } = value;
    let notice = match is_new {
        true => format!("Registered version {version} of {subject} with id {id}."),
        false => format!("{subject} has this schema already, as version {version}."),
    };
    Ok(Reply::done(
        Link::subject(subject).with("version", version),
        notice,
        &command,
        json,
    ))
}
