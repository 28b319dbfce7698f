//! Following the metadata log: applies the records of other controllers to this broker's image.

use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, select};

use super::port::ServiceFault;
use super::replay::READ_BYTES;
use super::runner::Runner;
use crate::broker_settings;
use crate::image::{ClusterImage, Delta};
use crate::store::{LogBatch, ReadError};

impl Runner {
    /// Reads, applies and publishes the new records of the log.
    pub(super) async fn catch_up(&mut self) -> Result<(), ServiceFault> {
        while self.seen.next < self.state.log().end_offset() && !self.seen.has_ended() {
            match self.state.log().read(self.seen.next, READ_BYTES).await {
                Ok(batches) if batches.is_empty() => break,
                Ok(batches) => self.apply(batches).await?,
                Err(ReadError::BehindLog { .. }) => self.begin_with_snapshot().await?,
                Err(ReadError::Unavailable { .. }) => break,
                Err(error) => return Err(cannot_follow(error)),
            }
        }
        if self.state.log().is_local() {
            self.snapshots.make_if_due(&self.state.log(), &self.seen.image);
        }
        Ok(())
    }

    /// Changes to the next store if the cluster has moved. Returns whether it has.
    pub(super) async fn relocate(&mut self, has_ended_log: bool) -> Result<bool, ServiceFault> {
        let state = self.state.clone();
        let relocation = &state.relocation;
        if !self.seen.has_ended() && !relocation.is_left_behind() {
            return Ok(false);
        }
        // A snapshot of a shared store writes no file, and may wait for that store for ever.
        if state.log().is_local() {
            self.snapshots.wait().await;
        }
        self.snapshots.forget();
        let moved = async {
            if self.seen.has_ended() {
                let delta = relocation
                    .continue_log(&state, &mut self.seen, has_ended_log)
                    .await?;
                self.publish_image(delta).await;
            } else if let Some((_, next)) = relocation.next() {
                relocation.join(next.config.kind(), Some(&state)).await?;
            }
            Ok::<(), ServiceFault>(())
        };
        // The next store may be lost. The next start continues the move.
        if let Either::Left((moved, _)) = select(Box::pin(moved), pin!(state.stopped())).await {
            moved?;
        }
        Ok(true)
    }

    async fn apply(&mut self, batches: Vec<LogBatch>) -> Result<(), ServiceFault> {
        let mut delta = Delta::default();
        for batch in batches {
            let middle = self.seen.image.clone();
            let later = self.seen.take(batch).map_err(cannot_follow)?;
            if hides_leader([&self.state.image(), &middle, &self.seen.image], &later) {
                self.publish_as(middle, std::mem::take(&mut delta)).await;
            }
            delta.merge(later);
        }
        self.state.metrics().log_writes().appended();
        self.publish_image(delta).await;
        Ok(())
    }

    /// Starts from a snapshot. The records before it were deleted while this broker was away or slow.
    async fn begin_with_snapshot(&mut self) -> Result<(), ServiceFault> {
        let snapshot = self.state.log().snapshot().await.map_err(cannot_follow)?;
        let Some(snapshot) = snapshot.filter(|snapshot| snapshot.id.end_offset > self.seen.next) else {
            return Err(ServiceFault::Follow(format!(
                "records from {} on are gone, and no snapshot has them",
                self.seen.next
            )));
        };
        let before = self.seen.image.clone();
        self.seen.begin_with(&snapshot).map_err(cannot_follow)?;
        self.publish_image(Delta::between(&before, &self.seen.image))
            .await;
        Ok(())
    }

    /// Publishes the current image to the shards. `delta` holds the changes since the last publish.
    pub(super) async fn publish_image(&mut self, delta: Delta) {
        self.publish_as(self.seen.image.clone(), delta).await;
    }

    async fn publish_as(&mut self, image: ClusterImage, delta: Delta) {
        let image = Arc::new(image);
        self.last_creation.follow(&image, &delta);
        self.log_broker_changes(&image, &delta);
        if self.state.leading().is_some() {
            let elections = self.state.metrics().elections();
            elections.count(&self.state.image(), &image, &delta);
        }
        if self.has_shards && !delta.is_empty() {
            self.publish.publish(image.clone(), Arc::new(delta)).await;
        }
        self.state.set_image(image);
    }

    /// Logs the nodes that joined and left: operators look for these first.
    fn log_broker_changes(&self, image: &ClusterImage, delta: &Delta) {
        if self.is_alone {
            return;
        }
        let before = self.state.image();
        let mut has_joined = false;
        for id in &delta.brokers {
            let was_active = before.node(*id).is_some_and(|broker| broker.is_active());
            let node = image.node(*id);
            let is_active = node.is_some_and(|node| node.is_active());
            has_joined |= is_active && !was_active;
            if node
                .or(before.node(*id))
                .is_some_and(|node| node.is_dedicated_controller())
            {
                match (node, was_active, is_active) {
                    (None, ..) => tracing::info!(controller = id.0, "a controller is unregistered"),
                    (_, false, true) => tracing::info!(controller = id.0, "a controller has joined"),
                    (_, true, false) => tracing::info!(controller = id.0, "a controller has left"),
                    _ => {}
                }
                continue;
            }
            match node {
                Some(broker) if broker.is_active() && !was_active => {
                    tracing::info!(broker = id.0, epoch = broker.epoch.0, "a broker has joined");
                }
                Some(broker) if !broker.is_active() && was_active => {
                    let stopping = broker.in_controlled_shutdown;
                    tracing::info!(broker = id.0, stopping, "a broker has left");
                }
                None => tracing::info!(broker = id.0, "a broker is unregistered"),
                Some(_) => {}
            }
        }
        if has_joined {
            for difference in broker_settings::compare(image).differences {
                tracing::warn!(%difference, "brokers differ in a setting that must agree");
            }
        }
    }
}

/// Whether a step from the first image to the last would skip a partition's leader. `later` leads from the middle one to the last.
///
/// The replicas of a leader transfer must agree on the sequence of leaders (invariant 26). Timeline of the loss otherwise: A, B and C
/// lead in turn. B skips its own turn, and fetches no tail from A. C asks only B for it.
pub(super) fn hides_leader(images: [&ClusterImage; 3], later: &Delta) -> bool {
    later.topics.iter().any(|(topic_id, topic)| {
        topic.partitions_changed.iter().any(|id| {
            let [first, middle, last] = images.map(|image| image.partition(*topic_id, *id)?.leader);
            middle != first && middle != last
        })
    })
}

pub(super) fn cannot_follow(error: impl std::fmt::Display) -> ServiceFault {
    ServiceFault::Follow(error.to_string())
}
