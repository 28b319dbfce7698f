//! Deletes a group, and removes its members.

use client::Member;
use maud::{Html, html};
use operations::group::{self, Members, Selection};

use super::{cells, id_of, members};
use crate::failure::Failure;
use crate::html::form::Action;
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

pub fn deletion(visit: &Visit, group: &str) -> Html {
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
    let command = group::Delete {
        selection: Selection::one(group),
        ..Default::default()
    };
    let notice = format!("Deleted the group {}.", cells::title(group));
    visit
        .change(command, Link::to("groups"), notice)
        .await
        .map_err(advised)
}

/// Adds what to do about a group that has members.
pub fn advised(mut failure: Failure) -> Failure {
    if failure.code == "NON_EMPTY_GROUP" {
        failure.message.push_str(". Stop its consumers first.");
    }
    failure
}

pub fn removal(visit: &Visit, group: &str, member: &Member) -> Html {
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
    let named = |field| Vec::from_iter(visit.query.exact(field).map(str::to_owned));
    let members = Members {
        ids: named("member"),
        instances: named("instance"),
        all: false,
    };
    if members.ids.is_empty() && members.instances.is_empty() {
        return Err(Failure::usage("the field \"member\" is missing"));
    }
    let command = group::RemoveMembers {
        group: group.to_owned(),
        members,
        reason: None,
    };
    let answer = visit.run(&command).await?;
    answer.value.into_iter().try_for_each(|(_, removal)| removal)?;
    Ok(Reply::done(
        Link::group(group),
        "Removed the member.",
        command,
        answer.json,
    ))
}
