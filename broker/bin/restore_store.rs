//! `ringlog cluster restore-store`: writes the image that a broker has saved to an empty etcd or ZooKeeper.

use std::path::Path;
use std::sync::Arc;

use clap::Args;
use cli::target::on_reactor;
use cli::{CliError, output};
use config::{BrokerConfig, Endpoint, StoreUrl};
use membership::quorum_wire::Meeting;
use membership::store;
use metadata::image::ClusterImage;
use metadata::store::shared::{SavedImage, SavedImageError};
use node::cluster::connector::Connector;
use node::log_dirs::Locked;
use ringlog::serve::ServeError;
use serde_json::json;
use types::{BrokerId, printable};

use crate::error::CommandError;
use crate::other_voters::accepts_connections;
use crate::stopped_broker::StoppedBroker;

/// Stop all brokers, and run it with the configuration of one, which names the empty store. Without --confirm, it only shows that
/// broker's copy.
#[derive(Debug, Args)]
pub struct RestoreStore {
    #[command(flatten)]
    broker: StoppedBroker,
    /// Write the copy. Do this on the broker with the greatest end_offset.
    #[arg(long)]
    confirm: bool,
    /// With --confirm: give up later metadata that a broker has seen, and do not check that the other brokers are stopped.
    #[arg(long)]
    force: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl RestoreStore {
    pub fn run(self) -> Result<(), CommandError> {
        let (config, dir) = self.broker.load()?;
        let saved = SavedImage::load(&dir)?;
        let _locked = Locked::open(&config, store::in_use(&config).scheme()).map_err(ServeError::from)?;
        let url = target(&config, &saved)?;
        let missed_end = saved.missed_end(&dir).map_err(SavedImageError::from)?;
        let (node, end, image) = (config.node_id, saved.end_offset().0, &saved.image);
        let missed = missed_end.map(|seen| {
            format!("this broker has seen the metadata up to end_offset {seen}, which its copy lacks")
        });
        if self.confirm {
            if !self.force {
                refuse_if(
                    missed
                        .as_ref()
                        .map(|missed| format!("{missed}. Use the copy of another broker, or --force")),
                )?;
                refuse_if(running_brokers(image, BrokerId(node))?)?;
            }
            restore(&config, url, &dir, &saved, self.force)?;
        }
        let (cluster_id, topics, partitions) =
            (image.cluster_id(), image.topic_count(), image.partition_count());
        let json = || {
            json!({
                "node": node,
                "cluster_id": cluster_id,
                "store": url.scheme(),
                "end_offset": end,
                "seen_end_offset": missed_end.map_or(end, |seen| seen.0),
                "topics": topics,
                "partitions": partitions,
                "restored": self.confirm,
            })
        };
        let text = || {
            let copy = format!(
                "node {node} has metadata of cluster {} up to end_offset {end}\ntopics: {topics}, partitions: {partitions}",
                printable::line(cluster_id)
            );
            let result = match self.confirm {
                true => format!(
                    "done: {} has this metadata. Start all brokers with that store",
                    url.scheme()
                ),
                false => format!(
                    "nothing was changed; --confirm writes it to {}. Do this on the broker with the greatest end_offset",
                    url.scheme()
                ),
            };
            Vec::from_iter([Some(copy), missed.clone(), Some(result)].into_iter().flatten()).join("\n")
        };
        output::emit(self.json, json, text);
        Ok(())
    }
}

/// The store that the directory uses, or the one that it has not reached in a move.
fn target<'a>(config: &'a BrokerConfig, saved: &SavedImage) -> Result<&'a StoreUrl, CliError> {
    let next = config.planned_move.as_ref().filter(|_| saved.begins_store());
    let mut stores = [store::in_use(config)]
        .into_iter()
        .chain(next.map(|planned| &planned.to));
    stores.find(|url| url.scheme() == saved.store).ok_or_else(|| {
        CliError::Usage(format!(
            "the saved metadata is that of {}, but this broker uses {}. After an unfinished move, name the empty store in \
             ringlog.store.next. For a quorum, use `ringlog cluster rebuild-quorum`",
            printable::line(&saved.store),
            store::in_use(config).scheme()
        ))
    })
}

/// A broker that runs may still have its store, and the restored one would make a second cluster.
fn running_brokers(image: &ClusterImage, own: BrokerId) -> Result<Option<String>, CliError> {
    let others = image.nodes().values().filter(|node| node.id != own);
    let asked = others.map(async |node| {
        // The control listener's port may be another one after each start.
        let ports = node.endpoints.iter().map(async |listener| {
            let (host, port) = (listener.host.clone(), listener.port);
            let at = Endpoint { host, port };
            accepts_connections(&at).await.then_some(at)
        });
        let at = reactor::join_all(ports).await.into_iter().flatten().next()?;
        Some(format!("broker {} runs at {at}", node.id))
    });
    let running = Vec::from_iter(
        on_reactor(async { reactor::join_all(asked).await })?
            .into_iter()
            .flatten(),
    );
    Ok((!running.is_empty()).then(|| {
        format!(
            "{}. Stop all brokers, and compare their copies",
            running.join(", ")
        )
    }))
}

fn refuse_if(why: Option<String>) -> Result<(), CliError> {
    why.map_or(Ok(()), |why| {
        Err(CliError::Usage(format!("nothing was changed: {why}")))
    })
}

fn restore(
    config: &BrokerConfig,
    url: &StoreUrl,
    dir: &Path,
    saved: &SavedImage,
    is_forced: bool,
) -> Result<(), CommandError> {
    let connector =
        Connector::to_control_threads(config, store::cluster_secret(config)).map_err(ServeError::from)?;
    let store = store::configured(
        config,
        url,
        dir,
        true,
        Meeting::unique(),
        &connector,
        &Arc::default(),
    );
    let store = store.map_err(ServeError::from)?;
    Ok(on_reactor(saved.restore(
        &store,
        BrokerId(config.node_id),
        is_forced,
    ))??)
}
