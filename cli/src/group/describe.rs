//! `ringlog group describe`.

use clap::Args;
use client::{Application, AskError, Cluster, Explanation, Group, GroupType, PartitionLag};
use serde_json::{Value, json};
use types::ErrorCode;

use super::explanation;
use super::members::members;
use super::selection::Selection;
use crate::CliError;
use crate::invocation::Answer;
use crate::output::{self, Table};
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

impl Sections {
    fn or_all(self) -> Sections {
        match self.state || self.offsets || self.members || self.rebalances || self.topology {
            true => self,
            false => Sections {
                state: true,
                offsets: true,
                members: true,
                rebalances: true,
                topology: true,
            },
        }
    }
}

/// A group, with data from its coordinator and from the leaders of its partitions.
struct Described {
    found: Group,
    sections: Sections,
    /// `--rebalances` was given, so that their absence needs a reason.
    is_explanation_asked: bool,
    verbose: bool,
    partitions: Vec<PartitionLag>,
    explanation: Option<Explanation>,
}

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let described = self
            .target
            .run(async |cluster| self.describe_all(&cluster).await)?;
        let to_text = || {
            let texts: Vec<String> = described.iter().map(Described::to_text).collect();
            let has_tables = texts.iter().any(|text| text.contains('\n'));
            texts.join(if has_tables { "\n\n" } else { "\n" })
        };
        output::emit(self.target.json, || self.to_json(&described), to_text);
        Ok(())
    }

    async fn describe_all(&self, cluster: &Cluster) -> Result<Vec<Described>, CliError> {
        let mut described = Vec::new();
        for group in self.selection.names(cluster, &[]).await? {
            match self.describe(cluster, &group).await {
                Ok(found) => described.push(found),
                // it was deleted after the list was made
                Err(error) if self.selection.is_all() && error.code() == Some(ErrorCode::GroupIdNotFound) => {
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(described)
    }

    fn to_json(&self, described: &[Described]) -> Value {
        match (described, self.selection.single()) {
            ([only], Some(_)) => only.to_json(),
            _ => described.iter().map(Described::to_json).collect(),
        }
    }

    async fn describe(&self, cluster: &Cluster, group: &str) -> Result<Described, AskError> {
        let sections = self.sections.or_all();
        let found = cluster.group(group).await?;
        // only its offsets tell whether a dead group exists
        let partitions = match sections.offsets || found.is_dead() {
            true => cluster.lag(&found).await?,
            false => Vec::new(),
        };
        let explanation = match sections.rebalances {
            true => Explanation::fetch(cluster, found.coordinator, group).await,
            false => None,
        };
        Ok(Described {
            found,
            sections,
            is_explanation_asked: self.sections.rebalances,
            verbose: self.verbose,
            partitions,
            explanation,
        })
    }
}

impl Answer for Describe {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.to_json(&self.describe_all(cluster).await?))
    }
}

impl Described {
    fn offsets(&self) -> Table {
        let mut columns = vec!["TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER"];
        if self.verbose {
            columns.extend(["LEADER EPOCH", "METADATA"]);
        }
        let mut table = Table::new(columns);
        for partition in &self.partitions {
            let committed = partition.committed.as_ref();
            let members = (!partition.members.is_empty()).then(|| partition.members.join(","));
            let mut row = vec![
                json!(partition.topic),
                json!(partition.partition),
                json!(committed.map(|committed| committed.offset)),
                json!(partition.end),
                json!(partition.lag),
                json!(members),
            ];
            if self.verbose {
                row.push(json!(committed.and_then(|committed| committed.leader_epoch)));
                let metadata = committed.map(|committed| &committed.metadata);
                row.push(json!(metadata.filter(|metadata| !metadata.is_empty())));
            }
            table.row(row);
        }
        table
    }

    fn to_json(&self) -> Value {
        let group = &self.found;
        let mut json = json!({
            "group": group.id,
            "type": group.kind.name(),
            "state": group.state,
            "protocol_type": group.protocol_type,
            "protocol": group.assignor,
            "coordinator": group.coordinator,
            "member_count": group.members.len(),
        });
        if let Some(epochs) = group.epochs {
            json["group_epoch"] = json!(epochs.group);
            json["assignment_epoch"] = json!(epochs.assignment);
        }
        if self.sections.offsets {
            json["offsets"] = self.offsets().to_json();
        }
        if self.sections.members {
            json["members"] = members(group, self.verbose).to_json();
        }
        if self.sections.rebalances {
            let explanation = self.explanation.as_ref();
            json["rebalances"] = json!(explanation.map(Explanation::rebalances));
            json["waits_for"] = json!(explanation.map(Explanation::waits_for));
        }
        if self.sections.topology
            && let Some(application) = &group.application
        {
            json["topology"] = topology(application).to_json();
        }
        json
    }

    fn to_text(&self) -> String {
        let group = &self.found;
        let mut text = format!("group {}  state {}", group.id, group.state);
        if matches!(group.kind, GroupType::Share | GroupType::Streams) {
            text.push_str(&format!("  type {}", group.kind.name()));
        }
        if !group.assignor.is_empty() {
            text.push_str(&format!("  assignor {}", group.assignor));
        }
        text.push_str(&format!("  coordinator {}", group.coordinator));
        if !self.sections.members {
            text.push_str(&format!("  members {}", group.members.len()));
        }
        if self.verbose
            && let Some(epochs) = group.epochs
        {
            let (group, assignment) = (epochs.group, epochs.assignment);
            text.push_str(&format!("  group epoch {group}  assignment epoch {assignment}"));
        }
        // Clients choose the names of the group and its assignor.
        let mut text = types::printable::line(&text).into_owned();
        let offsets = self.sections.offsets.then(|| self.offsets());
        let members = self.sections.members.then(|| members(group, self.verbose));
        let application = group.application.as_ref().filter(|_| self.sections.topology);
        let topology = application.map(topology);
        let tables = [offsets, members, topology].into_iter().flatten();
        for table in tables.filter(|table| !table.is_empty()) {
            text.push_str(&format!("\n\n{table}"));
        }
        if let Some(explanation) = &self.explanation {
            text.push_str(&format!("\n\n{}", explanation::to_text(explanation)));
        } else if self.is_explanation_asked {
            text.push_str(&format!(
                "\n\nrebalances unknown: broker {} has no page about them that this machine can reach",
                group.coordinator
            ));
        }
        text
    }
}

fn topology(application: &Application) -> Table {
    let mut table = Table::new(["SUBTOPOLOGY", "INPUTS", "REPARTITION TOPICS", "CHANGELOGS"]);
    for subtopology in &application.subtopologies {
        table.row([
            json!(subtopology.id),
            json!(subtopology.inputs),
            json!(subtopology.repartition_topics),
            json!(subtopology.changelogs),
        ]);
    }
    table
}
