//! `ringlog topic restore` and `ringlog cluster restore`: from the bucket alone, into a running cluster.
//!
//! | step | file | changes |
//! |---|---|---|
//! | choose the old cluster, and examine its backups and partitions | `source`, `topic`, `partition` | nothing |
//! | compare them with the new cluster, and say what may be lost | `destination`, `plan`, `acls`, `offsets`, `report` | nothing |
//! | add the ACLs, except those of the cluster | `settings` | the new cluster |
//! | raise the generation, so that the old cluster writes no more, and repair damage | `fence` | the bucket |
//! | create the topics, whose leaders continue from the bucket | `apply` | the new cluster |
//! | set configs, offsets and quotas, and at last the ACLs of the cluster | `settings` | the new cluster |
//!
//! Each step leaves alone what an earlier run has restored, so an interrupted restore can be repeated. A drill leaves out `fence`.
//!
//! For a topic that the cluster itself has deleted, the old cluster and the new one are the same. `deleted` has what differs.

mod acls;
mod apply;
mod command;
mod deleted;
mod destination;
mod fence;
mod offsets;
mod partition;
mod plan;
mod report;
mod settings;
mod source;
mod topic;

pub use command::{RestoreCluster, RestoreTopic};
