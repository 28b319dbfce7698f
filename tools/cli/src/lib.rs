//! The commands of `ringlog` that do not need the broker's code. One file or folder per command, parsed by clap.
//!
//! A command parses its flags, runs a request of `operations` or asks `client`, and prints. [`target`] and [`arguments`] have
//! flags that several commands share, and [`output`] prints results.
//!
//! Each command's `run` is neither generic nor async, so its code is generated here and not again in the program.

mod acl;
pub mod arguments;
mod audit;
mod bucket;
mod cluster;
mod config;
mod confirm;
mod consume;
mod copy;
mod error;
mod format;
mod group;
mod log;
mod mirror;
pub mod output;
mod probe;
mod produce;
mod profile;
mod quota;
mod reassign;
mod request;
mod restore;
mod schema;
mod shutdown;
mod source_topic;
mod spelling;
pub mod target;
mod token;
mod topic;
mod transaction;
mod user;

pub use self::config::Config;
pub use self::mirror::Mirror;
pub use acl::Acl;
pub use audit::Audit;
pub use cluster::ClusterAction;
pub use consume::Consume;
pub use copy::CopyTopic;
pub use error::CliError;
pub use group::Group;
pub use log::Log;
pub use probe::Probe;
pub use produce::Produce;
pub use profile::Profile;
pub use quota::Quota;
pub use reassign::Reassign;
pub use restore::RestoreCluster;
pub use schema::Schema;
pub use token::Token;
pub use topic::Topic;
pub use transaction::Transaction;
pub use user::User;
