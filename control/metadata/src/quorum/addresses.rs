//! The addresses of the voters.
//!
//! The leader's messages, the log and the configuration can each name another address for a voter, and none of them is always
//! right. After all voters have moved, only the configuration is. After one has moved, only the log is, until the others restart.
//! So a request goes to all of them, until an answer proves where the voter is. Safety does not depend on addresses: votes and
//! announcements name their receiver, and only the leader of an epoch answers a Fetch with records.

use config::Endpoint;
use types::{BrokerId, Offset};

use super::core::Core;
use super::message::{Refusal, Request, Response};
use super::voters::VoterSet;

/// The address at which a voter has answered, if it has several.
#[derive(Clone, Debug)]
pub(super) struct Reached {
    endpoint: Endpoint,
    /// The voter's addresses when it answered. A further one means that it may have moved since.
    among: Vec<Endpoint>,
}

impl Core {
    /// The most likely endpoint of a replica's control thread.
    pub fn endpoint_of(&self, id: BrokerId) -> Option<Endpoint> {
        self.endpoints_to_ask(id).into_iter().next()
    }

    /// The endpoints to which a request for this replica goes.
    pub fn endpoints_to_ask(&self, id: BrokerId) -> Vec<Endpoint> {
        let known = self.known_endpoints(id);
        let is_current = |reached: &&Reached| {
            known.contains(&reached.endpoint) && known.iter().all(|one| reached.among.contains(one))
        };
        match self.reached.get(&id).filter(is_current) {
            Some(reached) => vec![reached.endpoint.clone()],
            None => known,
        }
    }

    /// Notes the outcome of a request for `id` that went to `endpoint`. Returns whether the answer came from that replica.
    pub fn note_endpoint(
        &mut self,
        id: BrokerId,
        endpoint: &Endpoint,
        request: &Request,
        response: Option<&Response>,
    ) -> bool {
        let is_proven = response.is_some_and(|response| is_answer_of(id, request, response));
        if !is_proven {
            self.reached
                .retain(|voter, reached| *voter != id || reached.endpoint != *endpoint);
        } else if let among @ [_, _, ..] = self.endpoints_to_ask(id).as_slice() {
            let reached = Reached {
                endpoint: endpoint.clone(),
                among: among.to_vec(),
            };
            self.reached.insert(id, reached);
            if self.leader == Some(id) && id != self.node.id {
                self.leader_endpoint = Some(endpoint.clone());
            }
        }
        is_proven
    }

    /// The voters of this replica's configuration.
    pub fn configured_voters(&self) -> &VoterSet {
        self.log.voters.initial()
    }

    /// A bootstrap server has named these voters. They are only asked for the leader, and count for nothing else.
    pub fn suggest_voters(&mut self, voters: VoterSet) {
        self.suggested = voters;
    }

    /// Whether the node has no part in the quorum that this replica's log describes. The log is out of date if the voters were replaced
    /// while this replica was away.
    pub(super) fn is_outsider(&self, id: BrokerId) -> bool {
        self.log.end() > Offset::ZERO && self.voters().get(id).is_none() && self.leader != Some(id)
    }

    /// The outsiders that the configuration or a bootstrap server names as voters.
    pub(super) fn named_outsiders(&self) -> Vec<BrokerId> {
        let named = self.configured_voters().ids().chain(self.suggested.ids());
        named
            .filter(|id| *id != self.node.id && self.is_outsider(*id))
            .collect()
    }

    fn known_endpoints(&self, id: BrokerId) -> Vec<Endpoint> {
        let announced = self.leader_endpoint.as_ref().filter(|_| self.leader == Some(id));
        let listed = [self.voters(), self.configured_voters(), &self.suggested]
            .map(|voters| Some(&voters.get(id)?.endpoint));
        let mut known = Vec::new();
        for endpoint in announced.into_iter().chain(listed.into_iter().flatten()) {
            if !known.contains(endpoint) {
                known.push(endpoint.clone());
            }
        }
        known
    }
}

/// Whether only replica `id` can have given this response.
fn is_answer_of(id: BrokerId, request: &Request, response: &Response) -> bool {
    match request {
        Request::Vote(_) | Request::BeginQuorumEpoch(_) => {
            response.refusal() != Some(Refusal::InvalidVoterKey)
        }
        Request::Fetch(_) | Request::FetchSnapshot(_) => {
            response.refusal().is_none() && response.view().leader == Some(id)
        }
        Request::EndQuorumEpoch(_) => false,
    }
}
