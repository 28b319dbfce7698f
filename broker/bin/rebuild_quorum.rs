//! `ringlog cluster rebuild-quorum`: makes one voter, which still has its disk, the only voter. With --found,
//! it starts a new, empty cluster instead.

use std::collections::BTreeSet;
use std::path::Path;

use clap::Args;
use cli::{CliError, output};
use config::{BrokerConfig, StoreUrl};
use metadata::image::{ClusterImage, PartitionImage};
use metadata::quorum::{ReplicaKey, Voter, VoterSet};
use metadata::store::kraft::{Survivor, derived_cluster_id};
use node::cluster::connector::Connector;
use node::log_dirs::{self, Locked};
use ringlog::serve::ServeError;
use serde_json::{Value, json};
use types::{BrokerId, LeanCollect, UuidText};

use super::other_voters::{Objection, objections};
use crate::error::CommandError;
use crate::stopped_broker::StoppedBroker;

/// Most partitions that are listed by name.
const NAMED_MAX: usize = 20;

/// Run it on the data directory of a stopped broker. Without --confirm, it only shows the metadata and what
/// would be lost.
#[derive(Debug, Args)]
pub struct RebuildQuorum {
    #[command(flatten)]
    broker: StoppedBroker,
    /// Brokers whose disks are lost [default: all other voters].
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    lost: Option<Vec<i32>>,
    /// Start a new, empty cluster in a directory without metadata, although a missing voter may have some.
    #[arg(long)]
    found: bool,
    /// Perform the rebuild. Do this on one node only.
    #[arg(long)]
    confirm: bool,
    /// With --confirm: rebuild even if another voter has metadata or a leader, or runs without telling its state.
    #[arg(long)]
    force: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl RebuildQuorum {
    pub fn run(self) -> Result<(), CommandError> {
        let (config, dir) = self.broker.load()?;
        let StoreUrl::Quorum(listed) = &config.store else {
            let text =
                "this command needs a quorum of brokers: pass the broker's --store quorum://ID@HOST:PORT,...";
            return Err(CliError::Usage(text.to_owned()).into());
        };
        let has_metadata = log_dirs::has_metadata(&dir).map_err(|source| CliError::File {
            path: dir.clone(),
            source,
        })?;
        match (has_metadata, self.found) {
            (true, false) | (false, true) => {}
            (true, true) => {
                let text = format!(
                    "{} has metadata: omit --found to rebuild the quorum from it",
                    dir.display()
                );
                return Err(CliError::Usage(text).into());
            }
            (false, false) => {
                let text = format!("{} has no metadata to rebuild a quorum from", dir.display());
                return Err(CliError::Usage(text).into());
            }
        }
        if self.found && !self.confirm {
            let id = config.node_id;
            output::emit(
                self.json,
                || json!({"node": id, "found": true, "rebuilt": false}),
                || {
                    format!(
                        "node {id} would start a new, empty cluster alone, without the metadata of other voters\n\
                         nothing was changed; --confirm does it"
                    )
                },
            );
            return Ok(());
        }
        // Bootstrap servers have no ids.
        let listed = listed.iter().filter(|_| config.quorum_bootstrap.is_empty());
        let listed = listed.map(|(id, endpoint)| Voter {
            key: ReplicaKey::of(BrokerId(*id)),
            endpoint: endpoint.clone(),
        });
        let listed = VoterSet::new(listed);
        let mut locked = Locked::open(&config, config.store.scheme()).map_err(ServeError::from)?;
        self.rebuild(&config, &mut locked, &dir, &listed)
    }

    fn rebuild(
        &self,
        config: &BrokerConfig,
        locked: &mut Locked,
        dir: &Path,
        listed: &VoterSet,
    ) -> Result<(), CommandError> {
        if self.found && locked.has_records() {
            let text = "the log directories have partitions, which a new cluster would not know";
            return Err(CliError::Usage(text.to_owned()).into());
        }
        let cluster_id = match locked.cluster_id().or(config.first_cluster_id.as_deref()) {
            Some(id) => id.to_owned(),
            None if self.found => UuidText(UuidText::new_id(&mut reactor::random_u64)).to_string(),
            // An earlier release was interrupted at its first start, before it had stored the id.
            None => derived_cluster_id(listed),
        };
        let survivor = Survivor::open(dir, &cluster_id)?;
        let id = BrokerId(config.node_id);
        let voters = survivor.voters.clone().unwrap_or_else(|| listed.clone());
        let endpoint = config
            .control_listener
            .clone()
            .filter(|endpoint| !endpoint.is_wildcard());
        let endpoint = [listed.get(id), voters.get(id)]
            .into_iter()
            .flatten()
            .map(|voter| voter.endpoint.clone())
            .next()
            .or(endpoint);
        let Some(endpoint) = endpoint else {
            let text = format!(
                "node {id} has no fixed address: name it in --store, or set ringlog.control.listener"
            );
            return Err(CliError::Usage(text).into());
        };
        let lost: BTreeSet<BrokerId> = match &self.lost {
            Some(lost) if lost.contains(&id.0) => {
                let text = format!("--lost must not contain node {id}, because this is its disk");
                return Err(CliError::Usage(text).into());
            }
            Some(lost) => lost.iter().copied().map(BrokerId).lean_collect(),
            None => voters.ids().filter(|voter| *voter != id).lean_collect(),
        };
        let report = Report {
            node: id,
            cluster_id,
            end_offset: survivor.end_offset.0,
            epoch: survivor.epoch.0,
            voters: voters.ids().map(|id| id.0).collect(),
            topics: survivor.image.topic_count(),
            partitions: survivor.image.partition_count(),
            losses: Losses::of(&survivor.image, &lost),
            lost: lost.iter().map(|id| id.0).collect(),
        };
        if self.confirm {
            if !self.force {
                check_other_voters(config, id, [&voters, listed])?;
            }
            locked.keep_ids(&report.cluster_id).map_err(ServeError::from)?;
            let directory = locked.directory_ids().first().copied();
            let key = directory.map_or(ReplicaKey::of(id), |directory| ReplicaKey::new(id, directory));
            survivor.rebuild(Voter { key, endpoint }, &lost)?;
        }
        output::emit(
            self.json,
            || report.to_json(self.confirm),
            || report.to_text(self.confirm),
        );
        Ok(())
    }
}

/// Fails if another voter may have metadata or a leader: two rebuilt nodes would be two clusters.
fn check_other_voters(
    config: &BrokerConfig,
    node: BrokerId,
    known: [&VoterSet; 2],
) -> Result<(), CommandError> {
    let connector = Connector::to_control_threads(config, membership::store::cluster_secret(config))
        .map_err(ServeError::from)?;
    let objections = objections(node, &connector, known)?;
    if objections.is_empty() {
        return Ok(());
    }
    let objections: Vec<String> = objections.iter().map(Objection::to_string).collect();
    Err(CliError::Usage(format!(
        "{}: nothing was changed. A majority of the voters needs no rebuild, and two rebuilt nodes would be two clusters. Stop the \
         others and rebuild the one with the greatest end_offset, or use --force",
        objections.join(", ")
    )).into())
}

/// The state of the remaining voter.
struct Report {
    node: BrokerId,
    cluster_id: String,
    end_offset: i64,
    epoch: i32,
    voters: Vec<i32>,
    lost: Vec<i32>,
    topics: usize,
    partitions: usize,
    losses: Losses,
}

/// Partitions that lose data, as `topic-partition`.
#[derive(Default)]
struct Losses {
    /// No replica is left.
    without_replica: Vec<String>,
    /// Replicas are left, but none of them was in sync, so the latest records may be lost.
    without_in_sync_replica: Vec<String>,
}

impl Losses {
    fn of(image: &ClusterImage, lost: &BTreeSet<BrokerId>) -> Losses {
        let mut losses = Losses::default();
        let survives = |ids: &[BrokerId]| ids.iter().any(|id| !lost.contains(id));
        for topic in image.topics() {
            for (index, partition) in &topic.partitions {
                let partition: &PartitionImage = partition;
                let name = || format!("{}-{index}", topic.name);
                if !survives(&partition.replicas) {
                    losses.without_replica.push(name());
                } else if !survives(&partition.isr) && !survives(&partition.eligible_leader_replicas) {
                    losses.without_in_sync_replica.push(name());
                }
            }
        }
        losses
    }
}

impl Report {
    fn to_json(&self, is_rebuilt: bool) -> Value {
        json!({
            "node": self.node.0,
            "cluster": self.cluster_id,
            "end_offset": self.end_offset,
            "epoch": self.epoch,
            "voters": self.voters,
            "lost": self.lost,
            "topics": self.topics,
            "partitions": self.partitions,
            "without_replica": self.losses.without_replica,
            "without_in_sync_replica": self.losses.without_in_sync_replica,
            "rebuilt": is_rebuilt,
        })
    }

    fn to_text(&self, is_rebuilt: bool) -> String {
        let (node, lost) = (self.node, list(&self.lost));
        let mut text = format!(
            "node {node} has the metadata of cluster {} up to offset {}, epoch {}\n\
             topics: {}, partitions: {}\n\
             voters: {}; afterwards: {node}\n\
             without the disks of {lost}:\n",
            self.cluster_id,
            self.end_offset,
            self.epoch,
            self.topics,
            self.partitions,
            list(&self.voters),
        );
        for (what, partitions) in [
            ("partitions without any replica", &self.losses.without_replica),
            (
                "partitions whose in-sync replicas are all lost",
                &self.losses.without_in_sync_replica,
            ),
        ] {
            text += &format!("  {what}: {}\n", partitions.len());
            for partition in partitions.iter().take(NAMED_MAX) {
                text += &format!("    {partition}\n");
            }
            if partitions.len() > NAMED_MAX {
                text += &format!("    and {} more\n", partitions.len() - NAMED_MAX);
            }
        }
        text += "metadata after this offset is also lost\n";
        text += &match is_rebuilt {
            true => format!(
                "done: node {node} is the only voter. Start it and the brokers that have their disks, and then the nodes whose \
                 disks were lost. Do not do this on another node: it would become a second cluster"
            ),
            false => {
                "nothing was changed; --confirm makes this node the only voter. Do this on one node only"
                    .to_owned()
            }
        };
        text
    }
}

fn list(ids: &[i32]) -> String {
    let ids: Vec<String> = ids.iter().map(i32::to_string).collect();
    match ids.is_empty() {
        true => "none".to_owned(),
        false => ids.join(", "),
    }
}
