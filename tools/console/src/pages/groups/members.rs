//! The members of a group.

use std::collections::BTreeMap;

use client::{Group, GroupType, Instance, Member, PartitionLag};
use maud::{Html, html};

use super::lags::Lag;
use super::{cells, changes};
use crate::html::list::List;
use crate::html::{self, Tone};
use crate::visit::Visit;

pub fn table(visit: &Visit, group: &Group, partitions: &[PartitionLag]) -> Html {
    if group.hides_members {
        return html! { p.unavailable { "The members and some offsets are hidden: they need DESCRIBE on all topics that the members read." } };
    }
    let mut lags: BTreeMap<&str, Lag> = BTreeMap::new();
    for partition in partitions {
        for member in &partition.members {
            let lag = lags.entry(member).or_default();
            *lag = [*lag, Lag::of(std::slice::from_ref(partition))].into_iter().sum();
        }
    }
    let lag = |member: &Member| lags.get(&*member.id).copied().unwrap_or_default();
    let mut list = List::new("members", &group.members)
        .text(
            "Client",
            |member| &member.client_id,
            |member| html::name(&member.client_id),
        )
        .text("Host", host, |member| html::name(host(member)))
        .column("Assigned", assigned)
        .number_as(
            "Lag",
            |member| lag(member).records,
            |member| html! { (lag(member)) },
        )
        .ahead()
        .text("Member id", |member| &member.id, id)
        .sorted_by("Client");
    if group.application.is_some() {
        list = list.column("Tasks", |member| {
            member.instance.as_ref().map_or_else(html::none, tasks)
        });
    }
    // LeaveGroup knows only these two kinds.
    if matches!(group.kind, GroupType::Classic | GroupType::Consumer) {
        list = list.column("", |member| changes::removal(visit, &group.id, member));
    }
    list.render(
        visit,
        html! { p.unavailable { "No consumer of this group is running." } },
    )
}

/// Client and host, which people know better than the member id.
pub fn short(member: &Member) -> Html {
    html! { (html::name(&member.client_id)) " " span.muted { (html::name(host(member))) } }
}

/// Brokers write a slash before the address, as Java does.
fn host(member: &Member) -> &str {
    member.client_host.trim_start_matches('/')
}

fn id(member: &Member) -> Html {
    html! {
        code.explained title=(html::name(&member.id)) { (html::name(&member.id)) }
        @if let Some(instance) = &member.instance_id { "static: " (html::name(instance)) }
    }
}

fn assigned(member: &Member) -> Html {
    let count = |partitions: &client::TopicPartitions| partitions.values().map(Vec::len).sum::<usize>();
    let target = member.target.as_ref().map(|target| count(&target.partitions));
    html! {
        (cells::partitions(&member.assigned))
        @if let Some(target) = target.filter(|target| *target != count(&member.assigned)) {
            " " (html::badge(Tone::Warn, &format!("will have {}", html::counted(target, "partition"))))
        }
    }
}

fn tasks(instance: &Instance) -> Html {
    html! {
        @for (role, tasks) in [("active", &instance.active), ("standby", &instance.standby), ("warm-up", &instance.warmup)] {
            @if !tasks.is_empty() { span.wrap { span.muted { (role) } " " (html::name(&tasks.join(", "))) } }
        }
    }
}
