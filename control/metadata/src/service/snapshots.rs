//! When to make snapshots of the metadata.

use std::cell::Cell;
use std::rc::Rc;

use crate::controller::{has_log_ended, serves_tiering};
use crate::image::ClusterImage;
use crate::store::MetaLog;

/// Size of the log that justifies a snapshot when the process ends. A smaller log replays within some ten
/// milliseconds.
const SNAPSHOT_AT_CLOSE_BYTES: u64 = 1 << 20;

/// Makes snapshots in the background, one at a time.
pub(super) struct Snapshots {
    /// Bytes of log after which a snapshot is due.
    due_bytes: u64,
    /// After a failure the log must grow by `due_bytes` again. Otherwise every change would retry on a full
    /// disk.
    retry_bytes: Rc<Cell<u64>>,
    running: Option<reactor::Task<()>>,
    /// The log may have the record that raised the level of tiered storage. Kafka rejects it even if a later one lowers the level.
    has_tiering_level: bool,
}

impl Snapshots {
    pub(super) fn new(due_bytes: u64) -> Self {
        Snapshots {
            due_bytes,
            retry_bytes: Rc::default(),
            running: None,
            has_tiering_level: false,
        }
    }

    pub(super) fn make_if_due(&mut self, log: &MetaLog, image: &ClusterImage) {
        if has_log_ended(image) {
            return;
        }
        let bytes = log.bytes_since_snapshot();
        let is_running = self.running.as_ref().is_some_and(|task| !task.is_finished());
        self.has_tiering_level |= serves_tiering(image);
        let is_due = bytes >= self.due_bytes.max(self.retry_bytes.get());
        if (is_due || self.has_given_up_tiering(image)) && !is_running {
            self.make(log, image, bytes);
        }
    }

    pub(super) async fn finish(&mut self, log: &MetaLog, image: &ClusterImage) {
        self.wait().await;
        let bytes = log.bytes_since_snapshot();
        let is_due = bytes >= SNAPSHOT_AT_CLOSE_BYTES.min(self.due_bytes) || self.has_given_up_tiering(image);
        if is_due && !has_log_ended(image) {
            self.make(log, image, bytes);
        }
        self.wait().await;
    }

    /// Waits for the snapshot that is being written.
    pub(super) async fn wait(&mut self) {
        if let Some(running) = self.running.take() {
            running.await;
        }
    }

    /// The log has moved to another store.
    pub(super) fn forget(&mut self) {
        self.running.take().inspect(|running| running.abort());
        self.retry_bytes.set(0);
    }

    fn has_given_up_tiering(&self, image: &ClusterImage) -> bool {
        self.has_tiering_level && !serves_tiering(image)
    }

    fn make(&mut self, log: &MetaLog, image: &ClusterImage, bytes: u64) {
        self.has_tiering_level = serves_tiering(image);
        let (log, image) = (log.clone(), image.clone());
        let (retry_bytes, due_bytes) = (Rc::clone(&self.retry_bytes), self.due_bytes);
        self.running = Some(reactor::spawn(async move {
            match log.write_snapshot(image).await {
                Ok(id) => {
                    tracing::info!(
                        end_offset = id.end_offset.0,
                        log_bytes = bytes,
                        "metadata snapshot"
                    );
                    retry_bytes.set(0);
                }
                Err(error) => {
                    tracing::error!(%error, "metadata snapshot failed; the log stays as it is");
                    retry_bytes.set(bytes.saturating_add(due_bytes));
                }
            }
        }));
    }
}
