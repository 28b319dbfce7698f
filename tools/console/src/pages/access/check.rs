//! May this user do that, and by which entry?

use maud::{Html, html};
use operations::acl::{Check, Checked, Entry, parse_principal};
use serde_json::Value;
use types::AclOperation;

use super::{entries, tabs};
use crate::failure::Failure;
use crate::fields::{Fields, argument};
use crate::html::{self, Tone, form};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

const EXAMPLE: &str = "ringlog acl check --principal User:alice --operation read --topic orders";

pub async fn show(visit: &Visit) -> Outcome {
    let command = command(&visit.query);
    let asked = async { visit.run(command.as_ref().map_err(Failure::clone)?).await };
    let (answer, json) = match asked.await {
        Ok(answer) => (verdict(visit, &answer.value), answer.json),
        Err(failure) if visit.wants_json => return Err(failure),
        Err(failure) if visit.query.has("principal") => (html::unavailable(&failure), Value::Null),
        Err(_) => (invitation(), Value::Null),
    };
    let command = command.map_or(EXAMPLE.to_owned(), |command| command.to_string());
    let body = html! { (question(&visit.query)) (answer) };
    Ok(tabs::page(visit, command, json, body).into())
}

fn command(query: &Fields) -> Result<Check, Failure> {
    let host = |host: &str| argument("--host <ADDRESS>", host.trim(), str::parse);
    Ok(Check {
        principal: argument(
            "--principal <PRINCIPAL>",
            &entries::principal(query)?,
            parse_principal,
        )?,
        operation: entries::operation(query)?,
        resources: vec![entries::resource(query)?],
        host: query.get("host").map(host).transpose()?,
    })
}

fn invitation() -> Html {
    let advice = html! { p { "The answer comes from the rules that the brokers apply, and names the entry that decides." } };
    html::empty("May this user do that?", advice)
}

fn question(query: &Fields) -> Html {
    let given = |name| query.get(name).unwrap_or_default();
    html! {
        form.card.toolbar.question action=(Link::to("check")) {
            (form::field("Principal", form::required("principal", given("principal"), "User:alice"), ""))
            (entries::operation_field(given("operation"), |operation| operation != AclOperation::All))
            (entries::type_field(given("type")))
            (form::field("Name", form::text("name", given("name"), "orders"), ""))
            (form::field("From the address", form::text("host", given("host"), "one that no entry names"), ""))
            button.primary { "Check" }
        }
    }
}

fn verdict(visit: &Visit, checked: &Checked) -> Html {
    let (tone, title) = match checked.is_allowed {
        true => (Tone::Good, "Allowed"),
        false => (Tone::Bad, "Denied"),
    };
    let table = |title, noun, rows: &[Entry]| {
        html! { @if !rows.is_empty() { (html::section(title, entries::table(noun, rows).render(visit, html! {}))) } }
    };
    html! {
        div #verdict { (html::banner(tone, html! { h2 { (title) } p { "Because " (checked.explanation) "." } })) }
        @if !checked.has_authorizer { (entries::no_authorizer()) }
        (table("Decided by", "entries", &checked.deciding))
        (table("These entries apply to clients at other addresses", "other entries", &checked.of_other_hosts))
    }
}
