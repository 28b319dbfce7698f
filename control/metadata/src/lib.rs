//! The cluster's metadata: the metadata log and its records, the image that every broker builds from them,
//! and the controller that decides changes.
//!
//! The rules are pure: requests and an image in, records out. The metadata log and the control thread reach
//! disk, time and chance through `reactor`.

pub mod acl;
pub mod broker_settings;
pub mod client_quota;
pub mod controller;
pub mod delegation_token;
pub mod image;
pub mod quorum;
pub mod record;
pub mod scram_import;
pub mod service;
#[cfg_attr(
    not(any(feature = "etcd", feature = "zookeeper")),
    allow(dead_code, unused_variables, reason = "kv::Store may have no variant")
)]
pub mod store;
