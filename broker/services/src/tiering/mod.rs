//! The tasks that write to the bucket. Each shard runs its own, and only on a broker with `ringlog.remote.url`.
//!
//! | task | work |
//! |---|---|
//! | `uploads` | uploads the segments of the partitions that this broker leads, and deletes those that expire |
//! | `recovery` | compares a leader's log with the bucket after an unclean election or a restore |
//! | `backup` | saves the cluster's metadata and the groups' offsets |
//! | `purge` | empties the folders of deleted topics, once their time for a restore is over |
//! | `drill` | takes the place of all but `recovery` on a broker that only reads the bucket |

mod backup;
mod drill;
mod metrics;
mod purge;
mod recovery;
mod takeover;
mod uploads;

use std::mem::replace;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use metadata::broker_settings;
use metadata::image::ClusterImage;
use node::metrics::Snapshot;
use node::remote::RemoteStorage;
use reactor::sync::lock;
use shard::Shard;
use types::{BrokerEpoch, BrokerId};

use crate::{Broker, Ready, Service};

pub struct TieredStorage {
    remote: Arc<RemoteStorage>,
    own: BrokerId,
    /// The number of brokers and their latest epoch, when their URLs were last compared. Each registration changes one of them.
    compared: Mutex<(usize, Option<BrokerEpoch>)>,
}

impl TieredStorage {
    pub fn boxed(remote: Arc<RemoteStorage>, own: BrokerId) -> Box<dyn Service> {
        let compared = Mutex::default();
        Box::new(TieredStorage {
            remote,
            own,
            compared,
        })
    }
}

impl Service for TieredStorage {
    /// Is ready at once: a broker serves while its bucket is unreachable.
    fn start(&self, broker: &Broker<'_>) -> Ready {
        reactor::spawn(self.remote.clone().watch(broker.node.id)).detach();
        let remote = self.remote.clone();
        drop(
            broker
                .main
                .everywhere(move |shard| async move { start_tasks(shard, remote) }),
        );
        Box::pin(async { Ok(None) })
    }

    fn follow(&self, image: &Arc<ClusterImage>) {
        let brokers = image.brokers();
        let registrations = (brokers.len(), brokers.values().map(|broker| broker.epoch).max());
        if replace(&mut *lock(&self.compared), registrations) != registrations {
            let difference = broker_settings::outvoted(image, self.own, config::REMOTE_URL);
            self.remote.set_url_difference(difference);
        }
    }

    fn collect(&self, out: &mut Snapshot) {
        metrics::collect(&self.remote, out);
    }

    fn warnings(&self) -> String {
        metrics::warnings(&self.remote)
    }
}

/// The tasks end with the shard.
fn start_tasks(shard: Rc<Shard>, remote: Arc<RemoteStorage>) {
    reactor::spawn(recovery::run(shard.clone(), remote.clone())).detach();
    if remote.config.is_read_only {
        return reactor::spawn(drill::run(shard, remote)).detach();
    }
    reactor::spawn(uploads::run(shard.clone(), remote.clone())).detach();
    reactor::spawn(backup::run(shard.clone(), remote.clone())).detach();
    reactor::spawn(purge::run(shard, remote)).detach();
}
