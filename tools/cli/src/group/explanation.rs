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
    for rebalance in page.rebalances() {
        let end = rebalance.end.unwrap_or("running");
        table.row([
            json!(rebalance.began_ms.map(time::format)),
            json!(rebalance.took_ms.map(|ms| ms as f64 / 1000.0)),
            json!(rebalance.cause),
            match rebalance.removed_count {
                0 => json!(end),
                count => json!(format!("{end}, {count} removed")),
            },
            json!(rebalance.member.id),
            json!(rebalance.member.client),
            json!(rebalance.member.host),
            json!(rebalance.reason.filter(|reason| !reason.is_empty())),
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

/// The next step of a running rebalance, with the members that it needs.
fn waits_for_text(page: &Explanation) -> Option<String> {
    let (text, members) = page.waits_for()?;
    let mut table = Table::new(["MEMBER", "INSTANCE", "CLIENT", "HOST"]);
    for member in members {
        table.row([member.id, member.instance, member.client, member.host].map(Value::from));
    }
    Some(match table.is_empty() {
        true => text,
        false => format!("{text}\n{table}"),
    })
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
