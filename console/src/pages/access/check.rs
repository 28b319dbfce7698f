//! May this user do that, and by which entry?

use cli::Invocation;
use maud::{Markup, html};
use serde_json::Value;
use types::AclOperation;

use super::{entries, tabs};
use crate::failure::Failure;
use crate::fields::Fields;
use crate::html::{self, Tone, form, items};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let asked = async {
        let command = command(&visit.query)?;
        Ok::<_, Failure>((visit.run(&command).await?, command))
    };
    let (json, command, answer) = match asked.await {
        Ok((json, command)) => {
            let answer = verdict(visit, &json);
            (json, command, answer)
        }
        Err(failure) if visit.wants_json => return Err(failure),
        Err(failure) => {
            let answer = if visit.query.has("principal") {
                html::unavailable(&failure)
            } else {
                invitation()
            };
            (
                Value::Null,
                command(&visit.query).unwrap_or_else(|_| example()),
                answer,
            )
        }
    };
    let body = html! { (question(&visit.query)) (answer) };
    Ok(tabs::page(visit, command, json, body).into())
}

fn command(query: &Fields) -> Result<Invocation, Failure> {
    let command = Invocation::new("acl check")
        .option("principal", entries::principal(query)?)
        .option("operation", query.required("operation")?);
    Ok(entries::with_resource(command, query)?.options("host", query.get("host").map(str::trim)))
}

fn example() -> Invocation {
    Invocation::new("acl check")
        .option("principal", "User:alice")
        .option("operation", "read")
        .option("topic", "orders")
}

fn invitation() -> Markup {
    let advice = html! { p { "The answer comes from the rules that the brokers apply, and names the entry that decides." } };
    html::empty("May this user do that?", advice)
}

fn question(query: &Fields) -> Markup {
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

fn verdict(visit: &Visit, json: &Value) -> Markup {
    let (tone, title) = match json["allowed"] == true {
        true => (Tone::Good, "Allowed"),
        false => (Tone::Bad, "Denied"),
    };
    let table = |title, noun, key: &str| {
        let rows = items(&json[key]);
        html! { @if !rows.is_empty() { (html::section(title, entries::table(noun, rows).render(visit, html! {}))) } }
    };
    html! {
        div #verdict { (html::banner(tone, html! { h2 { (title) } p { "Because " (html::value(&json["explanation"])) "." } })) }
        @if json["reason"] == "no_authorizer" { (entries::no_authorizer()) }
        (table("Decided by", "entries", "entries"))
        (table("These entries apply to clients at other addresses", "other entries", "entries_of_other_hosts"))
    }
}
