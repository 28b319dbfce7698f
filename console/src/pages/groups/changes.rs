//! Deletes a group, and removes its members.

use cli::Invocation;
use client::Member;
use maud::{Markup, html};

use super::{cells, id_of, members};
use crate::failure::Failure;
use crate::html::form::Action;
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

pub fn deletion(visit: &Visit, group: &str) -> Markup {
    let warning = html! {
        p { "All its offsets are deleted. Consumers that join later start where their auto.offset.reset says. This cannot be undone." }
    };
    let action = Action::new("Delete group", Link::to("group-delete").with("name", group));
    action
        .destructive()
        .dialog(visit, &format!("Delete {}", cells::title(group)), warning)
}

pub async fn delete(visit: &Visit) -> Outcome {
    let group = id_of(visit)?;
    let command = Invocation::new("group delete").operand(group);
    let json = visit.run(&command).await.map_err(advised)?;
    Ok(Reply::done(
        Link::to("groups"),
        format!("Deleted the group {}.", cells::title(group)),
        &command,
        json,
    ))
}

/// Adds what to do about a group that has members.
pub fn advised(mut failure: Failure) -> Failure {
    if failure.code == "NON_EMPTY_GROUP" {
        failure.message.push_str(". Stop its consumers first.");
    }
    failure
}

pub fn removal(visit: &Visit, group: &str, member: &Member) -> Markup {
    let to = Link::to("group-remove-member").with("name", group);
    let to = match &member.instance_id {
        Some(instance) => to.with("instance", instance),
        None => to.with("member", &member.id),
    };
    let warning = html! {
        p { (members::short(member)) }
        p { "The group rebalances at once, without waiting for this member's session to expire. A client that still runs joins again." }
    };
    Action::new("Remove", to)
        .destructive()
        .dialog(visit, "Remove a member", warning)
}

pub async fn remove_member(visit: &Visit) -> Outcome {
    let group = id_of(visit)?;
    let command = Invocation::new("group remove-members")
        .operand(group)
        .options("member", visit.query.exact("member"))
        .options("instance", visit.query.exact("instance"));
    let json = visit.run(&command).await?;
    Ok(Reply::done(
        Link::group(group),
        "Removed the member.",
        &command,
        json,
    ))
}
