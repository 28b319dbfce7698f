//! Plans in files: `--from` and `--write`.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use client::Cluster;
use config::decode_text;

use super::assignment::{self, Assignment};
use super::layout::{Freedom, Layout, Move, Partition};
use super::observe;
use super::plan::{self, Plan};
use crate::CliError;

pub fn read(file: &Path) -> Result<Vec<Assignment>, CliError> {
    let content = std::fs::read(file).map_err(|source| CliError::File {
        path: file.to_owned(),
        source,
    })?;
    let wrong = |what| CliError::Usage(format!("{}: {what}", file.display()));
    let text = decode_text(&content).map_err(|error| wrong(error.to_string()))?;
    assignment::parse(&text).map_err(wrong)
}

/// Writes the plan, and the current assignment for a rollback.
pub fn write(file: &Path, moves: &[Move]) -> Result<(), CliError> {
    let there: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
    let back = moves.iter().map(|moved| Assignment {
        replicas: moved.from.clone(),
        ..Assignment::from(moved)
    });
    let mut rollback = file.as_os_str().to_owned();
    rollback.push(".rollback");
    let files = [(file.to_owned(), there), (rollback.into(), back.collect())];
    for (path, assignments) in files {
        let text = format!("{}\n", assignment::write(&assignments));
        std::fs::write(&path, text).map_err(|source| CliError::Write { path, source })?;
    }
    Ok(())
}

/// The plan of a file: every partition whose replicas differ from the file.
pub async fn plan(cluster: &Cluster, assignments: &[Assignment]) -> Result<(Layout, Plan), CliError> {
    let layout = observe::layout(cluster, &[], Duration::ZERO).await?;
    if let Some(change) = first_change(&layout, assignments) {
        let text = format!("the cluster has changed since the plan was made: {change}. Plan again");
        return Err(CliError::Usage(text));
    }
    let wanted: BTreeMap<(&str, i32), &Vec<i32>> = assignments
        .iter()
        .map(|one| ((one.topic.as_str(), one.partition), &one.replicas))
        .collect();
    let plan = plan::for_replicas(&layout, &wanted).map_err(|error| CliError::Usage(error.to_string()))?;
    Ok((layout, plan))
}

/// Why a move that names its origin is no longer the move that was planned.
fn first_change(layout: &Layout, assignments: &[Assignment]) -> Option<String> {
    let partitions: BTreeMap<(&str, i32), &Partition> = (layout.partitions.iter())
        .map(|partition| ((partition.topic.as_str(), partition.index), partition))
        .collect();
    assignments.iter().find_map(|planned| {
        let (from, topic, index) = (planned.from.as_ref()?, &planned.topic, planned.partition);
        let Some(now) = partitions.get(&(topic.as_str(), index)) else {
            return Some(format!("{topic}-{index} no longer exists"));
        };
        if now.freedom == Freedom::Fixed {
            return Some(format!("{topic}-{index} is already moving"));
        }
        if now.replicas != *from {
            let replicas = &now.replicas;
            return Some(format!(
                "{topic}-{index} has the replicas {replicas:?}, not {from:?}"
            ));
        }
        let mut added = planned.replicas.iter().filter(|id| !from.contains(id));
        let down = added.find(|id| layout.broker(**id).is_none())?;
        Some(format!("broker {down} is down"))
    })
}

#[cfg(test)]
mod tests {
    use super::super::layout::Broker;
    use super::*;

    /// Breaks in production: a plan of an hour ago undoes the moves of a colleague, or fills a broker that is gone.
    #[test]
    fn a_plan_for_another_layout_is_refused() {
        let partition = |index, freedom| Partition {
            topic: "t".to_owned(),
            index,
            replicas: vec![1],
            bytes: 0,
            bytes_per_second: 0.0,
            freedom,
        };
        let layout = Layout {
            brokers: [1, 2].map(|id| Broker { id, rack: None }).to_vec(),
            partitions: vec![partition(0, Freedom::Any), partition(1, Freedom::Fixed)],
        };
        for (partition, from, to, change) in [
            (0, Some(1), 2, None),
            (0, None, 3, None),
            (0, Some(2), 1, Some("t-0 has the replicas [1], not [2]")),
            (0, Some(1), 3, Some("broker 3 is down")),
            (1, Some(1), 2, Some("t-1 is already moving")),
            (2, Some(1), 2, Some("t-2 no longer exists")),
        ] {
            let planned = Assignment {
                topic: "t".to_owned(),
                partition,
                replicas: vec![to],
                from: from.map(|id| vec![id]),
            };
            assert_eq!(first_change(&layout, &[planned]).as_deref(), change);
        }
    }
}
