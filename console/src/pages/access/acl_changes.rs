//! Adds access control entries, and removes one.

use cli::Invocation;
use maud::{Markup, html};
use serde_json::Value;

use super::entries::{self, flag_value, label};
use super::tabs;
use crate::failure::Failure;
use crate::fields::Fields;
use crate::html::form::{self, Action};
use crate::html::{self, items};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

/// One dialog for each role of `acl add`, and one for a single entry.
pub fn dialogs(visit: &Visit, principal: &str) -> Markup {
    let who = form::field(
        "Principal",
        form::required("principal", principal, "User:alice"),
        "User:* stands for everybody.",
    );
    let topic = form::field("Topic", form::required("topic", "", "orders, or * for all"), "");
    let rest = html! {
        (form::checkbox("prefixed", false, "All resources whose names start like this"))
        (form::field("Host", form::text("host", "", "any"), "An address, or a network such as 10.0.0.0/8."))
    };
    let producer = html! {
        p.muted { "Allows to write, describe and create the topic." }
        (who)
        div.pair { (topic) (form::field("Transactional id", form::text("transactional-id", "", "none"), "")) }
        (rest)
    };
    let consumer = html! {
        p.muted { "Allows to read and describe the topic, and to read as the group." }
        (who)
        div.pair { (topic) (form::field("Group", form::required("group", "", "billing, or * for all"), "")) }
        (rest)
    };
    let permissions = [("allow", "allow"), ("deny", "deny")];
    let entry = html! {
        (who)
        div.pair {
            (form::field("Permission", form::select("permission", "allow", permissions), ""))
            (entries::operation_field("read", |_| true))
        }
        div.pair {
            (entries::type_field("topic"))
            (form::field("Name", form::text("name", "", "orders, or * for all"), ""))
        }
        (rest)
    };
    let to = |role| Link::to("add-acl").with("role", role);
    html! {
        (Action::new("Add producer", to("producer")).dialog(visit, "Allow a producer", producer))
        (Action::new("Add consumer", to("consumer")).dialog(visit, "Allow a consumer", consumer))
        (Action::new("Add entry", Link::to("add-acl")).primary().dialog(visit, "Add one entry", entry))
    }
}

pub async fn add(visit: &Visit) -> Outcome {
    let (form, command) = (&visit.form, Invocation::new("acl add"));
    let command = with_client(
        command,
        form,
        &entries::principal(form)?,
        form.get("host").map(str::trim),
    )?;
    let command = match visit.query.get("role") {
        None => with_operation(command, form)?,
        Some("producer") => command
            .flag("producer")
            .option("topic", form.required("topic")?)
            .options("transactional-id", form.get("transactional-id")),
        Some("consumer") => command
            .flag("consumer")
            .option("topic", form.required("topic")?)
            .option("group", form.required("group")?),
        Some(other) => return Err(Failure::usage(format!("unknown role \"{other}\""))),
    };
    let command = with_pattern(command, form);
    let json = visit.run(&command).await?;
    let text = match items(&json).len() {
        1 => "Added 1 entry.".to_owned(),
        count => format!("Added {count} entries."),
    };
    Ok(tabs::done("acls", text, &command, json))
}

pub fn remove_button(visit: &Visit, row: &Value) -> Markup {
    let text = |key: &str| html::text(&row[key]);
    let is_prefixed = row["pattern"] == "PREFIXED";
    // `acl remove` cannot name such an entry of another tool, and would remove the literal one.
    if is_prefixed && row["resource_type"] == "CLUSTER" {
        return html! {};
    }
    let to = Link::to("remove-acl")
        .with("principal", text("principal"))
        .with("host", text("host"))
        .with("permission", flag_value(text("permission")))
        .with("operation", flag_value(text("operation")))
        .with("type", flag_value(text("resource_type")))
        .with("name", text("name"))
        .with("prefixed", if is_prefixed { "1" } else { "" });
    let facts = html::facts(&[
        ("Principal", html::value(&row["principal"])),
        (
            "Permission",
            html! { (label(text("permission"))) " " (label(text("operation"))) },
        ),
        (
            "Resource",
            html! { (label(text("resource_type"))) @if is_prefixed { " prefix" } " " (html::value(&row["name"])) },
        ),
        ("Host", html::value(&row["host"])),
    ]);
    Action::new("Remove", to)
        .destructive()
        .dialog(visit, "Remove this entry?", facts)
}

pub async fn remove(visit: &Visit) -> Outcome {
    let query = &visit.query;
    let host = query.exact("host").filter(|host| *host != "*");
    let command = with_client(
        Invocation::new("acl remove"),
        query,
        query.required("principal")?,
        host,
    )?;
    let command = with_pattern(with_operation(command, query)?, query);
    let json = visit.run(&command).await?;
    if items(&json).is_empty() {
        return Err(Failure::not_found("this entry no longer exists: reload the page"));
    }
    Ok(tabs::done(
        "acls",
        "Removed the entry.".to_owned(),
        &command,
        json,
    ))
}

fn with_client(
    command: Invocation,
    fields: &Fields,
    principal: &str,
    host: Option<&str>,
) -> Result<Invocation, Failure> {
    let (principal_flag, host_flag) = match fields.get("permission") {
        None | Some("allow") => ("allow-principal", "allow-host"),
        Some("deny") => ("deny-principal", "deny-host"),
        Some(other) => return Err(Failure::usage(format!("unknown permission \"{other}\""))),
    };
    Ok(command.option(principal_flag, principal).options(host_flag, host))
}

fn with_operation(command: Invocation, fields: &Fields) -> Result<Invocation, Failure> {
    entries::with_resource(command.option("operation", fields.required("operation")?), fields)
}

fn with_pattern(command: Invocation, fields: &Fields) -> Invocation {
    command.options(
        "resource-pattern-type",
        fields.has("prefixed").then_some("prefixed"),
    )
}
