//! The form that checks a schema, and registers it.

use cli::Invocation;
use cli::schema::schema_lines;
use http::StatusCode;
use maud::{Markup, html};
use serde_json::Value;

use crate::failure::Failure;
use crate::fields::Fields;
use crate::html::{self, Tone, form, items, text};
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

const PASSED: &str = "The schema is compatible. Nothing was registered.";

/// Leads to the form, for a new subject or for the next version of one.
pub fn button(visit: &Visit, subject: Option<&str>) -> Markup {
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
        json = visit
            .run(&Invocation::new("schema show").operand(subject))
            .await?;
        let reference = |to: &Value| {
            format!(
                "{}={}:{}\n",
                text(&to["name"]),
                text(&to["subject"]),
                to["version"]
            )
        };
        typed = typed
            .with("format", &text(&json["format"]).to_ascii_lowercase())
            .with(
                "schema",
                &schema_lines(text(&json["format"]), text(&json["schema"])).join("\n"),
            )
            .with(
                "references",
                &String::from_iter(items(&json["references"]).iter().map(reference)),
            );
    }
    let command = command("schema register", subject.unwrap_or("SUBJECT"), &typed);
    Ok(page(visit, &typed, command, json, html! {}))
}

fn page(visit: &Visit, typed: &Fields, command: Invocation, json: Value, verdict: Markup) -> Reply {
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
fn command(words: &'static str, subject: &str, typed: &Fields) -> Invocation {
    let references = typed.get("references").unwrap_or_default().lines().map(str::trim);
    Invocation::new(words)
        .operands([subject, "/dev/stdin"])
        .options("format", typed.get("format"))
        .options("reference", references.filter(|line| !line.is_empty()))
        .flag_if(typed.has("normalize"), "normalize")
        // Browsers send each line end of a text area as CRLF, whatever was typed.
        .input(typed.get("schema").unwrap_or_default().replace("\r\n", "\n"))
}

/// The script shows a refusal inside the form. Without the script, the form comes again below the verdict.
pub async fn check(visit: &Visit) -> Outcome {
    let command = command("schema check", subject(visit)?, &visit.form);
    let json = visit.run(&command).await?;
    let mut verdict = html::banner(Tone::Good, html! { (PASSED) });
    if json["compatible"] != true {
        let heading = format!(
            "The schema is not compatible at level {}:",
            text(&json["compatibility"])
        );
        let reasons = items(&json["messages"]).iter().map(text);
        let message = Vec::from_iter([heading.as_str()].into_iter().chain(reasons)).join("\n");
        if visit.wants_json {
            return Err(Failure::new(StatusCode::CONFLICT, "INCOMPATIBLE_SCHEMA", message));
        }
        verdict = html::banner(Tone::Bad, html::paragraphs(&message));
    }
    Ok(page(visit, &visit.form, command, json, verdict))
}

pub async fn register(visit: &Visit) -> Outcome {
    let subject = subject(visit)?;
    let command = command("schema register", subject, &visit.form);
    let json = visit.run(&command).await?;
    let (version, id) = (&json["version"], &json["id"]);
    let notice = match json["created"] == true {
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
