//! Runs the schema registry, whose rules are in the crate `registry`.
//!
//! One thread of each broker keeps a copy of `_schemas-0` and answers reads from it. The leader of that partition is the one writer, and
//! the other brokers forward writes to it. Shards only read and append batches: they never parse a schema.
//!
//! | file | content |
//! |---|---|
//! | `thread`, `host` | the thread, and the state that its tasks share |
//! | `copy`, `follow`, `catch_up` | the copy, the task that feeds it, and the proof that it is complete |
//! | `http/` | the port of the REST API, and its authentication |
//! | `read`, `write` | the way of a request |
//! | `topic`, `link`, `shards` | the leader of the topic, connections to it, and tasks for this broker's shards |
//! | `log_append`, `shard::schemas_log` | the work of the leader's shard |
//! | `mirrored` | the topic as a mirror of another cluster |
//! | `access`, `error` | authorization and audit events; errors |

mod access;
mod catch_up;
mod copy;
mod error;
mod follow;
mod host;
mod http;
mod link;
mod log_append;
mod metrics;
mod mirrored;
mod read;
mod shards;
mod thread;
mod topic;
mod write;

pub use http::PortError;
pub use thread::SchemaRegistry;
