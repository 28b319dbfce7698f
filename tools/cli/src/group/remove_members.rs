//! `ringlog group remove-members`.

use clap::Args;
use operations::group::removed;

use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct RemoveMembers {
    #[arg(value_name = "GROUP")]
    group: String,
    #[command(flatten)]
    members: Members,
    /// Why: for the broker's log, and for the rebalances that `ringlog group describe` shows.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
struct Members {
    /// A member id; can be repeated.
    #[arg(long = "member", value_name = "ID")]
    ids: Vec<String>,
    /// The group.instance.id of a static member; can be repeated.
    #[arg(long = "instance", value_name = "ID")]
    instances: Vec<String>,
    /// All members.
    #[arg(long, conflicts_with_all = ["ids", "instances"])]
    all: bool,
}

request!(RemoveMembers as flags => group::RemoveMembers { group, members: flags.members.request(), reason });
request!(Members => group::Members { ids, instances, all });

impl RemoveMembers {
    pub fn run(self) -> Result<(), CliError> {
        let results = self.target.print(self.target.ask(&self.request())?, |results| {
            match results.is_empty() {
                true => format!("group {} has no members", self.group),
                false => {
                    let lines = removed(results)
                        .into_iter()
                        .map(|id| format!("removed member {}", types::printable::line(id)));
                    lines.collect::<Vec<_>>().join("\n")
                }
            }
        });
        let errors = results.iter().filter_map(|(_, result)| result.as_ref().err());
        for error in errors {
            output::note(&format!("ringlog: {error}"));
        }
        match results.len() - removed(&results).len() {
            0 => Ok(()),
            failed => Err(CliError::Some {
                failed,
                total: results.len(),
                what: "removals",
            }),
        }
    }
}
