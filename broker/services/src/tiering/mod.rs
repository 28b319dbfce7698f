//! The tasks that write to the bucket. Each shard runs its own, and only on a broker with `ringlog.remote.url`.
//!
//! | task | work |
//! |---|---|
//! | `uploads` | uploads the segments of the partitions that this broker leads, and deletes those that expire |
//! | `recovery` | compares a leader's log with the bucket after an unclean election or a restore |
//! | `backup` | saves the cluster's metadata and the groups' offsets |
//! | `purge` | empties the folders of deleted topics |
//! | `drill` | takes the place of all but `recovery` on a broker that only reads the bucket |

mod backup;
mod drill;
mod metrics;
mod purge;
mod recovery;
mod takeover;
mod uploads;

use std::rc::Rc;
use std::sync::Arc;

use node::metrics::Snapshot;
use node::remote::RemoteStorage;
use shard::Shard;

use crate::{Broker, Ready, Service};

pub struct TieredStorage(Arc<RemoteStorage>);

impl TieredStorage {
    pub fn boxed(remote: Arc<RemoteStorage>) -> Box<dyn Service> {
        Box::new(TieredStorage(remote))
    }
}

impl Service for TieredStorage {
    /// Is ready at once: a broker serves while its bucket is unreachable.
    fn start(&self, broker: &Broker<'_>) -> Ready {
        reactor::spawn(self.0.clone().watch(broker.node.id)).detach();
        let remote = self.0.clone();
        drop(
            broker
                .main
                .everywhere(move |shard| async move { start_tasks(shard, remote) }),
        );
        Box::pin(async { Ok(None) })
    }

    fn collect(&self, out: &mut Snapshot) {
        metrics::collect(&self.0, out);
    }

    fn warnings(&self) -> String {
        metrics::warnings(&self.0)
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
