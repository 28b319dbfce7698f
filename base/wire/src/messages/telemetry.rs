//! Requests with which clients send their own metrics (KIP-714).

use super::row::apis;

apis! {
    71, 0..=0, flexible 0: library GetTelemetrySubscriptionsRequest { ClientInstanceId: Uuid }
        => library GetTelemetrySubscriptionsResponse;
    72, 0..=0, flexible 0: library PushTelemetryRequest {
        ClientInstanceId: Uuid,
        SubscriptionId: I32,
        Terminating: I8,
        CompressionType: I8,
        Metrics: Bytes,
    } => library PushTelemetryResponse;
}
