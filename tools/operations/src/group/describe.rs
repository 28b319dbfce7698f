//! `ringlog group describe`.

use client::{Application, AskError, Cluster, Explanation, Group, PartitionLag};
use serde_json::{Value, json};
use types::ErrorCode;

use super::members::members;
use super::selection::Selection;
use crate::{Answer, Error, FLATTEN, Table, listed, request};

request! {
    #[derive(Default)]
    pub struct Describe: "group describe" -> Vec<Described> {
        selection: Selection => FLATTEN,
        sections: Sections => FLATTEN,
        verbose: bool => "verbose",
    }
}

request! {
    #[derive(Default, Clone, Copy)]
    pub struct Sections {
        state: bool => "state",
        offsets: bool => "offsets",
        members: bool => "members",
        rebalances: bool => "rebalances",
        topology: bool => "topology",
    }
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
pub struct Described {
    pub found: Group,
    pub sections: Sections,

    verbose: bool,
    partitions: Vec<PartitionLag>,
    pub explanation: Option<Explanation>,
}

impl Describe {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<Described>>, Error> {
        let mut described = Vec::new();
        for group in self.selection.names(cluster, &[]).await? {
            match self.describe(cluster, &group).await {
                Ok(found) => described.push(found),
                // it was deleted after the list was made
                Err(error) if self.selection.all && error.code() == Some(ErrorCode::GroupIdNotFound) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let json = match (&described[..], self.selection.single()) {
            ([only], Some(_)) => only.to_json(),
            _ => described.iter().map(Described::to_json).collect(),
        };
        let hiding = described.iter().filter(|one| one.found.hides_members);
        let hiding: Vec<&str> = hiding.map(|one| &*one.found.id).collect();
        let warning = (!hiding.is_empty()).then(|| {
            let groups = listed("group", &hiding);
            format!("the members and some offsets of {groups} are hidden: they need DESCRIBE on all topics that the members read")
        });
        Ok(Answer::new(json, described).warning(warning))
    }

    async fn describe(&self, cluster: &Cluster, group: &str) -> Result<Described, AskError> {
        let sections = self.sections.or_all();
        let found = cluster.visible_group(group).await?;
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

            verbose: self.verbose,
            partitions,
            explanation,
        })
    }
}

impl Described {
    pub fn offsets(&self) -> Table {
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
            "member_count": group.member_count(),
        });
        if let Some(epochs) = group.epochs {
            json["group_epoch"] = json!(epochs.group);
            json["assignment_epoch"] = json!(epochs.assignment);
        }
        if self.sections.offsets {
            json["offsets"] = self.offsets().to_json();
        }
        if self.sections.members {
            json["members"] = json!((!group.hides_members).then(|| members(group, self.verbose).to_json()));
        }
        if self.sections.rebalances {
            for key in ["rebalances", "waits_for"] {
                json[key] = json!(self.explanation.as_ref().map(|page| &page.0[key]));
            }
        }
        if self.sections.topology
            && let Some(application) = &group.application
        {
            json["topology"] = topology(application).to_json();
        }
        json
    }
}

pub fn topology(application: &Application) -> Table {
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
