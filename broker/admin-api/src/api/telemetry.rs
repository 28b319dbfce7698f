//! GetTelemetrySubscriptions and PushTelemetry: a client asks which of its metrics are wanted, and sends them (KIP-714).
//! As in Kafka, neither needs a permission.

use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use config::MetricsClient;
use engine::batch::Codec;
use kafka_protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest,
    PushTelemetryResponse,
};
use shard::Shard;
use shard::topic_config::view;
use types::{ErrorCode, UuidText};
use uuid::Uuid;

use crate::client_metrics::{ClientMetrics, Push, Wanted, samples};

pub static GET_SUBSCRIPTIONS: Api = Api::new(71, "GetTelemetrySubscriptions", (0, 0), |shard, call| {
    Box::pin(get_subscriptions(shard, call))
})
.of_telemetry();
pub static PUSH: Api = Api::new(72, "PushTelemetry", (0, 0), |shard, call| {
    Box::pin(push(shard, call))
})
.of_telemetry();

/// In Kafka's order: a client takes the first one that it has.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

async fn get_subscriptions(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: GetTelemetrySubscriptionsRequest = call.decode()?;
    let id = match request.client_instance_id {
        id if id.is_nil() => Uuid::from_u64_pair(reactor::random_u64(), reactor::random_u64()),
        id => id,
    };
    let wanted = wanted(&shard, &call, id);
    let mut response = GetTelemetrySubscriptionsResponse::default();
    if let Err(code) = ClientMetrics::of(&shard.node)
        .instances()
        .subscribe(reactor::now(), id, &wanted)
    {
        return call.reply(&response.with_error_code(code.code()));
    }
    response.client_instance_id = id;
    response.subscription_id = wanted.subscription_id;
    response.accepted_compression_types = CODECS.map(|codec| codec.id().cast_signed()).into();
    response.push_interval_ms = i32::try_from(wanted.interval.as_millis()).unwrap_or(i32::MAX);
    response.telemetry_max_bytes = i32::try_from(max_bytes(&shard)).unwrap_or(i32::MAX);
    // Prometheus wants sums since the start of the client.
    response.delta_temporality = false;
    response.requested_metrics = wanted.prefixes.into_iter().map(text).collect();
    call.reply(&response)
}

async fn push(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: PushTelemetryRequest = call.decode()?;
    let code = take(&shard, &call, &request).err().unwrap_or_default();
    call.reply(&PushTelemetryResponse::default().with_error_code(code.code()))
}

fn take(shard: &Shard, call: &Call, request: &PushTelemetryRequest) -> Result<(), ErrorCode> {
    let (id, metrics) = (request.client_instance_id, ClientMetrics::of(&shard.node));
    if id.is_nil() {
        return Err(ErrorCode::InvalidRequest);
    }
    let wanted = wanted(shard, call, id);
    let push = Push {
        subscription_id: request.subscription_id,
        codec: Codec::from_id(request.compression_type.cast_unsigned()),
        is_last: request.terminating,
    };
    let codec = metrics.instances().admit(reactor::now(), id, &wanted, push)?;
    let labels = [
        ("client_instance_id", UuidText(id).to_string()),
        (
            "client_id",
            call.context.connection.client_id.borrow().to_string(),
        ),
        ("principal", call.context.principal.to_string()),
    ];
    let lines = samples::lines(codec, &request.metrics, max_bytes(shard), &wanted, &labels)?;
    metrics.instances().keep(id, lines)
}

fn max_bytes(shard: &Shard) -> usize {
    shard.node.config.telemetry_max_bytes.unwrap_or(0) as usize
}

fn wanted(shard: &Shard, call: &Call, id: Uuid) -> Wanted {
    let (image, connection) = (shard.image(), &call.context.connection);
    let subscriptions = ClientMetrics::of(&shard.node).subscriptions(&image, &view(&shard.node, &image));
    let (name, version) = connection.client_software.borrow().clone().unwrap_or_default();
    let client_id = connection.client_id.borrow().clone();
    let client = MetricsClient {
        instance_id: &UuidText(id).to_string(),
        client_id: &client_id,
        software_name: &name,
        software_version: &version,
        source: connection.peer.get(),
    };
    Wanted::of(
        id,
        subscriptions
            .iter()
            .filter(|subscription| subscription.matches(&client)),
    )
}
