//! Handles log directories that fail, or are cordoned, while the broker runs.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::controller::{AssignDirectories, Request};
use metadata::service::ControllerHandle;
use node::Node;
use node::log_dirs::{DirectoryError, LogDirs, metadata_lost};
use reactor::join_all;
use shard::{Router, ShardId};

/// How often the main thread checks. The shards notice a failure at once.
const CHECK_EVERY: Duration = Duration::from_millis(200);
/// A controller of an earlier release accepts the report of a cordon and ignores it, so the report may repeat for a long time.
const CORDON_REPORT_EVERY: Duration = Duration::from_secs(1);

/// Reports each failed directory to the shards and the controller, and the cordon to the controller. Returns when the broker cannot
/// continue: see [`metadata_lost`].
pub async fn watch(
    dirs: &LogDirs,
    main: Rc<Router>,
    controller: ControllerHandle,
    node: Arc<Node>,
) -> DirectoryError {
    let mut offline = dirs.offline_count();
    let mut cordon_due = reactor::now();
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
                cordoned: None,
                assignments: Vec::new(),
            };
            if let Err(error) = controller.call(Request::AssignDirectories(request)).await {
                tracing::error!(%error, "cannot report an offline log directory to the controller");
            }
        }
        if let Some(request) = dirs.cordon_report(node.id, node.session.broker_epoch())
            && reactor::now() >= cordon_due
        {
            cordon_due = reactor::now() + CORDON_REPORT_EVERY;
            // In its own task: a controller that is away must not delay the checks above.
            let controller = controller.clone();
            reactor::spawn(async move { drop(controller.call(request).await) }).detach();
        }
        reactor::sleep(CHECK_EVERY).await;
    }
}
