//! The last rebalances of a group as text.

use client::Explanation;
use serde_json::{Value, json};

use crate::output::{Table, time};

pub fn to_text(page: &Explanation) -> String {
    let mut table = Table::new([
        "REBALANCED AT",
        "SECONDS",
        "CAUSE",
        "RESULT",
        "MEMBER",
        "CLIENT",
        "HOST",
        "REASON",
    ]);
    for rebalance in page.rebalances().as_array().into_iter().flatten() {
        let member = &rebalance["member"];
        table.row([
            json!(rebalance["began_ms"].as_i64().map(time::format)),
            json!(rebalance["took_ms"].as_u64().map(|ms| ms as f64 / 1000.0)),
            json!(rebalance["cause"].as_str().map(|cause| cause.replace('_', " "))),
            json!(result(rebalance)),
            text_or_null(&member["member"]),
            text_or_null(&member["client"]),
            text_or_null(&member["host"]),
            text_or_null(&rebalance["reason"]),
        ]);
    }
    if table.is_empty() {
        return "no rebalance since the coordinator was loaded".to_owned();
    }
    match waits_for_text(page) {
        Some(waits_for) => format!("{table}\n\n{waits_for}"),
        None => table.to_string(),
    }
}

/// Describes the event that a running rebalance waits for at this step. A colon at its end announces the members.
pub fn rebalance_step(step: &str) -> String {
    let text = match step {
        "initial_delay" => "waits for more members, up to group.initial.rebalance.delay.ms",
        "joins" => "waits until these members join again or expire:",
        "assignment" => "waits for the assignment from the leader:",
        "replication" => "waits until the assignment is replicated",
        "assignment_interval" => "waits for further changes before the next assignment",
        "revocations" => "waits until these members give up partitions or expire:",
        "heartbeats" => "waits until these members fetch their new partitions:",
        // of a later version
        step => return format!("waits for: {step}"),
    };
    text.to_owned()
}

/// The next step of a running rebalance, with the members that it needs.
fn waits_for_text(page: &Explanation) -> Option<String> {
    let text = rebalance_step(page.waits_for()["step"].as_str()?);
    let mut table = Table::new(["MEMBER", "INSTANCE", "CLIENT", "HOST"]);
    for member in page.waits_for()["members"].as_array().into_iter().flatten() {
        table.row(["member", "instance", "client", "host"].map(|key| text_or_null(&member[key])));
    }
    Some(match table.is_empty() {
        true => text,
        false => format!("{text}\n{table}"),
    })
}

fn result(rebalance: &Value) -> String {
    let end = rebalance["end"].as_str().unwrap_or("running");
    match rebalance["removed"].as_u64() {
        Some(1..) => format!("{end}, {} removed", rebalance["removed"]),
        _ => end.to_owned(),
    }
}

/// `null` for an empty text: a pending member id has no client yet.
fn text_or_null(text: &Value) -> Value {
    json!(text.as_str().filter(|text| !text.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an operator restarts the wrong consumer, or a client's text changes the terminal.
    #[test]
    fn a_running_rebalance_is_explained() {
        let member = json!({"member": "b-1", "instance": null, "client": "b", "host": "/10.0.0.2"});
        let page = json!({
            "waits_for": {"step": "joins", "members": [member]},
            "rebalances": [
                {"began_ms": 1_700_000_000_123_i64, "took_ms": null, "end": null, "cause": "member_left", "removed": 0,
                 "member": {"member": "a-1", "instance": null, "client": "a", "host": "/10.0.0.1"}, "reason": "bye\u{1b}[2J"},
                {"began_ms": 1_700_000_000_000_i64, "took_ms": 60, "end": "stable", "cause": "group_too_large", "removed": 2,
                 "member": null, "reason": null},
            ],
        });
        let expected = "\
REBALANCED AT             SECONDS  CAUSE            RESULT             MEMBER  CLIENT  HOST       REASON
2023-11-14T22:13:20.123Z        -  member left      running            a-1     a       /10.0.0.1  bye\\u{1b}[2J
2023-11-14T22:13:20.000Z     0.06  group too large  stable, 2 removed  -       -       -          -

waits until these members join again or expire:
MEMBER  INSTANCE  CLIENT  HOST
b-1     -         b       /10.0.0.2";
        assert_eq!(to_text(&Explanation(page)), expected);
    }

    #[test]
    fn a_page_of_a_later_version_does_not_fail() {
        assert_eq!(
            to_text(&Explanation(json!({"rebalances": []}))),
            "no rebalance since the coordinator was loaded"
        );
        let page = json!({"rebalances": [{}], "waits_for": {"step": "sunrise"}});
        assert!(to_text(&Explanation(page)).ends_with("waits for: sunrise"));
    }
}
