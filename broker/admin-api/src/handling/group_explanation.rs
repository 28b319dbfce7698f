//! Why a group rebalanced, as JSON: for the admin port, and for clients that ask through [`net::activity`].

use coordinator::group::{Awaited, Explanation, MemberName, Rebalance};
use serde_json::{Value, json};
use shard::Shard;

/// `None`: no coordinator of this shard has the group.
pub fn page(shard: &Shard, group_id: &str) -> Option<Value> {
    let hosts = shard.coordinators.groups.all();
    let mut hosts = hosts.iter();
    let explanation = hosts.find_map(|host| host.inspect(|coordinator| coordinator.explain(group_id)))?;
    let mut page = to_json(&explanation);
    page["group"] = json!(group_id);
    // so that a reader who reached another broker than it meant can notice
    page["broker"] = json!(shard.node.id.0);
    page["cluster_id"] = json!(shard.node.cluster_id);
    Some(page)
}

fn to_json(explanation: &Explanation) -> Value {
    json!({
        "state": explanation.state,
        "generation": explanation.generation,
        "members": explanation.member_count,
        "waits_for": explanation.waits_for.as_ref().map(waits_for),
        "rebalances": explanation.rebalances.iter().map(rebalance).collect::<Vec<_>>(),
    })
}

fn rebalance(rebalance: &Rebalance) -> Value {
    json!({
        "cause": rebalance.cause.name(),
        "member": rebalance.member.as_ref().map(member),
        "reason": rebalance.reason,
        "began_ms": rebalance.began.0,
        "took_ms": rebalance.ended.map(|(_, took_ms)| took_ms),
        "end": rebalance.ended.map(|(end, _)| end.name()),
        "removed": rebalance.removed,
    })
}

fn member(name: &MemberName) -> Value {
    json!({
        "member": name.member_id,
        "instance": name.group_instance_id,
        "client": name.client_id,
        "host": name.client_host,
    })
}

fn waits_for(awaited: &Awaited) -> Value {
    let (step, members) = match awaited {
        Awaited::InitialDelay => ("initial_delay", Vec::new()),
        Awaited::Joins(members) => ("joins", members.iter().collect()),
        Awaited::Assignment(leader) => ("assignment", leader.iter().collect()),
        Awaited::Replication => ("replication", Vec::new()),
        Awaited::AssignmentInterval => ("assignment_interval", Vec::new()),
        Awaited::Revocations(members) => ("revocations", members.iter().collect()),
        Awaited::Heartbeats(members) => ("heartbeats", members.iter().collect()),
    };
    json!({"step": step, "members": members.into_iter().map(member).collect::<Vec<_>>()})
}

#[cfg(test)]
mod tests {
    use coordinator::group::{Cause, RebalanceEnd};
    use types::Timestamp;

    use super::*;

    /// Breaks in production: `ringlog group describe` of another version shows no rebalances.
    #[test]
    fn the_page_has_the_keys_that_commands_read() {
        let name = MemberName {
            member_id: "a-1".to_owned(),
            group_instance_id: None,
            client_id: "a".to_owned(),
            client_host: "/10.0.0.1".to_owned(),
        };
        let ended = Rebalance {
            cause: Cause::SessionExpired,
            member: Some(name.clone()),
            reason: None,
            began: Timestamp(1_700_000_000_000),
            removed: 2,
            ended: Some((RebalanceEnd::Stable, 312)),
        };
        let running = Rebalance {
            cause: Cause::GroupTooLarge,
            member: None,
            ended: None,
            ..ended.clone()
        };
        let explanation = Explanation {
            state: "PreparingRebalance",
            generation: 7,
            member_count: 3,
            rebalances: vec![running, ended],
            waits_for: Some(Awaited::Joins(vec![name])),
        };
        let member = json!({"member": "a-1", "instance": null, "client": "a", "host": "/10.0.0.1"});
        let expected = json!({
            "state": "PreparingRebalance",
            "generation": 7,
            "members": 3,
            "waits_for": {"step": "joins", "members": [member]},
            "rebalances": [
                {"cause": "group_too_large", "member": null, "reason": null, "began_ms": 1_700_000_000_000_i64,
                 "took_ms": null, "end": null, "removed": 2},
                {"cause": "session_expired", "member": member, "reason": null, "began_ms": 1_700_000_000_000_i64,
                 "took_ms": 312, "end": "stable", "removed": 2},
            ],
        });
        assert_eq!(to_json(&explanation), expected);
    }
}
