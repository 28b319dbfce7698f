//! Starts and cancels moves, removes throttles, and elects leaders.

use cli::Invocation;
use serde_json::Value;

use super::plans::Plan;
use crate::failure::Failure;
use crate::html::{counted, items};
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

pub async fn start(visit: &Visit) -> Outcome {
    let throttle = visit.form.get("throttle").map(str::trim);
    let command = Invocation::new("reassign")
        .option("from", "plan.json")
        .flag("execute")
        .flag("no-wait")
        .options("throttle", throttle)
        .input(Plan::find(visit)?.file());
    let json = run_to_the_end(visit, &command).await?;
    let mut text = format!("Started to move {}.", partitions(&json["partitions"]));
    if throttle.is_some() {
        text += " The throttle stays when the moves end: this page will offer to remove it.";
    }
    Ok(Reply::done(Link::to("balance"), text, &command, json))
}

pub async fn cancel(visit: &Visit) -> Outcome {
    let command = Invocation::new("reassign").flag("cancel");
    let json = run_to_the_end(visit, &command).await?;
    let text = format!("Cancelled the moves of {}.", partitions(&json["cancelled"]));
    Ok(Reply::done(Link::to("balance"), text, &command, json))
}

pub async fn remove_throttles(visit: &Visit) -> Outcome {
    let command = Invocation::new("reassign").flag("verify");
    let json = run_to_the_end(visit, &command).await?;
    if json["done"] == false {
        return Err(Failure::usage(
            "partitions are moving again, so their throttles stay",
        ));
    }
    Ok(Reply::done(
        Link::to("balance"),
        "Removed the throttles.",
        &command,
        json,
    ))
}

pub async fn elect_leaders(visit: &Visit) -> Outcome {
    let command = Invocation::new("cluster elect-leaders");
    let json = visit.run(&command).await?;
    let elected = items(&json).iter().filter(|row| row["outcome"] == "elected");
    let text = format!("Elected {}.", counted(elected.count(), "preferred leader"));
    Ok(Reply::done(Link::to("balance"), text, &command, json))
}

/// These commands send several requests. A browser that leaves must not stop them between the throttle and the moves.
async fn run_to_the_end(visit: &Visit, command: &Invocation) -> Result<Value, Failure> {
    let (visit, command) = (visit.clone(), command.clone());
    reactor::spawn(async move { visit.run(&command).await }).await
}

fn partitions(count: &Value) -> String {
    counted(count.as_u64().unwrap_or(0) as usize, "partition")
}
