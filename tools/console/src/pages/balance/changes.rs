//! Starts and cancels moves, removes throttles, and elects leaders.

use balancer::assignment;
use operations::cluster::ElectLeaders;
use operations::reassign::{Cancel, Start, Verify, parse_rate};
use operations::{Always, Answer, Operation, Parsed};

use super::plans::Plan;
use crate::failure::Failure;
use crate::fields::parsed;
use crate::html::counted;
use crate::link::Link;
use crate::reply::{Outcome, Reply};
use crate::visit::Visit;

pub async fn start(visit: &Visit) -> Outcome {
    let value = assignment::parse(&Plan::find(visit)?.file()).map_err(Failure::usage)?;
    let rate = |rate: &str| parsed("--throttle <BYTES>", rate.trim(), parse_rate);
    let throttle = visit.form.get("throttle");
    let (command, answer) = run_to_the_end(
        visit,
        Start {
            from: Parsed {
                text: "plan.json".to_owned(),
                value,
            },
            execute: Always,
            no_wait: Always,
            throttle: throttle.map(rate).transpose()?,
        },
    )
    .await?;
    let mut text = format!(
        "Started to move {}.",
        counted(answer.value.moves.len(), "partition")
    );
    text += match (throttle, answer.value.leaves_throttle) {
        (None, _) => "",
        (Some(_), true) => " The throttle stays when the moves end: this page will offer to remove it.",
        (Some(_), false) => " The cluster removes the throttle when the moves have ended.",
    };
    Ok(Reply::done(Link::to("balance"), text, command, answer.json))
}

pub async fn cancel(visit: &Visit) -> Outcome {
    let (command, answer) = run_to_the_end(visit, Cancel::default()).await?;
    let mut text = format!(
        "Cancelled the moves of {}.",
        counted(answer.value.explained()?, "partition")
    );
    for warning in &answer.warnings {
        text += &format!(" Warning: {warning}.");
    }
    Ok(Reply::done(Link::to("balance"), text, command, answer.json))
}

pub async fn remove_throttles(visit: &Visit) -> Outcome {
    let (command, answer) = run_to_the_end(visit, Verify::default()).await?;
    if !answer.value.is_done {
        return Err(Failure::usage(
            "partitions are moving again, so their throttles stay",
        ));
    }
    Ok(Reply::done(
        Link::to("balance"),
        "Removed the throttles.",
        command,
        answer.json,
    ))
}

pub async fn elect_leaders(visit: &Visit) -> Outcome {
    let command = ElectLeaders::default();
    let answer = visit.run(&command).await?;
    let mut text = format!("Elected {}.", counted(answer.value.elected, "preferred leader"));
    if let failed @ 1.. = answer.value.failed {
        text += &format!(" In {}, it could not be elected.", counted(failed, "partition"));
    }
    Ok(Reply::done(Link::to("balance"), text, command, answer.json))
}

/// Runs a command of several requests in a task of its own. A browser that leaves must not stop them between
/// the throttle and the moves.
async fn run_to_the_end<O: Operation + 'static>(
    visit: &Visit,
    command: O,
) -> Result<(O, Answer<O::Output>), Failure> {
    let visit = visit.clone();
    reactor::spawn(async move { visit.run(&command).await.map(|answer| (command, answer)) }).await
}
