//! The last stage: stops the broker in an order that loses nothing.

use std::rc::Rc;
use std::time::Duration;

use node::audit;
use node::log_dirs::{self, Directories};
use shard::Router;
use types::BrokerEpoch;

use super::error::ServeError;
use super::launch::Launched;
use super::process::Process;
use super::serving::Ending;
use super::shards::Shards;
use super::upkeep;

/// How long the controller may take to move this broker's leaderships when it stops.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);

#[reactor::boxed(?Send)]
pub(super) async fn stop(process: &Process, mut broker: Launched, ending: Ending) -> Result<(), ServeError> {
    let main = &broker.running.main;
    process.life.stop();
    match &ending {
        Ending::Failed(error) => tracing::error!(%error, "stopping"),
        Ending::Asked if broker.is_cluster => {
            main.everywhere(audit::flush).await;
            broker.controller.leave(HANDOVER_TIMEOUT).await;
            main.everywhere(shard::serve_tails).await;
        }
        Ending::Asked | Ending::Unregistered => {}
    }
    broker.checkpoints.abort();
    let epoch = match ending {
        Ending::Unregistered => None,
        Ending::Asked | Ending::Failed(_) => process.session.broker_epoch(),
    };
    let epoch = epoch.unwrap_or(BrokerEpoch::NONE);
    let stopped = stop_shards(main, broker.shards, &broker.directories, epoch).await;
    drop(broker.services);
    if let Ending::Failed(error) = ending {
        return Err(error);
    }
    stopped?;
    Ok(broker.controller.stop().await?)
}

/// Sends the last responses, closes the logs, then marks the directories as clean.
async fn stop_shards(
    main: &Rc<Router>,
    shards: Shards,
    directories: &Directories,
    epoch: BrokerEpoch,
) -> Result<(), ServeError> {
    main.everywhere(shard::drain).await;
    main.everywhere(audit::finish).await;
    let closed = main.everywhere(shard::close).await;
    let mut written =
        log_dirs::write_checkpoints(directories, async || upkeep::checkpoints(main).await).await;
    main.everywhere(shard::end).await;
    shards.join()?;
    // If a shard does not answer, its logs are as after a crash.
    if let Ok(unclean) = closed.into_iter().collect::<Result<Vec<_>, _>>() {
        written = directories.close(epoch, &unclean.concat(), written);
    }
    match written {
        // Nothing is lost, and a supervisor must not take the stop for a failure.
        Err(error) if error.is_disk_full() => {
            tracing::warn!(%error, "disk full: the next start will check the logs as after a crash");
            Ok(())
        }
        written => Ok(written?),
    }
}
