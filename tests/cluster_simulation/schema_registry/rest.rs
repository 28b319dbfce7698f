//! Requests of the REST API, on a broker's Kafka listener.

use net::registry::{REGISTRY_REST, RestAnswer, RestRequest, VERSION};
use serde_json::{Value, json};

use crate::access::{Access, pause};

/// A broker's definite answer.
#[derive(Debug)]
pub enum Answer {
    Found(Value),
    NotFound,
}

/// `None` if the broker does not answer, or says that it cannot. A write may still take effect.
pub async fn ask(access: &Access, broker: usize, method: &str, target: &str, body: &str) -> Option<Answer> {
    let request = RestRequest {
        method,
        target,
        body: body.as_bytes(),
        forwarded: None,
    };
    let client = access.client(broker).await.ok()?;
    let answer = client.call_raw(REGISTRY_REST, VERSION, request.encode()).await;
    let answer = answer.inspect_err(|_| access.forget(broker)).ok()?;
    let Some(RestAnswer::Answered { status, body, .. }) = RestAnswer::decode(&answer) else {
        panic!("{method} {target}: no status in {answer:?}");
    };
    let body: Value = serde_json::from_slice(&body).expect("an answer in JSON");
    reactor::sim::trace_line(&format!(
        "broker {}: {method} {target}: {status} {body}",
        broker + 1
    ));
    match status {
        200 => Some(Answer::Found(body)),
        404 => Some(Answer::NotFound),
        500.. => None,
        _ => panic!("{method} {target}: {status} {body}"),
    }
}

/// Asks random brokers until one gives a definite answer.
pub async fn insist(access: &Access, method: &str, target: &str, body: &str) -> Answer {
    loop {
        if let Some(answer) = ask(access, access.any_broker(), method, target, body).await {
            return answer;
        }
        access.model.with(|state| state.figures.retried += 1);
        pause().await;
    }
}

/// The body that registers or looks up a schema. All schemas are compatible, and differ in their `doc`.
pub fn request_of(doc: &str) -> String {
    let schema = json!({"type": "record", "name": "R", "doc": doc, "fields": []});
    json!({"schema": schema.to_string()}).to_string()
}

pub fn doc_of(entry: &Value) -> String {
    let text = entry["schema"].as_str().expect("a schema");
    let schema: Value = serde_json::from_str(text).expect("a schema in JSON");
    schema["doc"].as_str().expect("a doc").to_owned()
}

pub fn id_of(entry: &Value) -> i32 {
    let id = entry["id"].as_i64().and_then(|id| i32::try_from(id).ok());
    id.expect("an id")
}
