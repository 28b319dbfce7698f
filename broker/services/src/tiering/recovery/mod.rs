//! Recovery of a leader from the bucket, after an unclean election, a restore or the loss of an only replica (`LeaderRecovery::Recovering`).
//!
//! Until the controller has the report, the replica has the role of a follower, and serves neither clients nor followers
//! (`Shard::is_recovering`). Each step can be repeated, so a crash needs no state of its own.
//!
//! | step | file | why |
//! |---|---|---|
//! | take over the manifest | `steps` | no earlier leader can upload more |
//! | start over at the tiered end, if the log lacks it | `steps`, `comparison` | uploaded records were committed, and keep their offsets |
//! | for a compacted topic, download its backup instead | `download` | such a topic is never read from the bucket |
//! | end the transactions that are open at the tiered end | `markers` | their coordinators have finished, and send no marker again |
//! | report to the controller | `task` | |

mod comparison;
mod download;
mod error;
mod markers;
mod steps;
mod task;

pub use task::run;
