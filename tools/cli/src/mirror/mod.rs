//! `ringlog mirror`: one file per action.

pub mod check;
pub mod create;
pub mod link;
mod old_cluster;
pub mod promote;
pub mod resume;
mod rollback;
mod show;
mod source;
pub mod status;
pub mod verify;
mod wait;

use clap::{Args, Subcommand};

use super::CliError;

/// Copy the topics of another cluster with all their offsets, to move from Kafka or to keep a standby.
///
/// The brokers read the source through a link. Its topics here are read-only mirrors until they are promoted. Configs, group
/// offsets, ACLs, quotas and schemas follow, too. In all these commands, -b names the ringlog cluster that gets the copy.
#[derive(Debug, Args)]
pub struct Mirror {
    #[command(subcommand)]
    action: Box<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show what a link would copy, what it cannot, and how long that takes. Changes nothing.
    Check(check::Check),
    /// Create a link, and begin to copy.
    Create(create::Create),
    /// Show the state, the lag and the problems of links and their topics.
    #[command(visible_alias = "list")]
    Status(status::Status),
    /// Compare the records, topic configs, group offsets and ACLs of both clusters. Changes nothing.
    Verify(verify::Verify),
    /// Make mirrors writable as soon as nothing is missing. Stop the source's producers first.
    Promote(promote::Promote),
    /// Make mirrors writable at once, because the source is gone. Records that are not copied yet are lost.
    Failover(promote::Failover),
    /// Undo a promotion: bring the new records and the offsets of groups to the old cluster.
    ///
    /// The topics become read-only here. Each committed record is appended once, with its partition, timestamp and headers. After a
    /// failure, Ctrl-C or kill -9, the same command continues. Stop the consumers first.
    Rollback(rollback::Rollback),
    /// Change the source, the throttle or the topics of a link.
    Alter(link::Alter),
    /// Stop copying for a while.
    Pause(link::Pause),
    /// Continue after a pause, or let stopped partitions follow the source again.
    Resume(resume::Resume),
    /// Delete a link that has no read-only topics. Its topics and their records stay.
    Delete(link::Delete),
}

impl Mirror {
    pub fn run(self) -> Result<(), CliError> {
        match *self.action {
            Action::Check(action) => action.run(),
            Action::Create(action) => action.run(),
            Action::Status(action) => action.run(),
            Action::Promote(action) => action.run(),
            Action::Failover(action) => action.run(),
            Action::Verify(action) => action.run(),
            Action::Rollback(action) => action.run(),
            Action::Alter(action) => action.run(),
            Action::Pause(action) => action.run(),
            Action::Resume(action) => action.run(),
            Action::Delete(action) => action.run(),
        }
    }
}
