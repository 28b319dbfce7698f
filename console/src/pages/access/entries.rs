//! Access control entries: their table, and the fields that name a principal, an operation and a resource.

use cli::Invocation;
use maud::{Markup, html};
use serde_json::Value;
use types::{AclOperation, ResourceType};

use crate::failure::Failure;
use crate::fields::Fields;
use crate::html::list::List;
use crate::html::{self, Tone, form};

/// The columns of the rows of `acl list`.
pub fn table<'a>(noun: &'static str, entries: &'a [Value]) -> List<'a, Value> {
    let text = |key: &'static str| move |row: &'a Value| html::text(&row[key]);
    let words = |key: &'static str| move |row: &'a Value| html! { (label(html::text(&row[key]))) };
    List::new(noun, entries)
        .text("Principal", text("principal"), |row| {
            html::value(&row["principal"])
        })
        .word("Permission", text("permission"), |row| {
            match row["permission"] == "ALLOW" {
                true => html::badge(Tone::Good, "allow"),
                false => html::badge(Tone::Bad, "deny"),
            }
        })
        .word("Operation", text("operation"), words("operation"))
        .word("Type", text("resource_type"), words("resource_type"))
        .text("Name", text("name"), name)
        .text("Host", text("host"), |row| match row["host"] == "*" {
            true => html! { span.muted { "any" } },
            false => html::value(&row["host"]),
        })
}

fn name(row: &Value) -> Markup {
    html! {
        (html::value(&row["name"]))
        @if row["pattern"] == "PREFIXED" {
            " " (html::badge(Tone::Plain, "prefix"))
        } @else if row["name"] == "*" {
            " " (html::badge(Tone::Plain, "all"))
        }
    }
}

/// `DESCRIBE_CONFIGS` as `describe configs`.
pub fn label(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', " ")
}

/// `DESCRIBE_CONFIGS` as `describe-configs`.
pub fn flag_value(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

pub fn operation_field(chosen: &str, is_offered: fn(AclOperation) -> bool) -> Markup {
    let operations = AclOperation::VALUES
        .iter()
        .filter(|operation| is_offered(**operation));
    let choices = operations.map(|operation| (flag_value(operation.name()), label(operation.name())));
    form::field("Operation", form::select("operation", chosen, choices), "")
}

pub fn type_field(chosen: &str) -> Markup {
    let choices = ResourceType::VALUES
        .iter()
        .map(|of| (flag_value(of.name()), label(of.name())));
    form::field("Type", form::select("type", chosen, choices), "")
}

/// The field `principal`. All clients have the type `User`, so it may be left out.
pub fn principal(fields: &Fields) -> Result<String, Failure> {
    let principal = fields.required("principal")?;
    Ok(match principal.contains(':') {
        true => principal.to_owned(),
        false => format!("User:{principal}"),
    })
}

/// Adds the resource of the fields `type` and `name`.
pub fn with_resource(command: Invocation, fields: &Fields) -> Result<Invocation, Failure> {
    let flag = match fields.required("type")? {
        "cluster" => return Ok(command.flag("cluster")),
        "topic" => "topic",
        "group" => "group",
        "transactional-id" => "transactional-id",
        "delegation-token" => "delegation-token",
        "user" => "user-principal",
        other => return Err(Failure::usage(format!("unknown type of resource \"{other}\""))),
    };
    Ok(command.option(flag, fields.required("name")?))
}

pub fn no_authorizer() -> Markup {
    let advice = html! {
        p { "Every client may do everything. To enable authorization, restart all brokers with these properties. \"Securing a running cluster\" in docs/operate/secure-cluster.md has an order that locks nobody out." }
        pre.properties { "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin" }
    };
    html::empty("This cluster has no authorizer", advice)
}
