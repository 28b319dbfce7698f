//! Kafka's APIs on the control listener, if the store is a quorum.

use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::LocalBoxFuture;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::{
    self as kafka, AddRaftVoterRequest, ApiVersionsResponse as PlainApiVersions, BeginQuorumEpochRequest,
    DescribeClusterRequest, DescribeQuorumRequest, EndQuorumEpochRequest, FetchRequest, FetchSnapshotRequest,
    RemoveRaftVoterRequest, UpdateRaftVoterRequest, VoteRequest,
};
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request as Message};
use metadata::quorum::{Request, Response};
use metadata::service::{CallError, RemoteCalls};
use net::header::RequestHeader;
use net::message::{decode_request, encode_response};
use net::messages::{
    ApiVersionsRequest, ApiVersionsResponse, UnregisterControllerRequest, UnregisterControllerResponse,
};
use node::cluster::connection_pool::{QUORUM_TIMEOUT, ask_voter};
use types::{BrokerId, ErrorCode};

use super::voter_changes::{CHANGE_TIMEOUT, RaftVoterRequest, answered};
use super::{Meeting, Replica, asks, describe, responses};
use crate::control_channel::ControllerApis;

/// Key, lowest and highest version.
const SERVED: [(i16, i16, i16); 12] = [
    // with topic ids, and with the high watermark that the follower knows
    (FetchRequest::KEY, 18, 18),
    (ApiVersionsRequest::KEY, 0, 5),
    // version 0 has no directories
    (VoteRequest::KEY, 1, 2),
    (BeginQuorumEpochRequest::KEY, 1, 1),
    (EndQuorumEpochRequest::KEY, 1, 1),
    (DescribeQuorumRequest::KEY, 0, 2),
    (FetchSnapshotRequest::KEY, 1, 1),
    (DescribeClusterRequest::KEY, 1, 2),
    (AddRaftVoterRequest::KEY, 0, 0),
    (RemoveRaftVoterRequest::KEY, 0, 0),
    (UpdateRaftVoterRequest::KEY, 0, 0),
    (UnregisterControllerRequest::KEY, 0, 0),
];

/// Answers for the replica of this member.
pub struct QuorumApis {
    pub meeting: Meeting,
}

impl ControllerApis for QuorumApis {
    fn answer(
        &self,
        frame: BytesMut,
        calls: Option<Rc<RemoteCalls>>,
    ) -> LocalBoxFuture<'static, Option<Bytes>> {
        let replica = self.meeting.replica();
        Box::pin(async move {
            match Asked::read(frame) {
                Ok(asked) => answer(replica?, asked, calls).await,
                Err(reply) => reply,
            }
        })
    }
}

/// A request with its header decoded.
pub(super) struct Asked {
    header: RequestHeader,
    body: Bytes,
}

impl Asked {
    /// A request that is served here, and needs the replica. Otherwise the reply, or `None` to close the connection.
    pub(super) fn read(mut frame: BytesMut) -> Result<Asked, Option<Bytes>> {
        let header = RequestHeader::split_from(&mut frame).map_err(|_| None)?;
        let (key, version) = (header.api_key, header.api_version);
        let asked = Asked {
            header,
            body: frame.freeze(),
        };
        let is_served = SERVED
            .into_iter()
            .any(|(served, lowest, highest)| served == key && (lowest..=highest).contains(&version));
        match (key == ApiVersionsRequest::KEY, is_served) {
            (true, true) => {
                let _who: ApiVersionsRequest = asked.decode().ok_or(None)?;
                Err(asked.reply(&ApiVersionsResponse(versions(ErrorCode::None))))
            }
            (true, false) => Err(unsupported(&asked)),
            (false, true) => Ok(asked),
            (false, false) => Err(None),
        }
    }

    pub(super) fn key(&self) -> i16 {
        self.header.api_key
    }

    fn decode<T: Message>(&self) -> Option<T> {
        let decoded = decode_request(self.header.api_version, self.body.clone());
        decoded
            .map_err(|error| tracing::debug!(%error, "a request of a member"))
            .ok()
    }

    pub(super) fn reply<T: Encodable + HeaderVersion>(&self, response: &T) -> Option<Bytes> {
        let frame = encode_response(self.header.api_version, self.header.correlation_id, response);
        frame
            .map_err(|error| tracing::error!(%error, "an answer that does not fit the protocol"))
            .ok()
    }
}

async fn answer(replica: Replica, asked: Asked, calls: Option<Rc<RemoteCalls>>) -> Option<Bytes> {
    let (key, version) = (asked.key(), asked.header.api_version);
    let (server, foreign) = (&replica.server, ErrorCode::InconsistentClusterId.code());
    match key {
        FetchRequest::KEY => {
            let message: FetchRequest = asked.decode()?;
            let request = Request::Fetch(asks::read_fetch(&message)?);
            if !server.admits(message.cluster_id.as_deref(), &request) {
                return asked.reply(&kafka::FetchResponse::default().with_error_code(foreign));
            }
            match server.serve(request).await? {
                Response::Fetch(response) => asked.reply(&responses::fetch(&response)),
                _ => None,
            }
        }
        VoteRequest::KEY => {
            let message: VoteRequest = asked.decode()?;
            let request = Request::Vote(asks::read_vote(&message)?);
            if !server.admits(message.cluster_id.as_deref(), &request) {
                return asked.reply(&kafka::VoteResponse::default().with_error_code(foreign));
            }
            match server.serve(request).await? {
                Response::Vote(response) => asked.reply(&responses::vote(&response)),
                _ => None,
            }
        }
        BeginQuorumEpochRequest::KEY => {
            let message: BeginQuorumEpochRequest = asked.decode()?;
            let request = Request::BeginQuorumEpoch(asks::read_begin(&message)?);
            if !server.admits(message.cluster_id.as_deref(), &request) {
                return asked.reply(&kafka::BeginQuorumEpochResponse::default().with_error_code(foreign));
            }
            match server.serve(request).await? {
                Response::BeginQuorumEpoch(response) => asked.reply(&responses::begin(&response)),
                _ => None,
            }
        }
        EndQuorumEpochRequest::KEY => {
            let message: EndQuorumEpochRequest = asked.decode()?;
            let request = Request::EndQuorumEpoch(asks::read_end(&message)?);
            if !server.admits(message.cluster_id.as_deref(), &request) {
                return asked.reply(&kafka::EndQuorumEpochResponse::default().with_error_code(foreign));
            }
            match server.serve(request).await? {
                Response::EndQuorumEpoch(response) => asked.reply(&responses::end(&response)),
                _ => None,
            }
        }
        FetchSnapshotRequest::KEY => {
            let message: FetchSnapshotRequest = asked.decode()?;
            let part = asks::read_fetch_snapshot(&message)?;
            let id = part.id;
            let request = Request::FetchSnapshot(part);
            if !server.admits(message.cluster_id.as_deref(), &request) {
                return asked.reply(&kafka::FetchSnapshotResponse::default().with_error_code(foreign));
            }
            match server.serve(request).await? {
                Response::FetchSnapshot(response) => asked.reply(&responses::fetch_snapshot(id, &response)),
                _ => None,
            }
        }
        DescribeQuorumRequest::KEY => {
            let request: DescribeQuorumRequest = asked.decode()?;
            let response = describe_quorum(&replica, &request).await;
            asked.reply(&describe::at_version(response, version))
        }
        DescribeClusterRequest::KEY => {
            let request: DescribeClusterRequest = asked.decode()?;
            asked.reply(&describe::controllers(server.offer()?, request.endpoint_type))
        }
        AddRaftVoterRequest::KEY => change::<AddRaftVoterRequest>(&replica, &asked).await,
        RemoveRaftVoterRequest::KEY => change::<RemoveRaftVoterRequest>(&replica, &asked).await,
        UpdateRaftVoterRequest::KEY => change::<UpdateRaftVoterRequest>(&replica, &asked).await,
        UnregisterControllerRequest::KEY => {
            let request: UnregisterControllerRequest = asked.decode()?;
            let result = calls?
                .unregister_controller(BrokerId(request.controller_id))
                .await;
            let mut response = UnregisterControllerResponse::default();
            if let Err(error) = result.map_err(CallError::into_api_error) {
                (response.error_code, response.error_message) =
                    (error.code.code(), error.message.map(net::text));
            }
            asked.reply(&response)
        }
        _ => None,
    }
}

async fn describe_quorum(
    replica: &Replica,
    request: &DescribeQuorumRequest,
) -> kafka::DescribeQuorumResponse {
    if let Some(quorum) = replica.server.describe() {
        return describe::described(request, &quorum);
    }
    match ask_leader(replica, QUORUM_TIMEOUT, request).await {
        Some(response) => response,
        None => match replica.server.leaderless() {
            Some(quorum) => describe::leaderless(request, &quorum),
            None => describe::refused(ErrorCode::NotLeaderOrFollower),
        },
    }
}

async fn change<T: RaftVoterRequest>(replica: &Replica, asked: &Asked) -> Option<Bytes>
where
    T::Response: Encodable + HeaderVersion,
{
    let request: T = asked.decode()?;
    let own_id = replica.server.cluster_id()?;
    // A request without a cluster id is accepted, as in Kafka.
    if request.cluster_id().is_some_and(|id| id.as_str() != own_id) {
        let message = format!("this is cluster {own_id}");
        return asked.reply(&T::response(ErrorCode::InconsistentClusterId, Some(message)));
    }
    let Some(change) = request.change() else {
        let message = "a voter needs a listener".to_owned();
        return asked.reply(&T::response(ErrorCode::InvalidRequest, Some(message)));
    };
    let outcome = replica.server.change_voters(change).await;
    if outcome == Err(metadata::quorum::ChangeError::NotLeader)
        && let Some(response) = ask_leader(replica, CHANGE_TIMEOUT, &request).await
    {
        return asked.reply(&response);
    }
    asked.reply(&answered::<T>(outcome))
}

/// Forwards a request to the leader. `None` if this replica leads, or knows no leader.
async fn ask_leader<T: Message>(replica: &Replica, timeout: Duration, request: &T) -> Option<T::Response> {
    let leader = replica.server.leadership()?;
    if replica.server.is(leader.controller) {
        return None;
    }
    ask_voter(&leader.endpoint, &replica.connector, timeout, request)
        .await
        .ok()
}

fn versions(code: ErrorCode) -> PlainApiVersions {
    let keys = SERVED.into_iter().map(|(key, lowest, highest)| {
        ApiVersion::default()
            .with_api_key(key)
            .with_min_version(lowest)
            .with_max_version(highest)
    });
    PlainApiVersions::default()
        .with_error_code(code.code())
        .with_api_keys(keys.collect())
}

/// In version 0, which every client can read.
fn unsupported(asked: &Asked) -> Option<Bytes> {
    let response = ApiVersionsResponse(versions(ErrorCode::UnsupportedVersion));
    encode_response(0, asked.header.correlation_id, &response).ok()
}
