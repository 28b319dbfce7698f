//! The cluster's id, as one replica knows it. Pure rules.
//!
//! Each request between replicas names the cluster, and a replica rejects those of another one. A replica with an empty
//! directory and without `ringlog.cluster.id` has no id yet. Before each Fetch it asks the other replica for its [`Offer`]:
//!
//! | the other replica | this one |
//! |---|---|
//! | has an id | borrows it, until the lender itself is back with an empty disk |
//! | has none either | keeps the least proposal of both. Each proposal comes from a random directory id |
//!
//! A founder has asked every other initial voter (`quorum::founding`), so all founders arrive at the same id. An earlier
//! release always has an id, which it derives from the voters; the others borrow that. A replica also borrows the id of a
//! candidate or a leader that addresses it as a voter, because the only initial voter has nobody to ask.
//!
//! The id is **settled** on the disk before the replica's first vote or record, and never changes afterwards. So the data of
//! a directory is always of one cluster. The id plays no part in the decision to found a cluster.

use config::Endpoint;
use types::{BrokerId, UuidText};

use crate::quorum::{ReplicaKey, Request, VoterSet};

/// Far more than `ringlog.cluster.id` allows. The id becomes a line of `meta.properties`.
const ID_BYTES_MAX: usize = 255;

/// A replica's answer to the question of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Offer {
    pub id: String,
    /// Whether the cluster has its id. If not, `id` is a proposal for a new cluster.
    pub is_settled: bool,
    pub leader: Option<BrokerId>,
    /// The voters, in the order of their ids.
    pub voters: Vec<(BrokerId, Endpoint)>,
}

#[derive(Debug)]
pub(super) enum Identity {
    Settled(String),
    Open(Search),
}

/// The state of a replica that has no id yet.
#[derive(Debug)]
pub(super) struct Search {
    node: BrokerId,
    /// The address of its control listener.
    endpoint: Endpoint,
    /// The voters of its configuration.
    listed: VoterSet,
    proposal: String,
    borrowed: Option<Borrowed>,
}

#[derive(Debug)]
struct Borrowed {
    id: String,
    /// `None` for a voter that the configuration does not list.
    lender: Option<Endpoint>,
}

impl Identity {
    /// The proposal is the same after a restart, as the directory's id is.
    pub(super) fn open(node: ReplicaKey, endpoint: Endpoint, listed: VoterSet) -> Identity {
        Identity::Open(Search {
            node: node.id,
            endpoint,
            listed,
            proposal: hashed_id(node.directory.0.as_bytes()),
            borrowed: None,
        })
    }

    /// The id for this replica's requests.
    pub(super) fn id(&self) -> &str {
        match self {
            Identity::Settled(id) => id,
            Identity::Open(search) => search.borrowed.as_ref().map_or(&search.proposal, |one| &one.id),
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        matches!(self, Identity::Settled(_))
    }

    /// The id for this replica's [`Offer`]. A borrowed id is not passed on: it would outlive the disks of its cluster.
    pub(super) fn offered(&self) -> &str {
        match self {
            Identity::Settled(id) => id,
            Identity::Open(search) => &search.proposal,
        }
    }

    /// Takes the offer of the replica at `from`. Returns whether the two belong together. `leader` is the one that this
    /// replica follows.
    pub(super) fn consider(&mut self, from: &Endpoint, offer: &Offer, leader: Option<BrokerId>) -> bool {
        let Identity::Open(search) = self else {
            return true;
        };
        if !is_valid(&offer.id) {
            return false;
        }
        let is_replaced = |one: &mut Borrowed| {
            one.lender.as_ref() == Some(from) && (!offer.is_settled || one.id != offer.id)
        };
        search.borrowed.take_if(is_replaced);
        if !offer.is_settled {
            let is_founder = search.has_voters_of(offer);
            if is_founder && offer.id < search.proposal {
                search.proposal.clone_from(&offer.id);
            }
            return is_founder;
        }
        // A cluster with a leader goes before the remains of one without.
        let may_borrow = search.borrowed.is_none() || (offer.leader.is_some() && leader.is_none());
        if may_borrow && search.is_meant(offer) {
            search.borrowed = Some(Borrowed {
                id: offer.id.clone(),
                lender: Some(from.clone()),
            });
        }
        search.borrowed.as_ref().is_some_and(|one| one.id == offer.id)
    }

    /// Whether this replica answers a request that names the cluster `id`.
    pub(super) fn admits(&mut self, id: &str, request: &Request) -> bool {
        if let Identity::Open(search) = self
            && search.borrowed.is_none()
        {
            let (from, voter) = match request {
                // The answer only reports the empty disk.
                Request::Fetch(_) => return true,
                Request::Vote(vote) => (vote.candidate.id, vote.voter),
                Request::BeginQuorumEpoch(begun) => (begun.leader, begun.voter),
                Request::EndQuorumEpoch(_) | Request::FetchSnapshot(_) => return id == search.proposal,
            };
            if is_valid(id) && voter.is_some_and(|voter| voter.id == search.node) {
                search.borrowed = Some(Borrowed {
                    id: id.to_owned(),
                    lender: search.listed.get(from).map(|voter| voter.endpoint.clone()),
                });
            }
        }
        id == self.id()
    }
}

impl Search {
    /// Founders with different lists could elect two leaders.
    fn has_voters_of(&self, offer: &Offer) -> bool {
        let listed = self.listed.iter().map(|voter| (voter.key.id, &voter.endpoint));
        listed.eq(offer.voters.iter().map(|(id, endpoint)| (*id, endpoint)))
    }

    /// Whether the configuration means this cluster. One wrong address in the list of a new cluster must not make its voters
    /// join another cluster, which has voters with their ids on other machines.
    fn is_meant(&self, offer: &Offer) -> bool {
        let is_elsewhere = |(id, endpoint): &(BrokerId, Endpoint)| {
            let own = self.listed.get(self.node);
            *id == self.node && *endpoint != self.endpoint && own.is_some_and(|own| own.endpoint != *endpoint)
        };
        self.has_voters_of(offer)
            || offer.id == derived_cluster_id(&self.listed)
            || (offer.leader.is_some() && !offer.voters.iter().any(is_elsewhere))
    }
}

fn is_valid(id: &str) -> bool {
    (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\')
}

/// The id that releases up to 0.3.0 give a cluster with these initial voters.
pub fn derived_cluster_id(voters: &VoterSet) -> String {
    hashed_id(voters.to_string().as_bytes())
}

/// 128 bits of FNV-1a, in the form of Kafka's ids.
fn hashed_id(bytes: &[u8]) -> String {
    let mut bits: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    loop {
        for byte in bytes {
            bits = (bits ^ u128::from(*byte)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b);
        }
        // mix all bits: the multiplication only carries upwards
        let mixed = bits ^ bits.rotate_left(64) ^ bits.rotate_left(31);
        if let Some(id) = UuidText::from_random(mixed) {
            return UuidText(id).to_string();
        }
    }
}

#[cfg(test)]
mod tests {
    use types::{ControllerEpoch, DirectoryId, Offset};
    use uuid::Uuid;

    use super::*;
    use crate::quorum::VoteRequest;

    const LIST: &str = "1@h:1,2@h:2,3@h:3";

    fn at(port: u16) -> Endpoint {
        let host = "h".to_owned();
        Endpoint { host, port }
    }

    fn empty(node: u16, disk: u128) -> Identity {
        let key = ReplicaKey::new(BrokerId(node.into()), DirectoryId(Uuid::from_u128(disk)));
        Identity::open(key, at(node), VoterSet::parse(LIST).unwrap())
    }

    fn offer(of: &Identity, voters: &str, leader: Option<i32>) -> Offer {
        let voters = VoterSet::parse(voters).unwrap();
        Offer {
            id: of.offered().to_owned(),
            is_settled: of.is_settled(),
            leader: leader.map(BrokerId),
            voters: voters
                .iter()
                .map(|one| (one.key.id, one.endpoint.clone()))
                .collect(),
        }
    }

    fn settled(id: &str) -> Identity {
        Identity::Settled(id.to_owned())
    }

    /// Each of three voters asks the others once.
    fn founded(first_disk: u128) -> String {
        let mut voters = [1, 2, 3].map(|node| empty(node, first_disk + u128::from(node)));
        for (asker, asked) in [(0, 1), (0, 2), (1, 2), (1, 0), (2, 0), (2, 1)] {
            let offer = offer(&voters[asked], LIST, None);
            assert!(voters[asker].consider(&offer.voters[asked].1, &offer, None));
        }
        assert!(voters.iter().all(|voter| voter.id() == voters[0].id()));
        voters[0].id().to_owned()
    }

    /// Breaks in production: the founders reject each other, or two clusters share a folder of the bucket.
    #[test]
    fn founders_agree_on_an_id_that_other_disks_do_not_get() {
        assert_ne!(founded(1000), founded(2000));
    }

    /// Breaks in production: a new disk cannot rejoin, or a new cluster gets the id of the one that it should restore.
    #[test]
    fn an_id_is_borrowed_as_long_as_its_lender_has_it() {
        let mut voter = empty(1, 1001);
        assert!(voter.consider(&at(2), &offer(&settled("old"), LIST, None), None));
        assert!(voter.consider(&at(3), &offer(&empty(3, 1003), LIST, None), None));
        assert!(voter.id() == "old" && voter.offered() != "old");
        assert!(voter.consider(&at(2), &offer(&empty(2, 1002), LIST, None), None));
        assert_eq!(voter.id(), founded(1000));
    }

    /// Breaks in production: empty voters wait for a lost one, although `rebuild-quorum --found` has given it up.
    #[test]
    fn only_a_cluster_with_a_leader_replaces_a_borrowed_id() {
        let mut voter = empty(1, 1001);
        assert!(voter.consider(&at(2), &offer(&settled("old"), LIST, None), None));
        assert!(!voter.consider(&at(3), &offer(&settled("new"), LIST, None), None));
        let led = offer(&settled("new"), "3@h:3", Some(3));
        assert!(!voter.consider(&at(3), &led, Some(BrokerId(2))));
        assert!(voter.consider(&at(3), &led, None));
        assert_eq!(voter.id(), "new");
    }

    /// Breaks in production: a slip in the list of voters mixes two clusters.
    #[test]
    fn other_lists_and_invalid_ids_are_rejected() {
        let mut voter = empty(1, 1001);
        let before = voter.id().to_owned();
        for foreign in [
            offer(&empty(2, 1002), "1@h:1,2@h:2", None),
            offer(&settled("other"), "1@elsewhere:1,2@h:2", Some(2)),
            offer(&settled("a\nnode.id=7"), LIST, Some(2)),
            offer(&settled(""), LIST, Some(2)),
        ] {
            assert!(!voter.consider(&at(2), &foreign, None), "{foreign:?}");
            assert_eq!(voter.id(), before);
        }
    }

    /// Breaks in production: the only initial voter founds a second cluster, or a voter with data changes its cluster.
    #[test]
    fn an_empty_voter_takes_the_id_of_a_candidate_that_means_it() {
        let vote = |voter| {
            Request::Vote(VoteRequest {
                epoch: ControllerEpoch(5),
                candidate: ReplicaKey::of(BrokerId(4)),
                voter: Some(ReplicaKey::of(BrokerId(voter))),
                last_epoch: ControllerEpoch(4),
                end_offset: Offset(9),
                pre_vote: true,
            })
        };
        let mut voter = empty(1, 1001);
        assert!(!voter.admits("old", &vote(2)));
        assert!(voter.admits("old", &vote(1)));
        assert!(!voter.admits("other", &vote(1)));
        assert!(!settled("own").admits("old", &vote(1)));
    }
}
