//! One request without its length field: the header, the shape check, and then the decoder of its API, for every API
//! and version in the tables of `net::shape`; or a request of ringlog's own, which has no table. None may panic,
//! or allocate by an unchecked length field (run with `-malloc_limit_mb=64`).

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::Request;
use net::activity::Question;
use net::actor::{ACT_AS, Actor};
use net::fetch::FetchRequest;
use net::header::RequestHeader;
use net::member_proof::{Judged, Keys, MEMBER_PROOF, ProofServer, earlier_secret_of};
use net::message::decode_request;
use net::messages::{WithRequest, with_request_type};
use net::produce::{ProduceRequest, SingleProduce};
use net::registry::{ReadRequest, RestRequest, is_registry};
use net::service_admin::SERVICE_ADMIN;
use net::shape;

pub fn run(data: &[u8]) {
    let mut frame = BytesMut::from(data);
    let Ok(header) = RequestHeader::split_from(&mut frame) else {
        return;
    };
    if header.api_key == MEMBER_PROOF {
        return prove_without_secret(header.correlation_id, &frame);
    }
    let version = header.api_version;
    if header.api_key == ACT_AS {
        let actor = Actor::decode(version, &frame);
        assert!(
            actor.is_none_or(|actor| actor.principal().is_user()),
            "an actor is never a member"
        );
        return;
    }
    if header.api_key == SERVICE_ADMIN {
        return drop(Question::decode(&frame));
    }
    if is_registry(header.api_key) {
        return decode_for_registry(&frame);
    }
    let checked = shape::check(header.api_key, version, &frame);
    let body: Bytes = frame.clone().freeze();
    let decoded = match header.api_key {
        0 => decode_produce(version, &frame),
        1 => FetchRequest::parse(version, &body).map(drop).is_ok(),
        key => with_request_type(key, &IsDecoded(version, body)).expect("a header has a known key"),
    };
    assert!(
        !decoded || checked.is_ok(),
        "nothing is decoded that the shape check refuses"
    );
}

/// The general decoder must find the same records as the one for a single partition.
fn decode_produce(version: i16, body: &BytesMut) -> bool {
    let general = ProduceRequest::parse(version, body.clone());
    if let Some(single) = SingleProduce::parse(version, body) {
        let topic = &general.as_ref().expect("a valid request").topics[0];
        assert_eq!(
            topic.partitions[0].records.as_deref(),
            Some(&body[single.records])
        );
    }
    general.is_ok()
}

/// Decodes a body of this version.
struct IsDecoded(i16, Bytes);

impl WithRequest for IsDecoded {
    type Output = bool;

    fn with<R: Request>(&self) -> bool {
        decode_request::<R>(self.0, self.1.clone()).is_ok()
    }
}

/// Decodes the body as each kind of registry request. Both decoders get every body, so a seed for one key
/// also serves the other.
fn decode_for_registry(body: &[u8]) {
    if let Some(request) = RestRequest::decode(body) {
        let user = request.forwarded.and_then(|client| client.user());
        assert!(
            user.is_none_or(|user| user.is_user()),
            "a forwarded client is never a member"
        );
    }
    if let Some(request) = ReadRequest::decode(body) {
        assert_eq!(ReadRequest::decode(&request.encode()), Some(request));
    }
}

/// Sends `body` as the client's nonce, and then as its proof.
fn prove_without_secret(correlation_id: i32, body: &[u8]) {
    let secret = earlier_secret_of("not in any input");
    let keys = Keys {
        current: &secret,
        other: Some(&secret),
        earlier: Some(&secret),
    };
    let servers = [ProofServer::default(), ProofServer::default()];
    for version in [0, 0, 1, 1] {
        let judged =
            servers[usize::from(version == 1)].judge(Some(keys), version, correlation_id, body, [7; 32]);
        assert!(
            !matches!(judged, Judged::Proven(_)),
            "nobody becomes a member without the secret"
        );
    }
}
