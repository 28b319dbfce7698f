//! A service that answers just enough for these tests.

use std::cell::RefCell;
use std::future::Future;
use std::rc::Rc;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{
    ApiVersionsResponse as CrateApiVersionsResponse, MetadataRequest, MetadataResponse,
    api_versions_response::ApiVersion,
};
use net::connection::{Conduct, Order, Reply, Request, Service, Wait};
use net::member_proof::MEMBER_PROOF;
use net::message::{decode_request, encode_response};
use net::messages::{ApiVersionsRequest, ApiVersionsResponse};
use net::produce::{ProducePartitionResponse, ProduceRequest, ProduceResponse, ProduceTopicResponse};
use net::shape;
use reactor::sync::Notify;
use types::ErrorCode;

/// A small broker. Produce appends at once, and answers when the test allows it or in reverse order. Metadata answers
/// with a cluster id of the requested length. Fetch never answers.
#[derive(Default)]
pub struct Toy {
    /// First bytes of the records, in the order they were taken.
    pub log: RefCell<Vec<u8>>,
    /// Produce requests wait for their answers until there are this many.
    pub hold_until: RefCell<usize>,
    pub arrived: Notify,
    pub fetches: Rc<RefCell<usize>>,
    pub proofs: RefCell<usize>,
}

pub struct ToyService(pub Rc<Toy>);

impl Service for ToyService {
    fn conduct(api_key: i16) -> Conduct {
        let (order, wait) = match api_key {
            0 => (Order::Pipelined, Wait::Short),
            1 => (Order::Alone, Wait::ForData),
            11 => (Order::Alone, Wait::ForOthers),
            _ => (Order::Alone, Wait::Short),
        };
        Conduct { order, wait }
    }

    fn call(&self, request: Request) -> impl Future<Output = Reply> + 'static {
        let toy = self.0.clone();
        let mut request = request;
        let body = std::mem::take(&mut request.body);
        let version = request.header.api_version;
        let correlation_id = request.header.correlation_id;
        let key = request.header.api_key;
        // the ordered part: before the future is polled a second time
        let produced = (key == 0).then(|| toy.take_records(version, body.clone()));
        async move {
            match (key, produced) {
                (_, Some(Some(answer))) => {
                    while toy.log.borrow().len() < *toy.hold_until.borrow() {
                        toy.arrived.notified().await;
                    }
                    answer.map_or(Reply::None, |answer| {
                        answer.to_frame(version, correlation_id).into()
                    })
                }
                (1, _) => {
                    *toy.fetches.borrow_mut() += 1;
                    let _alive = Alive(toy.fetches.clone());
                    std::future::pending().await
                }
                (11, _) => std::future::pending().await,
                (13, _) => {
                    let _all = request.connection.memory.charge(1 << 30, Order::Alone);
                    std::future::pending().await
                }
                (MEMBER_PROOF, _) => {
                    request.connection.memory.grant_to_broker();
                    *toy.proofs.borrow_mut() += 1;
                    Reply::None
                }
                (3, _) => metadata(version, correlation_id, body.freeze()),
                (18, _) => api_versions(version, correlation_id, body.freeze()),
                (12, _) => panic!("a handler's bug"),
                _ => Reply::refuse("not served"),
            }
        }
    }
}

struct Alive(Rc<RefCell<usize>>);

impl Drop for Alive {
    fn drop(&mut self) {
        *self.0.borrow_mut() -= 1;
    }
}

impl Toy {
    fn take_records(&self, version: i16, body: BytesMut) -> Option<Option<ProduceResponse>> {
        let request = ProduceRequest::parse(version, body).ok()?;
        let mut response = ProduceResponse::default();
        for topic in request.topics {
            let mut partitions = Vec::new();
            for partition in topic.partitions {
                self.log.borrow_mut().push(partition.records?[0]);
                let base_offset = self.log.borrow().len() as i64 - 1;
                partitions.push(ProducePartitionResponse::appended(
                    partition.index,
                    base_offset,
                    -1,
                    0,
                ));
            }
            response.topics.push(ProduceTopicResponse {
                name: topic.name,
                topic_id: topic.topic_id,
                partitions,
            });
        }
        self.arrived.notify_waiters();
        Some((request.acks != 0).then_some(response))
    }
}

fn metadata(version: i16, correlation_id: i32, body: Bytes) -> Reply {
    let Ok(request) = decode_request::<MetadataRequest>(version, body) else {
        return Reply::refuse("malformed");
    };
    let name = request
        .topics
        .and_then(|topics| topics.into_iter().next())
        .and_then(|topic| topic.name);
    let length: usize = name.and_then(|name| name.parse().ok()).unwrap_or(1);
    let id = "x".repeat(length);
    let response = MetadataResponse::default().with_cluster_id(Some(id.into()));
    encode_response(version, correlation_id, &response)
        .unwrap()
        .into()
}

fn api_versions(version: i16, correlation_id: i32, body: Bytes) -> Reply {
    let mut response = CrateApiVersionsResponse::default();
    for api in shape::apis() {
        let range = ApiVersion::default().with_api_key(api.key);
        response.api_keys.push(
            range
                .with_min_version(api.version_min)
                .with_max_version(api.version_max),
        );
    }
    if decode_request::<ApiVersionsRequest>(version, body).is_err() {
        response.error_code = ErrorCode::UnsupportedVersion.code();
        return encode_response(0, correlation_id, &ApiVersionsResponse(response))
            .unwrap()
            .into();
    }
    encode_response(version, correlation_id, &ApiVersionsResponse(response))
        .unwrap()
        .into()
}
