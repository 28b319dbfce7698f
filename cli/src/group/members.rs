//! The members of a group as a table.

use client::{TopicPartitions, decode_assignment, decode_subscription};
use kafka_protocol::messages::describe_groups_response::DescribedGroupMember;
use serde_json::{Value, json};

use super::application::Instance;
use super::described::FoundGroup;
use crate::output::Table;

pub fn members(found: &FoundGroup, is_verbose: bool) -> Table {
    let mut columns = vec!["MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNED"];
    if found.application().is_some() {
        columns.extend(["TASKS", "STANDBY TASKS", "WARMUP TASKS"]);
    }
    if is_verbose {
        columns.push("SUBSCRIBED");
        if found.assigned.is_some() {
            columns.extend(["EPOCH", "PROTOCOL", "TARGET"]);
        }
        if found.application().is_some() {
            columns.extend(["TARGET TASKS", "PROCESS", "TOPOLOGY EPOCH"]);
        }
    }
    let mut table = Table::new(columns);
    for member in &found.group.members {
        table.row(row(found, member, is_verbose));
    }
    table
}

fn row(found: &FoundGroup, member: &DescribedGroupMember, is_verbose: bool) -> Vec<Value> {
    let assigned = decode_assignment(&member.member_assignment).unwrap_or_default();
    let mut row = vec![
        json!(&*member.member_id),
        json!(member.group_instance_id.as_ref().map(|id| id.to_string())),
        json!(&*member.client_id),
        json!(&*member.client_host),
        json!(names(&assigned)),
    ];
    let instance = |of: fn(&Instance) -> Value| {
        let instance = found.application()?.instance(&member.member_id);
        Some(instance.map(of).unwrap_or_default())
    };
    row.extend(instance(|instance| json!(instance.active)));
    row.extend(instance(|instance| json!(instance.standby)));
    row.extend(instance(|instance| json!(instance.warmup)));
    if !is_verbose {
        return row;
    }
    row.push(json!(subscribed(member)));
    if let Some(assigned) = &found.assigned {
        let details = assigned.members.get(&*member.member_id);
        row.push(json!(details.map(|details| details.epoch)));
        row.push(json!(details.map(|details| match details.is_classic {
            true => "classic",
            false => &*found.group.protocol_type,
        })));
        row.push(json!(details.map(|details| names(&details.target))));
    }
    row.extend(instance(|instance| json!(instance.target)));
    row.extend(instance(|instance| json!(instance.process)));
    row.extend(instance(|instance| json!(instance.topology_epoch)));
    row
}

fn names(partitions: &TopicPartitions) -> Vec<String> {
    let topics = partitions.iter();
    topics
        .flat_map(|(topic, partitions)| partitions.iter().map(move |index| format!("{topic}-{index}")))
        .collect()
}

/// `None`: the group is not stable, or its members are no consumers.
fn subscribed(member: &DescribedGroupMember) -> Option<Vec<String>> {
    let metadata = Some(&member.member_metadata).filter(|metadata| !metadata.is_empty());
    decode_subscription(metadata?).ok()
}
