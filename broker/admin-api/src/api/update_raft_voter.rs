//! UpdateRaftVoter: changes the endpoint of a voter of the metadata log (KIP-853).

use api::Api;
use kafka_protocol::messages::UpdateRaftVoterRequest;
use types::{AclOperation, ResourceType};

use crate::handling::quorum;

pub static API: Api = Api::of_quorum(82, "UpdateRaftVoter", (0, 0), |shard, call| {
    Box::pin(quorum::change::<UpdateRaftVoterRequest>(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);
