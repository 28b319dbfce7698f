//! One watch, on the client's thread. It only reports that there is something to read, and ends with its connection.

use std::sync::Arc;
use std::time::Duration;

use reactor::mailbox::Sender;

use super::folder_of;
use super::protocol::Request;
use super::session::{Session, connection_lost};
use crate::store::kv::{KeyRange, StoreError, WatchEvent};

/// How often the receiver is told to read anyway: ZooKeeper does not report the changes that the client may not read.
const LOOK_INTERVAL: Duration = Duration::from_secs(3);

pub(super) async fn run(session: Arc<Session>, range: KeyRange, mut events: Sender<WatchEvent>) {
    if let Err(error) = follow(&session, &range, &mut events).await {
        // if the queue is full, the receiver will read anyway, and then sees that the queue has ended
        let _ = events.try_send(WatchEvent::Lost(error.to_string()));
    }
}

/// Runs until the receiver is gone or the connection ends.
async fn follow(
    session: &Arc<Session>,
    range: &KeyRange,
    events: &mut Sender<WatchEvent>,
) -> Result<(), StoreError> {
    let client = session.client().await?;
    let mut changes = session.changes();
    client.call(Request::add_watch(folder_of(&range.from))).await??;
    // Its first tick is at once, for the changes before the watch.
    let mut look = tokio::time::interval(LOOK_INTERVAL);
    while !events.is_closed() {
        let is_touched = tokio::select! {
            // After an error, it has missed notifications.
            path = changes.recv() => path.map_or(true, |path| range.contains(&path)),
            _ = look.tick() => true,
            () = client.closed() => return Err(connection_lost()),
        };
        if is_touched {
            let _ = events.try_send(WatchEvent::Touched);
        }
    }
    Ok(())
}
