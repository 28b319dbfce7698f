//! The APIs of Kafka 4.4: their keys, versions and messages. Each file has one list of APIs, in which a row says where
//! the type of the request and that of the response come from:
//!
//! | word | type |
//! |---|---|
//! | `library` | kafka-protocol's |
//! | `wrapped` | a wrapper of kafka-protocol's, which can pair a request with a declared response |
//! | `declared` | declared in the same file: its fields have our types, as the coordinators need them |
//! | `shared` | the declared response of another API, which has the same bytes |
//!
//! The library does not publish its schemas, so a row lists the fields of the library's request for [`crate::shape`].
//! The shape of a declared request follows from its declaration. All types implement kafka-protocol's traits.

mod row;

use kafka_protocol::protocol::Request;

use crate::shape::Api;

/// A response that can report a throttle time.
pub trait Throttled {
    /// Returns the response with this throttle time. Versions without the field omit it.
    fn throttled(&self, throttle_time_ms: i32) -> Self;
}

/// Code for the request type of any API.
pub trait WithRequest {
    type Output;

    fn with<R: Request>(&self) -> Self::Output;
}

macro_rules! families {
    ($($family:ident),*) => {
        pub(crate) const APIS: &[&[Api]] = &[$($family::APIS),*];

        /// Calls `action` with the request type of an API. `None` if no API has this key.
        pub fn with_request_type<A: WithRequest>(key: i16, action: &A) -> Option<A::Output> {
            None$(.or_else(|| $family::with_request_type(key, action)))*
        }
    };
}

mod cluster;
mod configs;
mod consumer_groups;
mod data;
mod errors;
mod groups;
mod offsets;
mod quorum;
mod security;
mod share_groups;
mod streams_groups;
mod telemetry;
mod topics;
mod transactions;

families! {
    data, groups, consumer_groups, offsets, topics, configs, cluster, quorum, security,
    share_groups, streams_groups, telemetry, transactions
}

pub use {
    cluster::*, consumer_groups::*, data::*, groups::*, offsets::*, share_groups::*, streams_groups::*,
    transactions::*,
};
