//! DescribeCluster: the cluster's id, controller and brokers (KIP-700). ringlog's own tools ask for more in tagged fields.

use std::rc::Rc;

use api::Api;
use api::handling::reachable_brokers::controller;
use api::handling::reply::{NO_CONTROLLER, OPERATIONS_NOT_ASKED, text};
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse};
use net::control_state::{self, ControlState};
use node::Node;
use shard::Shard;
use types::ErrorCode;

use crate::handling::activity;

pub static API: Api = Api::new(60, "DescribeCluster", (0, 2), |shard, call| {
    Box::pin(answer(shard, call))
});

const ENDPOINT_BROKERS: i8 = 1;
const ENDPOINT_CONTROLLERS: i8 = 2;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeClusterRequest = call.decode()?;
    // Version 0 lacks this field and means brokers.
    if let Some((code, message)) = refusal(request.endpoint_type) {
        return call.reply(
            &DescribeClusterResponse::default()
                .with_error_code(code.code())
                .with_error_message(Some(text(message)))
                .with_controller_id(NO_CONTROLLER),
        );
    }
    if let Some(question) = request.unknown_tagged_fields.get(&net::activity::TAG) {
        let response = DescribeClusterResponse::default().with_controller_id(NO_CONTROLLER);
        let answer = activity::answer(&shard, &mut call.context, question).await?;
        return call.reply(&match answer {
            Ok(answer) => response.with_unknown_tagged_field(net::activity::TAG, answer),
            Err(code) => response.with_error_code(code.code()),
        });
    }
    let live = shard.cluster.endpoints(call.listener());
    let controller = controller(&live, shard.node.id);
    let brokers = if request.include_fenced_brokers {
        shard.cluster.registered_endpoints(call.listener())
    } else {
        live
    };
    let brokers = brokers.into_iter().map(|broker| {
        DescribeClusterBroker::default()
            .with_broker_id(BrokerId(broker.id))
            .with_host(text(broker.host))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.map(text))
            .with_is_fenced(request.include_fenced_brokers && broker.is_fenced)
    });
    let operations = if request.include_cluster_authorized_operations {
        call.context.authorized_cluster_operations()
    } else {
        OPERATIONS_NOT_ASKED
    };
    let mut response = DescribeClusterResponse::default();
    if request.unknown_tagged_fields.contains_key(&control_state::TAG) {
        let state = known_state(&shard.node).encode();
        response = response.with_unknown_tagged_field(control_state::TAG, state);
    }
    call.reply(
        &response
            .with_cluster_id(text(shard.node.cluster_id.as_str()))
            .with_endpoint_type(ENDPOINT_BROKERS)
            .with_controller_id(controller)
            .with_brokers(brokers.collect())
            .with_cluster_authorized_operations(operations),
    )
}

/// The error for an endpoint type other than brokers (KIP-919).
fn refusal(endpoint_type: i8) -> Option<(ErrorCode, String)> {
    match endpoint_type {
        ENDPOINT_BROKERS => None,
        ENDPOINT_CONTROLLERS => Some((
            ErrorCode::MismatchedEndpointType,
            "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
                .to_owned(),
        )),
        other => Some((
            ErrorCode::UnsupportedEndpointType,
            format!("Unsupported endpoint type {other}"),
        )),
    }
}

/// The controller and the state of the metadata log, as far as this broker knows them.
fn known_state(node: &Node) -> ControlState {
    let (metrics, now) = (&node.control, reactor::now());
    let controller = metrics.controller_with_epoch();
    ControlState {
        controller: controller.map(|(id, _)| id.0),
        controller_epoch: controller.map(|(_, epoch)| epoch.0),
        stand_in: metrics.stand_in().map(|(id, _)| id.0),
        store: Some(node.control.store().to_owned()),
        refusal: metrics
            .log_writes()
            .refusal()
            .map(|refusal| (refusal.reason, now.saturating_since(refusal.since))),
    }
}
