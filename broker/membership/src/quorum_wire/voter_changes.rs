//! AddRaftVoter, RemoveRaftVoter, UpdateRaftVoter (KIP-853).

use std::time::Duration;

use config::Endpoint;
use kafka_protocol::messages::update_raft_voter_request::Listener;
use kafka_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
    UpdateRaftVoterRequest, UpdateRaftVoterResponse,
};
use kafka_protocol::protocol::StrBytes;
use metadata::quorum::{AddVoter, ChangeError, RemoveVoter, ReplicaKey, UpdateVoter, Voter, VoterChange};
use net::text;
use types::ErrorCode;
use types::{BrokerId, DirectoryId};
use uuid::Uuid;

use super::LISTENER;
use super::mapping::change_code;

/// Longer than the leader waits until the new voters have committed a change (5 s).
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(6);

/// The common part of the three requests.
pub trait RaftVoterRequest: kafka_protocol::protocol::Request {
    fn cluster_id(&self) -> Option<&StrBytes>;

    /// `None` if the request has no address.
    fn change(&self) -> Option<VoterChange>;

    fn response(code: ErrorCode, message: Option<String>) -> Self::Response;
}

/// The response with this outcome.
pub(super) fn answered<T: RaftVoterRequest>(outcome: Result<(), ChangeError>) -> T::Response {
    match outcome {
        Ok(()) => T::response(ErrorCode::None, None),
        Err(error) => T::response(change_code(&error), Some(error.to_string())),
    }
}

/// The request with which a voter reports its address.
pub(super) fn update(cluster_id: Option<String>, voter: &Voter) -> UpdateRaftVoterRequest {
    let listener = Listener::default()
        .with_name(text(LISTENER))
        .with_host(text(voter.endpoint.host.as_str()))
        .with_port(voter.endpoint.port);
    UpdateRaftVoterRequest::default()
        .with_cluster_id(cluster_id.map(text))
        .with_voter_id(voter.key.id.0)
        .with_voter_directory_id(voter.key.directory.0)
        .with_listeners(vec![listener])
}

fn key(id: i32, directory: Uuid) -> ReplicaKey {
    ReplicaKey::new(BrokerId(id), DirectoryId(directory))
}

impl RaftVoterRequest for AddRaftVoterRequest {
    fn cluster_id(&self) -> Option<&StrBytes> {
        self.cluster_id.as_ref()
    }

    fn change(&self) -> Option<VoterChange> {
        let listener = self.listeners.first()?;
        let voter = Voter {
            key: key(self.voter_id, self.voter_directory_id),
            endpoint: Endpoint {
                host: listener.host.to_string(),
                port: listener.port,
            },
        };
        Some(VoterChange::Add(AddVoter { voter }))
    }

    fn response(code: ErrorCode, message: Option<String>) -> AddRaftVoterResponse {
        AddRaftVoterResponse::default()
            .with_error_code(code.code())
            .with_error_message(message.map(text))
    }
}

impl RaftVoterRequest for RemoveRaftVoterRequest {
    fn cluster_id(&self) -> Option<&StrBytes> {
        self.cluster_id.as_ref()
    }

    fn change(&self) -> Option<VoterChange> {
        let key = key(self.voter_id, self.voter_directory_id);
        Some(VoterChange::Remove(RemoveVoter { key }))
    }

    fn response(code: ErrorCode, message: Option<String>) -> RemoveRaftVoterResponse {
        RemoveRaftVoterResponse::default()
            .with_error_code(code.code())
            .with_error_message(message.map(text))
    }
}

impl RaftVoterRequest for UpdateRaftVoterRequest {
    fn cluster_id(&self) -> Option<&StrBytes> {
        self.cluster_id.as_ref()
    }

    fn change(&self) -> Option<VoterChange> {
        let listener = self.listeners.first()?;
        let voter = Voter {
            key: key(self.voter_id, self.voter_directory_id),
            endpoint: Endpoint {
                host: listener.host.to_string(),
                port: listener.port,
            },
        };
        Some(VoterChange::Update(UpdateVoter { voter }))
    }

    fn response(code: ErrorCode, _message: Option<String>) -> UpdateRaftVoterResponse {
        UpdateRaftVoterResponse::default().with_error_code(code.code())
    }
}
