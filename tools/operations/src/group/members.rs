//! The members of a group as a table.

use client::{Group, Member, TopicPartitions};
use serde_json::{Value, json};

use crate::Table;

pub fn members(group: &Group, is_verbose: bool) -> Table {
    let mut columns = vec!["MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNED"];
    if group.application.is_some() {
        columns.extend(["TASKS", "STANDBY TASKS", "WARMUP TASKS"]);
    }
    if is_verbose {
        columns.push("SUBSCRIBED");
        if group.epochs.is_some() {
            columns.extend(["EPOCH", "PROTOCOL", "TARGET"]);
        }
        if group.application.is_some() {
            columns.extend(["TARGET TASKS", "PROCESS", "TOPOLOGY EPOCH"]);
        }
    }
    let mut table = Table::new(columns);
    for member in &group.members {
        table.row(row(group, member, is_verbose));
    }
    table
}

fn row(group: &Group, member: &Member, is_verbose: bool) -> Vec<Value> {
    let mut row = vec![
        json!(member.id),
        json!(member.instance_id),
        json!(member.client_id),
        json!(member.client_host),
        json!(names(&member.assigned)),
    ];
    if let Some(instance) = &member.instance {
        row.extend([
            json!(instance.active),
            json!(instance.standby),
            json!(instance.warmup),
        ]);
    }
    if !is_verbose {
        return row;
    }
    row.push(json!(member.subscribed));
    if let Some(target) = &member.target {
        let protocol = match target.is_classic {
            true => "classic",
            false => &group.protocol_type,
        };
        row.extend([
            json!(target.member_epoch),
            json!(protocol),
            json!(names(&target.partitions)),
        ]);
    }
    if let Some(instance) = &member.instance {
        row.extend([
            json!(instance.target),
            json!(instance.process),
            json!(instance.topology_epoch),
        ]);
    }
    row
}

fn names(partitions: &TopicPartitions) -> Vec<String> {
    let topics = partitions.iter();
    topics
        .flat_map(|(topic, partitions)| partitions.iter().map(move |index| format!("{topic}-{index}")))
        .collect()
}
