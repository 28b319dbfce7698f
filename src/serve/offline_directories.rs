//! Handles log directories that fail while the broker runs.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::controller::{AssignDirectories, Request};
use metadata::service::ControllerHandle;
use node::Node;
use node::log_dirs::{DirectoryError, LogDirs, metadata_lost};
use shard::{Router, ShardId, join_all};

/// How often the main thread checks. The shards notice a failure at once.
const CHECK_EVERY: Duration = Duration::from_millis(200);

/// Reports each failed directory to the shards and the controller. Returns when the broker cannot continue:
/// see [`metadata_lost`].
pub async fn watch(
    dirs: &LogDirs,
    main: Rc<Router>,
    controller: ControllerHandle,
    node: Arc<Node>,
) -> DirectoryError {
    let mut offline = dirs.offline_count();
    loop {
        if let Some(lost) = metadata_lost(dirs, &node.config.store) {
            return lost;
        }
        let now = dirs.offline_count();
        if now != offline {
            offline = now;
            let reported =
                (0..main.shard_count()).map(|index| main.send(ShardId(index), shard::directories_failed));
            join_all(reported).await;
            let failed = dirs.iter().filter(|(_, dir)| !dir.is_online());
            node.session
                .set_offline(failed.filter_map(|(_, dir)| dir.id()).collect());
            let request = AssignDirectories {
                broker_id: node.id,
                broker_epoch: node.session.broker_epoch().unwrap_or_default(),
                online: dirs.online().filter_map(|(_, dir)| dir.id()).collect(),
                assignments: Vec::new(),
            };
            if let Err(error) = controller.call(Request::AssignDirectories(request)).await {
                tracing::error!(%error, "cannot report an offline log directory to the controller");
            }
        }
        reactor::sleep(CHECK_EVERY).await;
    }
}
