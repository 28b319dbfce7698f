//! Decides who takes the votes of decommissioned voters, so that the metadata quorum tolerates as many failures as before.
//!
//! The decision follows from the present voters alone. A hand-over that was interrupted has left one voter more, so the repeated
//! request only removes the leaving one.

use std::time::Duration;

use types::{ErrorCode, Refusal};

use super::action::VoteHandover;
use super::orders::no_report;
use super::view::Observations;
use crate::facts::{BrokerFacts, Facts};

/// The smallest quorum that tolerates a failure.
const VOTERS_MIN: usize = 3;

/// In the order in which they must happen. `facts` include the new orders.
pub(super) fn handovers(
    now: Duration,
    facts: &Facts,
    observed: &Observations,
    leaving: impl Iterator<Item = i32>,
) -> Result<Vec<VoteHandover>, Refusal> {
    let mut voters = facts.voters.clone();
    let mut handovers = Vec::new();
    for from in leaving.filter(|id| facts.voters.contains(id)) {
        voters.retain(|id| *id != from);
        if voters.is_empty() {
            return Err(Refusal::new(
                ErrorCode::InvalidRequest,
                format!("Broker {from} has the only copy of the cluster's metadata, so it cannot leave."),
            ));
        }
        // An even number of voters tolerates no more failures than one voter less.
        let to = match voters.len() >= VOTERS_MIN && !voters.len().is_multiple_of(2) {
            true => None,
            false => Some(successor(now, facts, observed, &voters, from)?),
        };
        voters.extend(to);
        handovers.push(VoteHandover { from, to });
    }
    Ok(handovers)
}

/// Prefers the rack with the fewest voters, and then low ids, which a scale-down removes last.
fn successor(
    now: Duration,
    facts: &Facts,
    observed: &Observations,
    voters: &[i32],
    from: i32,
) -> Result<i32, Refusal> {
    let others = facts
        .brokers
        .iter()
        .filter(|broker| broker.is_active() && !voters.contains(&broker.id) && !facts.is_leaving(broker.id));
    let can_vote = |broker: &BrokerFacts| Some(observed.meters.fresh(now, broker.id)?.report.can_vote);
    let voters_in_rack = |broker: &BrokerFacts| {
        let staying = voters.iter().filter(|id| !facts.is_leaving(**id));
        let staying = staying.filter_map(|id| facts.broker(*id));
        staying.filter(|voter| voter.rack == broker.rack).count()
    };
    let able = others.clone().filter(|broker| can_vote(broker) == Some(true));
    match able.min_by_key(|broker| (voters_in_rack(broker), broker.is_demoted, broker.id)) {
        Some(best) => Ok(best.id),
        None if others
            .clone()
            .any(|one| one.knows_balancer && can_vote(one).is_none()) =>
        {
            Err(no_report())
        }
        None => {
            let unable = others.min_by_key(|broker| voters_in_rack(broker));
            Err(no_successor(from, unable.map(|broker| broker.id), voters.len()))
        }
    }
}

fn no_successor(from: i32, unable: Option<i32>, remaining_count: usize) -> Refusal {
    let remedy = match unable {
        Some(id) => format!(
            "Restart broker {id} with this version, with controller in process.roles, and with a fixed ringlog.control.listener=HOST:PORT \
             that the other brokers reach"
        ),
        None => "First start another broker with a fixed ringlog.control.listener=HOST:PORT".to_owned(),
    };
    let or = match remaining_count > VOTERS_MIN {
        true => {
            " For a smaller quorum, first remove two voters with ringlog cluster remove-voter, this one among them."
        }
        false => "",
    };
    let message = format!(
        "Broker {from} is a voter of the metadata quorum, and no other broker can take its vote. {remedy}. The decommission then hands \
         the vote over.{or}"
    );
    Refusal::new(ErrorCode::InvalidRequest, message)
}

/// Tells the operator what happens to a vote.
pub(super) fn warning(handover: &VoteHandover) -> String {
    let from = handover.from;
    let change = match handover.to {
        Some(to) => format!("Broker {to} takes the vote of broker {from} in the metadata quorum"),
        None => format!(
            "Broker {from} leaves the voters of the metadata quorum, which tolerates as many failures without it"
        ),
    };
    format!(
        "{change}. A cancellation does not undo that. Update the voters in each broker's configuration before its next start."
    )
}
