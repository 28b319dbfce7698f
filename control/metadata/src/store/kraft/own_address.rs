//! Keeps this voter's address in the log correct.
//!
//! A voter that has moved still fetches from the leader, so it seems healthy. But no other voter can ask it for a vote, or follow it.
//! It therefore sends a request to its own address in the log. If it does not answer there, but at its address in its configuration,
//! it asks the leader to write that one (UpdateRaftVoter, KIP-853).
//!
//! An address that answers is never replaced, nor is one written that does not answer. So neither an outdated configuration nor a
//! running copy of this disk can cut a voter off.

use std::cell::RefCell;
use std::rc::Weak;
use std::time::Duration;

use config::Endpoint;
use types::{ControllerEpoch, Offset};

use super::host::Host;
use crate::quorum::{NoAnswer, Request, UpdateVoter, VoteRequest, Voter, VoterChange};

/// Enough for a lookup and a handshake with this very process. The former address of a machine often drops all packets.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The leader takes one change at a time, so voters that have moved together need several attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// A former name or address may end long after the restart. A guess.
const RECHECK_PAUSE: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct AddressCheck {
    /// The address in the log, if it has passed the last check.
    passed: RefCell<Option<Endpoint>>,
}

impl Host {
    /// This voter's address in the log, unless the others can be expected to reach it there.
    pub(super) fn wrong_address(&self) -> Option<Endpoint> {
        let logged = self.doubtful_entry()?.endpoint;
        (self.address_check.passed.borrow().as_ref() != Some(&logged)).then_some(logged)
    }

    /// Runs until the log is closed. Sends nothing while log, configuration and listener agree.
    pub(super) async fn keep_address(own: Weak<Host>) {
        let mut warned_about = None;
        while let Some(host) = own.upgrade() {
            let changed = host.changed.notified();
            let Some(logged) = host.doubtful_entry() else {
                changed.await;
                continue;
            };
            let configured = host.configured_address();
            let has_passed = match host.answers_at(&logged.endpoint).await {
                Ok(is_own) => is_own,
                // Behind NAT, a machine may be unable to reach its own public address.
                Err(why) => why == NoAnswer::Lost && configured.as_ref() == Some(&logged.endpoint),
            };
            let passed = has_passed.then(|| logged.endpoint.clone());
            host.address_check.passed.replace(passed);
            if has_passed {
                reactor::sleep(RECHECK_PAUSE).await;
                continue;
            }
            match configured {
                Some(endpoint) if host.answers_at(&endpoint).await == Ok(true) => {
                    host.request_move(logged, endpoint).await;
                }
                _ if warned_about.as_ref() == Some(&logged.endpoint) => {}
                _ => {
                    tracing::warn!(
                        address = %logged.endpoint,
                        listener = %host.member.endpoint,
                        "this voter does not answer at its address in the metadata log: give it its current address in \
                         ringlog.store or controller.quorum.voters"
                    );
                    warned_about = Some(logged.endpoint);
                }
            }
            reactor::sleep(RETRY_PAUSE).await;
        }
    }

    /// This voter's entry in the log, if the listener or the configuration has another address.
    fn doubtful_entry(&self) -> Option<Voter> {
        let core = self.core.borrow();
        let logged = core.voters().get(self.member.id)?;
        let configured = core.configured_voters().get(self.member.id);
        let agrees = logged.endpoint == self.member.endpoint
            && configured.is_none_or(|voter| voter.endpoint == logged.endpoint);
        (!agrees && core.is_voter() && core.log().end() > Offset::ZERO).then(|| logged.clone())
    }

    /// `None` also for an address that would answer only on this machine, while other voters run elsewhere.
    fn configured_address(&self) -> Option<Endpoint> {
        let core = self.core.borrow();
        let voters = core.configured_voters();
        let own = &voters.get(self.member.id)?.endpoint;
        let is_one_machine = voters.iter().all(|voter| voter.endpoint.is_loopback());
        (!own.is_wildcard() && (is_one_machine || !own.is_loopback())).then(|| own.clone())
    }

    /// Whether the replica at `endpoint` is this one. No replica with a log acts on a pre-vote for epoch 0.
    async fn answers_at(&self, endpoint: &Endpoint) -> Result<bool, NoAnswer> {
        let node = self.core.borrow().node();
        let request = Request::Vote(VoteRequest {
            epoch: ControllerEpoch(0),
            candidate: node,
            voter: Some(node),
            last_epoch: ControllerEpoch(0),
            end_offset: Offset::ZERO,
            pre_vote: true,
        });
        let peers = self.peers.get().ok_or(NoAnswer::Lost)?;
        let outcome = reactor::timeout(PROBE_TIMEOUT, peers.ask(endpoint, request.clone())).await;
        let outcome = outcome.unwrap_or(Err(NoAnswer::Lost));
        // If this voter is elected before the log has its new address, it announces the one that has answered.
        let is_own = self
            .core
            .borrow_mut()
            .note_endpoint(node.id, endpoint, &request, outcome.as_ref().ok());
        outcome.map(|_| is_own)
    }

    /// The key stays as in the log: a new address must not give a new disk the vote.
    async fn request_move(&self, logged: Voter, endpoint: Endpoint) {
        let (Some(leader), Some(peers)) = (self.controller(), self.peers.get()) else {
            return;
        };
        let voter = Voter {
            key: logged.key,
            endpoint: endpoint.clone(),
        };
        let is_written = if leader.controller == self.member.id {
            let changed = self.change_voters(VoterChange::Update(UpdateVoter { voter }));
            matches!(changed.await, Ok(Ok(())))
        } else {
            peers.update_voter(&leader.endpoint, voter).await
        };
        if is_written {
            tracing::info!(from = %logged.endpoint, to = %endpoint, "the metadata log has this voter's new address");
        }
    }
}
