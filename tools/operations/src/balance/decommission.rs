//! `ringlog cluster decommission`: orders the cluster to empty brokers or a log directory, or cancels that order.

use std::collections::{BTreeMap, BTreeSet};

use balancer::{BalanceRequest, Obstacle, Selection, Status};
use client::{AskError, Cluster};
use serde_json::json;
use types::LeanCollect;

use super::ask::{self, is_absent};
use super::{Place, json};
use crate::reassign::observe;
use crate::{Always, Answer, Error, FLATTEN, OPERAND, request};

request! {
    #[derive(Clone, Default)]
    pub struct Subject {
        brokers: Vec<i32> => OPERAND,
        directory: Option<String> => "directory",
        /// All brokers from this id on.
        from: Option<i32> => "from",
    }
}

request! {
    pub struct Decommission: "cluster decommission" -> Ordered {
        subject: Subject => FLATTEN,
        dry_run: bool => "dry-run",
    }
}

request! {
    pub struct CancelDecommission: "cluster decommission" -> Ordered {
        subject: Subject => FLATTEN,
        cancel: Always => "cancel",
    }
}

pub struct Ordered {
    pub stage: Stage,
    /// Empty if `--from` has found no broker.
    pub places: Vec<Place>,
    pub status: Status,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// A dry run has found no reason to reject the order.
    Valid,
    Begun,
    Done,
    Cancelled,
}

impl Decommission {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Ordered>, Error> {
        let answer = self.order(cluster, self.subject.selection()?).await;
        let (places, status) = match (answer, self.subject.from) {
            (Ok(status), None) => (self.subject.named(), status),
            (Ok(status), Some(first)) => {
                let mut ids = registered_from(cluster, first).await?;
                ids.extend(ordered_from(&status, first));
                (ids.into_iter().map(Place::whole).collect(), status)
            }
            (Err(error), Some(first)) if is_absent(&error) => {
                match has_replicas_from(cluster, first).await? {
                    true => return Err(error.into()),
                    false => (Vec::new(), Status::default()),
                }
            }
            (Err(error), _) => return Err(error.into()),
        };
        let stage = match (self.dry_run, places.iter().all(|place| place.is_done(&status))) {
            (true, _) => Stage::Valid,
            (false, true) => Stage::Done,
            (false, false) => Stage::Begun,
        };
        Ok(Ordered {
            stage,
            places,
            status,
        }
        .into())
    }

    /// The check comes first also without `dry_run`. A controller that hands its own vote over resigns, and the next one answers the
    /// repeated order. It no longer knows of the vote, so only the check tells who has taken it.
    async fn order(&self, cluster: &Cluster, selection: Selection) -> Result<Status, AskError> {
        let request = |validate_only| BalanceRequest::Decommission {
            selection: selection.clone(),
            validate_only,
        };
        let checked = ask::status(cluster, &request(true)).await?;
        if self.dry_run {
            return Ok(checked);
        }
        let mut status = ask::change(cluster, &request(false)).await?;
        status
            .warnings
            .retain(|warning| !checked.warnings.contains(warning));
        status.warnings.splice(..0, checked.warnings);
        Ok(status)
    }
}

impl CancelDecommission {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Ordered>, Error> {
        let selection = self.subject.selection()?;
        let (places, status) = match self.cancel(cluster, selection).await {
            Err(error) if self.subject.from.is_some() && is_absent(&error) => (Vec::new(), Status::default()),
            cancelled => cancelled?,
        };
        let stage = Stage::Cancelled;
        Ok(Ordered {
            stage,
            places,
            status,
        }
        .into())
    }

    async fn cancel(
        &self,
        cluster: &Cluster,
        selection: Selection,
    ) -> Result<(Vec<Place>, Status), AskError> {
        let places = match self.subject.from {
            Some(first) => {
                let before = ask::status(cluster, &BalanceRequest::Status { with_preview: false }).await?;
                ordered_from(&before, first).map(Place::whole).collect()
            }
            None => self.subject.named(),
        };
        let status = ask::change(cluster, &BalanceRequest::CancelDecommission { selection }).await?;
        Ok((places, status))
    }
}

impl Subject {
    fn selection(&self) -> Result<Selection, Error> {
        let usage = |text: &str| Err(Error::Usage(text.to_owned()));
        match (self.brokers.as_slice(), &self.directory, self.from) {
            ([], None, Some(first)) => Ok(Selection::From(first)),
            ([_, ..], None, None) => Ok(Selection::Brokers(self.ids().into_iter().collect())),
            ([broker], Some(path), None) => Ok(Selection::Directory {
                broker: *broker,
                path: path.clone(),
            }),
            (_, Some(_), _) => usage("--directory needs the id of exactly one broker"),
            (_, None, _) => usage("name either brokers or --from"),
        }
    }

    fn named(&self) -> Vec<Place> {
        let place = |broker| Place {
            broker,
            directories: Vec::from_iter(self.directory.clone()),
        };
        self.ids().into_iter().map(place).collect()
    }

    fn ids(&self) -> BTreeSet<i32> {
        self.brokers.iter().copied().lean_collect()
    }
}

impl Ordered {
    /// The obstacles that hold up these places.
    pub fn obstacles(&self) -> Vec<&Obstacle> {
        let concerns = |obstacle: &&Obstacle| self.places.iter().any(|place| place.is_held_up_by(obstacle));
        self.status.obstacles.iter().filter(concerns).collect()
    }
}

impl From<Ordered> for Answer<Ordered> {
    fn from(ordered: Ordered) -> Answer<Ordered> {
        let mut json = json::status(&ordered.status);
        json["state"] = json!(match ordered.stage {
            Stage::Valid => "valid",
            Stage::Begun => "begun",
            Stage::Done => "done",
            Stage::Cancelled => "cancelled",
        });
        json["brokers"] = ordered.places.iter().map(|place| place.broker).collect();
        let warnings = ordered.status.warnings.clone();
        Answer::new(json, ordered).warning(warnings)
    }
}

/// The number of replicas of each broker that has some, also if it is unregistered. Only topics that the user may describe count.
pub async fn replica_counts(cluster: &Cluster) -> Result<BTreeMap<i32, usize>, AskError> {
    let topics = cluster.topics(None).await?;
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
    for broker in partitions.flat_map(|partition| &partition.replicas) {
        *counts.entry(*broker).or_default() += 1;
    }
    Ok(counts)
}

fn ordered_from(status: &Status, first: i32) -> impl Iterator<Item = i32> {
    let whole = status
        .decommissions
        .iter()
        .filter(|order| order.directories.is_empty());
    whole.map(|order| order.broker).filter(move |id| *id >= first)
}

async fn registered_from(cluster: &Cluster, first: i32) -> Result<BTreeSet<i32>, AskError> {
    let ids = cluster
        .describe_brokers()
        .await?
        .into_iter()
        .map(|broker| broker.id);
    Ok(ids.filter(|id| *id >= first).lean_collect())
}

/// For a cluster without the balancer, whose brokers an operator may have drained by hand. In doubt, they have replicas.
async fn has_replicas_from(cluster: &Cluster, first: i32) -> Result<bool, AskError> {
    if replica_counts(cluster).await?.keys().any(|id| *id >= first) {
        return Ok(true);
    }
    let registered = Vec::from_iter(registered_from(cluster, first).await?);
    Ok(!registered.is_empty() && observe::may_have_hidden_topics(cluster, &registered).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a command that names a log directory empties whole brokers.
    #[test]
    fn a_directory_belongs_to_one_broker() {
        let selection = |brokers: &[i32], directory: Option<&str>, from| {
            let subject = Subject {
                brokers: brokers.to_vec(),
                directory: directory.map(str::to_owned),
                from,
            };
            subject.selection().ok()
        };
        let path = "/b".to_owned();
        assert_eq!(
            selection(&[4], Some("/b"), None),
            Some(Selection::Directory { broker: 4, path })
        );
        assert_eq!(
            selection(&[5, 4, 5], None, None),
            Some(Selection::Brokers(vec![4, 5]))
        );
        assert_eq!(selection(&[], None, Some(3)), Some(Selection::From(3)));
        assert_eq!(selection(&[4, 5], Some("/b"), None), None);
        assert_eq!(selection(&[], Some("/b"), Some(3)), None);
        assert_eq!(selection(&[4], None, Some(3)), None);
        assert_eq!(selection(&[], None, None), None);
    }
}
