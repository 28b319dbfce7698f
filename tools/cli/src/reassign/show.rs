//! Plans and the status as text.

use balancer::Load;
use operations::balance;
use operations::reassign::{Overview, Proposal, Verified};
use serde_json::json;

use crate::output::{Table, number};

pub fn text(proposal: &Proposal) -> String {
    let plan = &proposal.plan;
    if plan.moves.is_empty() {
        return format!("{}\n\nnothing to move", brokers_text(proposal));
    }
    let copies: u64 = plan.moves.iter().map(|moved| moved.bytes).sum();
    format!(
        "{}\n\n{}\n\n{} partitions, {} to copy",
        proposal.moves(|bytes| json!(number::bytes(bytes))),
        brokers_text(proposal),
        number::grouped(plan.moves.len() as u64),
        number::bytes(copies),
    )
}

fn brokers_text(proposal: &Proposal) -> Table {
    let plan = &proposal.plan;
    let mut table = Table::new(["BROKER", "RACK", "BYTES", "TRAFFIC/S", "REPLICAS", "LEADERS"]);
    for (id, after) in &plan.after {
        let before = plan.before.get(id).copied().unwrap_or_default();
        let change = |part: fn(&Load) -> f64, text: fn(u64) -> String| {
            let (before, after) = (part(&before).round() as u64, part(after).round() as u64);
            match before == after {
                true => json!(text(after)),
                false => json!(format!("{} -> {}", text(before), text(after))),
            }
        };
        table.row([
            json!(id),
            json!(proposal.rack(*id)),
            change(|load| load.bytes, number::bytes),
            change(|load| load.bytes_per_second, number::bytes),
            change(|load| load.replicas, number::grouped),
            change(|load| load.leaders, number::grouped),
        ]);
    }
    table
}

pub fn status(status: &Overview) -> String {
    let mut parts = vec![status.brokers_table().to_string()];
    parts.push(match status.moves.is_empty() {
        true => "no moves in progress".to_owned(),
        false => status.moves_table().to_string(),
    });
    if let Some(names) = status.uneven_names().filter(|names| !names.is_empty()) {
        parts.push(format!(
            "uneven {}: `ringlog reassign` plans the moves",
            names.join(", ")
        ));
    }
    if !status.throttled_topics.is_empty() {
        parts.push(format!(
            "throttled topics: {}",
            status.throttled_topics.join(", ")
        ));
    }
    if status.electable_count > 0 {
        let count = status.electable_count;
        parts.push(format!(
            "{count} partitions are not led by their preferred leader"
        ));
    }
    parts.extend(
        status
            .balancer
            .iter()
            .map(|found| format!("balancer: {}", balance::text::summary(found))),
    );
    parts.join("\n\n")
}

pub fn verified(verified: &Verified) -> String {
    let table = &verified.table;
    let text = match (table.is_empty(), verified.is_done) {
        (true, _) => "no moves in progress; throttles are removed".to_owned(),
        (false, true) => format!("{table}\nall moves are complete; throttles are removed"),
        (false, false) => table.to_string(),
    };
    match verified.balancer_move_count {
        0 => text,
        count => format!(
            "{text}\nthis leaves out {} of the balancer: see `ringlog cluster balance`",
            number::counted(count, "move")
        ),
    }
}
