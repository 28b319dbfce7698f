//! Steps that handlers of APIs are made of: finding partitions, converting errors, and what related APIs have in common.

pub(crate) mod append;
pub mod auto_create;
pub mod brokers;
pub mod by_partition;
pub mod control_error;
pub mod cut_off;
pub mod locate;
pub mod older_clients;
pub mod reachable_brokers;
pub(crate) mod read_partitions;
pub mod repeats;
pub mod reply;
pub(crate) mod share_acknowledgements;
pub mod share_version;
