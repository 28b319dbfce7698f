//! Adds access control entries, and removes one.

use maud::{Html, html};
use operations::acl::{self, Entry, Rights, flag_value};
use types::{PatternType, ResourceType};

use super::entries::{self, label};
use super::tabs;
use crate::failure::Failure;
use crate::fields::Fields;
use crate::html;
use crate::html::form::{self, Action};
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

/// One dialog for each role of `acl add`, and one for a single entry.
pub fn dialogs(visit: &Visit, principal: &str) -> Html {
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
    let form = &visit.form;
    let mut rights = rights(form, entries::principal(form)?, form.get("host").map(str::trim))?;
    match visit.query.get("role") {
        None => rights = with_operation(rights, form)?,
        Some("producer" | "consumer") if !rights.deny_principal.is_empty() => {
            return Err(Failure::usage("a producer or a consumer can only be allowed"));
        }
        Some("producer") => {
            rights.producer = true;
            rights
                .resources
                .push((ResourceType::Topic, form.required("topic")?.to_owned()));
            let id = form.get("transactional-id");
            rights
                .resources
                .extend(id.map(|id| (ResourceType::TransactionalId, id.to_owned())));
        }
        Some("consumer") => {
            rights.consumer = true;
            rights.resources = vec![
                (ResourceType::Topic, form.required("topic")?.to_owned()),
                (ResourceType::Group, form.required("group")?.to_owned()),
            ];
        }
        Some(other) => return Err(Failure::usage(format!("unknown role \"{other}\""))),
    }
    let command = acl::Add { rights };
    let answer = visit.run(&command).await?;
    let entries = |count| format!("{count} {}", if count == 1 { "entry" } else { "entries" });
    let existed = answer.value.existed;
    let text = match (answer.value.table.len() - existed, existed) {
        (added, 0) => format!("Added {}.", entries(added)),
        (0, _) => format!("Nothing was added: {} existed already.", entries(existed)),
        (added, _) => format!("Added {}; {existed} existed already.", entries(added)),
    };
    tabs::done("acls", text, command, answer)
}

pub fn remove_button(visit: &Visit, row: &Entry) -> Html {
    let is_prefixed = row.is_prefixed();
    // `acl remove` cannot name such an entry of another tool, and would remove the literal one.
    if is_prefixed && row.resource_type == ResourceType::Cluster.name() {
        return html! {};
    }
    let to = Link::to("remove-acl")
        .with("principal", &row.principal)
        .with("host", &row.host)
        .with("permission", flag_value(row.permission))
        .with("operation", flag_value(row.operation))
        .with("type", flag_value(row.resource_type))
        .with("name", &row.name)
        .with("prefixed", if is_prefixed { "1" } else { "" });
    let facts = html::facts(&[
        ("Principal", html::name(&row.principal)),
        (
            "Permission",
            html! { (label(row.permission)) " " (label(row.operation)) },
        ),
        (
            "Resource",
            html! { (label(row.resource_type)) @if is_prefixed { " prefix" } " " (html::name(&row.name)) },
        ),
        ("Host", html::name(&row.host)),
    ]);
    Action::new("Remove", to)
        .destructive()
        .dialog(visit, "Remove this entry?", facts)
}

pub async fn remove(visit: &Visit) -> Outcome {
    let query = &visit.query;
    let host = query.exact("host").filter(|host| *host != "*");
    let rights = with_operation(
        rights(query, query.required("principal")?.to_owned(), host)?,
        query,
    )?;
    let command = acl::Remove { rights, all: false };
    let answer = visit.run(&command).await?;
    if answer.value.is_empty() {
        return Err(Failure::not_found("this entry no longer exists: reload the page"));
    }
    tabs::done("acls", "Removed the entry.".to_owned(), command, answer)
}

fn rights(fields: &Fields, principal: String, host: Option<&str>) -> Result<Rights, Failure> {
    let mut rights = Rights {
        pattern: fields.has("prefixed").then_some(PatternType::Prefixed),
        ..Rights::default()
    };
    let client = (vec![principal], Vec::from_iter(host.map(str::to_owned)));
    match fields.get("permission") {
        None | Some("allow") => (rights.allow_principal, rights.allow_host) = client,
        Some("deny") => (rights.deny_principal, rights.deny_host) = client,
        Some(other) => return Err(Failure::usage(format!("unknown permission \"{other}\""))),
    }
    Ok(rights)
}

fn with_operation(rights: Rights, fields: &Fields) -> Result<Rights, Failure> {
    Ok(Rights {
        operation: vec![entries::operation(fields)?],
        resources: vec![entries::resource(fields)?],
        ..rights
    })
}
