//! The real controller, its store, and whether the metadata log accepts writes. Only ringlog's command line asks for these.
//!
//! Clients see the broker that they ask as the controller, because it forwards their requests. ringlog's command line
//! asks for the real controller with a tagged field in DescribeCluster. Only the answer to such a request has the
//! field, and other programs skip it.

use std::time::Duration;

use bytes::Bytes;
use serde_json::{Value, json};

/// Kafka numbers its tags from 0. This one leaves room for them.
pub const TAG: i32 = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControlState {
    /// `None` if there is no controller.
    pub controller: Option<i32>,
    /// The controller's epoch, and the scheme of `ringlog.store`. Brokers up to 0.5.0 tell neither.
    pub controller_epoch: Option<i32>,
    pub store: Option<String>,
    /// The broker that answers for a dedicated controller, which clients cannot reach.
    pub stand_in: Option<i32>,
    /// Why the metadata log accepts no writes, and for how long.
    pub refusal: Option<(String, Duration)>,
}

impl ControlState {
    pub fn encode(&self) -> Bytes {
        let refusal = self
            .refusal
            .as_ref()
            .map(|(reason, since)| json!({"reason": reason, "for_ms": since.as_millis()}));
        let state = json!({
            "controller": self.controller,
            "controller_epoch": self.controller_epoch,
            "store": self.store,
            "refusal": refusal,
            "stand_in": self.stand_in,
        });
        Bytes::from(state.to_string())
    }

    /// `None` if the bytes come from another program.
    pub fn decode(bytes: &[u8]) -> Option<ControlState> {
        let value: Value = serde_json::from_slice(bytes).ok()?;
        let refusal = match value.get("refusal")? {
            Value::Null => None,
            refusal => Some((
                refusal.get("reason")?.as_str()?.to_owned(),
                Duration::from_millis(refusal.get("for_ms")?.as_u64()?),
            )),
        };
        let controller = match value.get("controller")? {
            Value::Null => None,
            id => Some(i32::try_from(id.as_i64()?).ok()?),
        };
        Some(ControlState {
            controller,
            controller_epoch: value["controller_epoch"]
                .as_i64()
                .and_then(|epoch| epoch.try_into().ok()),
            store: value["store"].as_str().map(str::to_owned),
            stand_in: value["stand_in"].as_i64().and_then(|id| id.try_into().ok()),
            refusal,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_reads_back_and_other_bytes_are_none() {
        // `cluster info` would name a controller that is none.
        for state in [
            ControlState {
                controller: Some(3),
                controller_epoch: Some(7),
                store: Some("etcd".to_owned()),
                stand_in: Some(4),
                refusal: None,
            },
            ControlState {
                refusal: Some(("no \"majority\"".to_owned(), Duration::from_millis(12))),
                ..ControlState::default()
            },
        ] {
            assert_eq!(ControlState::decode(&state.encode()), Some(state));
        }
        let of_earlier_release = ControlState::decode(br#"{"controller":null,"refusal":null}"#);
        assert_eq!(of_earlier_release, Some(ControlState::default()));
        for bytes in ["", "{}", "7", "{\"controller\":\"3\",\"refusal\":null}"] {
            assert_eq!(ControlState::decode(bytes.as_bytes()), None, "{bytes}");
        }
    }
}
