//! `ringlog group describe`.

use std::collections::BTreeMap;

use clap::Args;
use client::{AskError, Cluster, OffsetSpec, decode_assignment, list_offsets, refused};
use serde_json::{Value, json};
use types::ErrorCode;

use super::application::Application;
use super::committed::{Committed, commits_of};
use super::described::{FoundGroup, described_group};
use super::explanation::Explanation;
use super::list::{Type, name};
use super::members::members;
use super::selection::Selection;
use crate::CliError;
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

/// What to show of a group. By default, everything.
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
    found: FoundGroup,
    sections: Sections,
    /// `--rebalances` was given, so that their absence needs a reason.
    is_explanation_asked: bool,
    verbose: bool,
    commits: BTreeMap<(String, i32), Committed>,
    /// Only of partitions that still exist.
    ends: BTreeMap<(String, i32), i64>,
    explanation: Option<Explanation>,
}

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let described = self.target.run(async |cluster| {
            let mut described = Vec::new();
            for group in self.selection.names(&cluster, &[]).await? {
                match self.describe(&cluster, &group).await {
                    Ok(found) => described.push(found),
                    // it was deleted after the list was made
                    Err(error)
                        if self.selection.is_all() && error.code() == Some(ErrorCode::GroupIdNotFound) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            Ok(described)
        })?;
        let to_json = || match (&described[..], self.selection.single()) {
            ([only], Some(_)) => only.to_json(),
            _ => Value::Array(described.iter().map(Described::to_json).collect()),
        };
        let to_text = || {
            let texts: Vec<String> = described.iter().map(Described::to_text).collect();
            let has_tables = texts.iter().any(|text| text.contains('\n'));
            texts.join(if has_tables { "\n\n" } else { "\n" })
        };
        output::emit(self.target.json, to_json, to_text);
        Ok(())
    }

    async fn describe(&self, cluster: &Cluster, group: &str) -> Result<Described, AskError> {
        let sections = self.sections.or_all();
        let found = described_group(cluster, group).await?;
        let is_dead = &*found.group.group_state == "Dead";
        let commits = match sections.offsets || is_dead {
            true => commits_of(cluster, group, found.kind).await?,
            false => BTreeMap::new(),
        };
        // older brokers answer "Dead" where newer ones say that there is no such group
        if is_dead && commits.is_empty() {
            refused(format!("group {group}"), ErrorCode::GroupIdNotFound.code(), None)?;
        }
        let explanation = match sections.rebalances {
            true => Explanation::fetch(cluster, found.coordinator, group).await,
            false => None,
        };
        Ok(Described {
            found,
            sections,
            is_explanation_asked: self.sections.rebalances,
            verbose: self.verbose,
            ends: ends(cluster, commits.keys()).await?,
            commits,
            explanation,
        })
    }
}

async fn ends(
    cluster: &Cluster,
    committed: impl Iterator<Item = &(String, i32)>,
) -> Result<BTreeMap<(String, i32), i64>, AskError> {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in committed {
        by_topic.entry(topic).or_default().push(*partition);
    }
    let mut ends = BTreeMap::new();
    for (topic, partitions) in by_topic {
        match list_offsets(cluster, topic, &partitions, OffsetSpec::Latest).await {
            Ok(found) => ends.extend(
                found
                    .into_iter()
                    .map(|(partition, end)| ((topic.to_owned(), partition), end)),
            ),
            // offsets outlive their topic for a while
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(AskError::UnknownPartition { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(ends)
}

impl Described {
    /// The members that each partition is assigned to. Those of a share group can have the same one.
    fn owners(&self) -> BTreeMap<(String, i32), String> {
        let mut owners: BTreeMap<(String, i32), String> = BTreeMap::new();
        for member in &self.found.group.members {
            for (topic, partitions) in decode_assignment(&member.member_assignment).unwrap_or_default() {
                for partition in partitions {
                    let owners = owners.entry((topic.clone(), partition)).or_default();
                    if !owners.is_empty() {
                        owners.push(',');
                    }
                    owners.push_str(&member.member_id);
                }
            }
        }
        owners
    }

    fn offsets(&self) -> Table {
        let owners = self.owners();
        let mut keys: Vec<_> = self.commits.keys().chain(owners.keys()).collect();
        keys.sort();
        keys.dedup();
        let mut columns = vec!["TOPIC", "PARTITION", "OFFSET", "END", "LAG", "MEMBER"];
        if self.verbose {
            columns.extend(["LEADER EPOCH", "METADATA"]);
        }
        let mut table = Table::new(columns);
        for key in keys {
            let committed = self.commits.get(key);
            let offset = committed.map(|committed| committed.offset);
            let end = self.ends.get(key);
            let lag = committed.and_then(|committed| committed.lag);
            let lag = lag.or(offset.zip(end).map(|(offset, end)| end - offset));
            let mut row = vec![
                json!(key.0),
                json!(key.1),
                json!(offset),
                json!(end),
                json!(lag),
                json!(owners.get(key)),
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
        let group = &self.found.group;
        let mut json = json!({
            "group": &*group.group_id.0,
            "type": name(&self.found.kind),
            "state": &*group.group_state,
            "protocol_type": &*group.protocol_type,
            "protocol": &*group.protocol_data,
            "coordinator": self.found.coordinator,
            "member_count": group.members.len(),
        });
        if let Some(assigned) = &self.found.assigned {
            json["group_epoch"] = json!(assigned.group_epoch);
            json["assignment_epoch"] = json!(assigned.assignment_epoch);
        }
        if self.sections.offsets {
            json["offsets"] = self.offsets().to_json();
        }
        if self.sections.members {
            json["members"] = members(&self.found, self.verbose).to_json();
        }
        if self.sections.rebalances {
            let explanation = self.explanation.as_ref();
            json["rebalances"] = json!(explanation.map(Explanation::rebalances));
            json["waits_for"] = json!(explanation.map(Explanation::waits_for));
        }
        if self.sections.topology
            && let Some(application) = self.found.application()
        {
            json["topology"] = application.topology().to_json();
        }
        json
    }

    fn to_text(&self) -> String {
        let group = &self.found.group;
        let mut text = format!("group {}  state {}", &*group.group_id.0, &*group.group_state);
        if matches!(self.found.kind, Type::Share | Type::Streams) {
            text.push_str(&format!("  type {}", name(&self.found.kind)));
        }
        if !group.protocol_data.is_empty() {
            text.push_str(&format!("  assignor {}", &*group.protocol_data));
        }
        text.push_str(&format!("  coordinator {}", self.found.coordinator));
        if !self.sections.members {
            text.push_str(&format!("  members {}", group.members.len()));
        }
        if self.verbose
            && let Some(assigned) = &self.found.assigned
        {
            let (group, assignment) = (assigned.group_epoch, assigned.assignment_epoch);
            text.push_str(&format!("  group epoch {group}  assignment epoch {assignment}"));
        }
        let offsets = self.sections.offsets.then(|| self.offsets());
        let members = self.sections.members.then(|| members(&self.found, self.verbose));
        let application = self.found.application().filter(|_| self.sections.topology);
        let topology = application.map(Application::topology);
        let tables = [offsets, members, topology].into_iter().flatten();
        for table in tables.filter(|table| !table.is_empty()) {
            text.push_str(&format!("\n\n{table}"));
        }
        if let Some(explanation) = &self.explanation {
            text.push_str(&format!("\n\n{}", explanation.to_text()));
        } else if self.is_explanation_asked {
            text.push_str(&format!(
                "\n\nrebalances unknown: broker {} has no page about them that this machine can reach",
                self.found.coordinator
            ));
        }
        text
    }
}
