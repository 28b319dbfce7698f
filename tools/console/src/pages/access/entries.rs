//! Access control entries: their table, and the fields that name a principal, an operation and a resource.

use maud::{Html, html};
use operations::acl::{Entry, Resource, flag_value, parse_operation};
use types::{AclOperation, CLUSTER_NAME, PermissionType, ResourceType};

use crate::failure::Failure;
use crate::fields::{Fields, argument};
use crate::html::list::List;
use crate::html::{self, Tone, form};

/// The columns of the rows of `acl list`.
pub fn table<'a>(noun: &'static str, entries: &'a [Entry]) -> List<'a, Entry> {
    List::new(noun, entries)
        .text(
            "Principal",
            |row| &row.principal,
            |row| html::name(&row.principal),
        )
        .word(
            "Permission",
            |row| row.permission,
            |row| match row.permission == PermissionType::Allow.name() {
                true => html::badge(Tone::Good, "allow"),
                false => html::badge(Tone::Bad, "deny"),
            },
        )
        .word(
            "Operation",
            |row| row.operation,
            |row| html! { (label(row.operation)) },
        )
        .word(
            "Type",
            |row| row.resource_type,
            |row| html! { (label(row.resource_type)) },
        )
        .text("Name", |row| &row.name, name)
        .text(
            "Host",
            |row| &row.host,
            |row| match row.host == "*" {
                true => html! { span.muted { "any" } },
                false => html::name(&row.host),
            },
        )
}

fn name(row: &Entry) -> Html {
    html! {
        (html::name(&row.name))
        @if row.is_prefixed() {
            " " (html::badge(Tone::Plain, "prefix"))
        } @else if row.name == "*" {
            " " (html::badge(Tone::Plain, "all"))
        }
    }
}

/// `DESCRIBE_CONFIGS` as `describe configs`.
pub fn label(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', " ")
}

pub fn operation_field(chosen: &str, is_offered: fn(AclOperation) -> bool) -> Html {
    let operations = AclOperation::VALUES
        .iter()
        .filter(|operation| is_offered(**operation));
    let choices = operations.map(|operation| (flag_value(operation.name()), label(operation.name())));
    form::field("Operation", form::select("operation", chosen, choices), "")
}

pub fn type_field(chosen: &str) -> Html {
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

/// The resource of the fields `type` and `name`.
pub fn resource(fields: &Fields) -> Result<Resource, Failure> {
    let word = fields.required("type")?;
    match ResourceType::VALUES
        .iter()
        .find(|of| flag_value(of.name()) == word)
    {
        Some(ResourceType::Cluster) => Ok((ResourceType::Cluster, CLUSTER_NAME.to_owned())),
        Some(of) => Ok((*of, fields.required("name")?.to_owned())),
        None => Err(Failure::usage(format!("unknown type of resource \"{word}\""))),
    }
}

pub fn operation(fields: &Fields) -> Result<AclOperation, Failure> {
    argument(
        "--operation <OPERATION>",
        fields.required("operation")?,
        parse_operation,
    )
}

pub fn no_authorizer() -> Html {
    let advice = html! {
        p { "Every client may do everything. To enable authorization, restart all brokers with these properties. \"Securing a running cluster\" in docs/operate/secure-cluster.md has an order that locks nobody out." }
        pre.properties { "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:admin" }
    };
    html::empty("This cluster has no authorizer", advice)
}
