//! ringlog's own requests for its schema registry. They have rows like Kafka's APIs, but are not in the table.

use std::rc::Rc;

use api::Api;
use api::handling::brokers::is_broker;
use api::request::{Call, Outcome};
use net::connection::{Reply, Wait};
use net::registry::{
    Forwarded, LogMark, REGISTRY_READ, REGISTRY_REST, ReadAnswer, ReadRequest, RestAnswer, RestRequest,
    VERSION,
};
use node::audit::shortened;
use node::{Caller, Written};
use registry::{Code, MAX_BODY_BYTES, Request, Response};
use shard::Shard;
use shard::schemas_log::read_log;
use types::ErrorCode;

pub static REST: Api = Api::new(
    REGISTRY_REST,
    "SchemaRegistry",
    (VERSION, VERSION),
    |shard, call| Box::pin(rest(shard, call)),
)
.counting_entries();

pub static READ: Api = Api::new(
    REGISTRY_READ,
    "SchemaRegistryRead",
    (VERSION, VERSION),
    |shard, call| Box::pin(read(shard, call)),
)
.counting_entries()
.waiting(Wait::ForData);

/// More than the head of an HTTP request may have.
const TARGET_BYTES_MAX: usize = 1 << 20;

async fn rest(shard: Rc<Shard>, call: Call) -> Outcome {
    let Some(request) = RestRequest::decode(&call.request.body) else {
        return Ok(Reply::refuse("a malformed request of the schema registry"));
    };
    let answer = answer(&shard, &call, request).await;
    Ok(Reply::Frame(answer.frame(call.request.header.correlation_id)))
}

async fn answer(shard: &Shard, call: &Call, asked: RestRequest<'_>) -> RestAnswer {
    let Some(handle) = &shard.node.registry else {
        return RestAnswer::Off;
    };
    if asked.body.len() > MAX_BODY_BYTES || asked.method.len() + asked.target.len() > TARGET_BYTES_MAX {
        let message = format!("The request is too large: its body may have {MAX_BODY_BYTES} bytes");
        return answered(Response::error(Code::BodyTooLarge, &message), None);
    }
    let request = Request::new(asked.method, asked.target, asked.body);
    let Some(forwarded) = asked.forwarded else {
        let caller = Caller {
            principal: call.context.principal.clone(),
            address: call.context.connection.peer.get(),
            client_id: shortened(&call.request.header.client_id).to_owned(),
        };
        return answered(handle.ask(request, caller).await, None);
    };
    let Some(caller) = caller_of(forwarded).filter(|_| is_broker(shard, call)) else {
        return RestAnswer::NotBroker;
    };
    match handle.write(request, caller).await {
        Written::Answered(response, end) => answered(response, end),
        Written::NotLeader => RestAnswer::NotLeader,
        Written::Deposed => RestAnswer::Deposed,
    }
}

fn caller_of(forwarded: Forwarded<'_>) -> Option<Caller> {
    Some(Caller {
        principal: forwarded.user()?,
        address: forwarded.address,
        client_id: shortened(forwarded.client_id).to_owned(),
    })
}

fn answered(response: Response, end: Option<LogMark>) -> RestAnswer {
    RestAnswer::Answered {
        status: response.status,
        body: response.body.into(),
        end,
    }
}

async fn read(shard: Rc<Shard>, call: Call) -> Outcome {
    let Some(request) = ReadRequest::decode(&call.request.body) else {
        return Ok(Reply::refuse("a malformed read of the schema registry"));
    };
    let chunk = match is_broker(&shard, &call) {
        true => read_log(shard, request).await,
        false => Err(ErrorCode::ClusterAuthorizationFailed),
    };
    Ok(Reply::Frame(
        ReadAnswer(chunk).frame(call.request.header.correlation_id),
    ))
}
