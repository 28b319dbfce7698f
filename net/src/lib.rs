//! Kafka's wire protocol: frames, messages, and both sides of a connection. This crate knows no log, no topic and no
//! cluster.
//!
//! In the order of first reading:
//!
//! | module | content |
//! |---|---|
//! | [`header`], [`message`] | frames to messages and back |
//! | [`produce`], [`fetch`], [`share_fetch`] | the same without copying records |
//! | [`control_state`], [`activity`] | ringlog's own tagged fields in DescribeCluster |
//! | [`wire`], [`messages`], [`shape`] | the encoding, the declared messages and the check of requests, from the crate `wire` |
//! | [`sasl`], [`jwt`] | how clients authenticate, also with tokens of others |
//! | [`transport`], [`listener`] | the bytes of a connection, and accepting connections |
//! | [`tls`] | encrypted connections, and the certificates of both sides |
//! | [`member_proof`], [`actor`] | brokers recognise each other, and act for a user of the console |
//! | [`registry`], [`service_admin`] | ringlog's own requests for its schema registry, its mirrors and its balancer |
//! | [`http`] | reads pages of web servers |
//! | [`connection`] | the server's side: requests in, responses out, in order |
//! | [`pipeline`], [`client`] | the client's side: many requests at a time, as frames and as Kafka's messages |

pub mod activity;
pub mod actor;
#[cfg(test)]
mod agreement_tests;
pub mod client;
pub mod client_list;
pub mod connection;
pub mod control_state;
pub mod damage;
pub mod deleted_topics;
pub mod disk_usage;
pub mod fetch;
pub mod frame;
pub mod frame_receiver;
#[cfg(test)]
mod golden_tests;
pub mod header;
pub mod hidden_topics;
pub mod http;
mod java_pattern;
pub mod jwt;
pub mod lag;
pub mod listener;
pub mod member_proof;
pub mod message;
pub mod metadata_log;
pub mod pipeline;
pub mod produce;
pub mod registry;
pub mod sasl;
pub mod service_admin;
pub mod setup;
pub mod share_fetch;
pub mod source_commit;
pub mod stalls;
mod substitution;
mod text;
pub mod tiers;
pub mod tls;
pub mod transport;

pub use text::text;
pub use wire::{self, messages, shape};
