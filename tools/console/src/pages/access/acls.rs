//! The list of access control entries.

use futures_util::future::join;
use maud::html;
use operations::acl;

use super::{acl_changes, entries, tabs};
use crate::html;
use crate::link::Link;
use crate::reply::Outcome;
use crate::visit::Visit;

pub async fn show(visit: &Visit) -> Outcome {
    let principal = visit.query.get("principal");
    let command = acl::List {
        principal: principal.map(str::to_owned),
        ..Default::default()
    };
    let (listed, configs) = join(visit.run(&command), visit.cluster.configs_of_any_broker()).await;
    let answer = match listed {
        Ok(answer) => answer,
        Err(failure) => {
            let is_disabled = failure.code == "SECURITY_DISABLED";
            let mut page = tabs::refused(visit, command, failure)?;
            if is_disabled {
                page.body = entries::no_authorizer();
            }
            return Ok(page.into());
        }
    };
    // Brokers also list the entries that they have adopted from Kafka, and that nothing enforces.
    let is_idle = configs.unwrap_or_default().iter().any(|config| {
        config.name == "authorizer.class.name" && config.value.as_deref().is_none_or(str::is_empty)
    });
    let advice = html! {
        p { "Super users may do everything. Everybody else needs entries: begin with those of a producer or a consumer." }
        (html::command_line("ringlog acl add --allow-principal User:alice --producer --topic orders"))
    };
    let table = entries::table("entries", &answer.value)
        .column(
            "",
            |row| html! { @if !is_idle { (acl_changes::remove_button(visit, row)) } },
        )
        .sorted_by("Principal")
        .render(visit, html::empty("No entries yet", advice));
    let body = html! {
        @if is_idle { (entries::no_authorizer()) }
        @if let Some(principal) = principal {
            p.muted { "Only the entries that name " b { (html::name(principal)) } ". " (html::link(&Link::to("acls"), "Show all")) }
        }
        (table)
    };
    let actions = html! { @if !is_idle { (acl_changes::dialogs(visit, principal.unwrap_or_default())) } };
    Ok(tabs::page(visit, command, answer.json, body)
        .actions(actions)
        .into())
}
