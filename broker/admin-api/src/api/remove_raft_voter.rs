//! RemoveRaftVoter: removes a voter of the metadata log (KIP-853).

use api::Api;
use kafka_protocol::messages::RemoveRaftVoterRequest;
use types::{AclOperation, ResourceType};

use crate::handling::quorum;

pub static API: Api = Api::of_quorum(81, "RemoveRaftVoter", (0, 0), |shard, call| {
    Box::pin(quorum::change::<RemoveRaftVoterRequest>(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);
