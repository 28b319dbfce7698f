//! `ringlog group describe`.

use clap::Args;
use client::GroupType;
use operations::group::{Described, members, topology};
use types::printable;

use super::explanation;
use super::selection::Selection;
use crate::CliError;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Describe {
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    sections: Sections,
    /// Also show epochs, the metadata of each commit, and what each member subscribes to and will be assigned.
    #[arg(long)]
    verbose: bool,
    #[command(flatten)]
    target: Target,
}

/// The sections to show for a group. By default, all.
#[derive(Debug, Clone, Copy, Args)]
struct Sections {
    /// Only the state: assignor, coordinator and number of members.
    #[arg(long)]
    state: bool,
    /// Only offsets and lag.
    #[arg(long)]
    offsets: bool,
    /// Only members and their partitions.
    #[arg(long)]
    members: bool,
    /// Only the last rebalances: why they started, how long they took, and what a running one waits for.
    #[arg(long)]
    rebalances: bool,
    /// Only the topics of each subtopology of an application of Kafka Streams.
    #[arg(long)]
    topology: bool,
}

request!(Describe as flags => group::Describe { selection: flags.selection.request(), sections: flags.sections.request(), verbose });
request!(Sections => group::Sections { state, offsets, members, rebalances, topology });

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), |groups| {
            let texts: Vec<String> = groups.iter().map(|group| self.text(group)).collect();
            let has_tables = texts.iter().any(|text| text.contains('\n'));
            texts.join(if has_tables { "\n\n" } else { "\n" })
        })
    }

    fn text(&self, described: &Described) -> String {
        let group = &described.found;
        let mut text = format!("group {}  state {}", printable::name(&group.id), group.state);
        if matches!(group.kind, GroupType::Share | GroupType::Streams) {
            text.push_str(&format!("  type {}", group.kind.name()));
        }
        if !group.assignor.is_empty() {
            text.push_str(&format!("  assignor {}", group.assignor));
        }
        text.push_str(&format!("  coordinator {}", group.coordinator));
        if let Some(count) = group.member_count().filter(|_| !described.sections.members) {
            text.push_str(&format!("  members {count}"));
        }
        if self.verbose
            && let Some(epochs) = group.epochs
        {
            let (group, assignment) = (epochs.group, epochs.assignment);
            text.push_str(&format!("  group epoch {group}  assignment epoch {assignment}"));
        }
        // Clients choose the names of the group and its assignor.
        let mut text = types::printable::line(&text).into_owned();
        let offsets = described.sections.offsets.then(|| described.offsets());
        let members = described.sections.members.then(|| members(group, self.verbose));
        let application = group.application.as_ref().filter(|_| described.sections.topology);
        let topology = application.map(topology);
        let tables = [offsets, members, topology].into_iter().flatten();
        for table in tables.filter(|table| !table.is_empty()) {
            text.push_str(&format!("\n\n{table}"));
        }
        if let Some(explanation) = &described.explanation {
            text.push_str(&format!("\n\n{}", explanation::to_text(explanation)));
        } else if self.sections.rebalances {
            text.push_str(&format!(
                "\n\nrebalances unknown: broker {} has no page about them that this machine can reach",
                group.coordinator
            ));
        }
        text
    }
}
