//! Saves this broker's image whenever it may become the last copy of the metadata (invariant 29).
//!
//! A broker of etcd or ZooKeeper has the metadata only in memory. So it writes the image to its disk when it moves to such a store, when
//! that store fails, and when the broker stops.

use std::time::Duration;

use engine::planted::{self, Bug};
use types::Timestamp;
use uuid::Uuid;

use super::shared_state::SharedState;
use crate::controller::has_log_ended;
use crate::image::ClusterImage;
use crate::store::shared::SavedImage;
use crate::store::{Member, MetaLog, StoreConfig, kept};

const EXPIRE_EVERY: Duration = Duration::from_secs(600);

/// Does nothing unless `store` is a shared one. A failure does not stop the broker, because other brokers save their images, too.
pub(super) async fn save(store: &StoreConfig, log_id: Option<Uuid>, member: &Member, image: ClusterImage) {
    let Some(dir) = store.shared().and_then(|shared| shared.dir.clone()) else {
        return;
    };
    if planted::is(Bug::ImageNotSaved) {
        return;
    }
    let saved = SavedImage {
        store: store.kind().to_owned(),
        log_id,
        secret: member.secret.bytes().copied(),
        image,
    };
    if let Err(error) = reactor::background(move || saved.save(&dir)).await {
        tracing::warn!(%error, "cannot save a copy of the metadata");
    }
}

/// Saves the image that the shards use. That of an ended log is saved as the first one of the next store.
pub(super) async fn save_current(state: &SharedState) {
    let image = state.image();
    if let MetaLog::Shared(log) = state.log()
        && !has_log_ended(&image)
    {
        let image = ClusterImage::clone(&image);
        save(state.relocation.store(), Some(log.log_id()), &state.me, image).await;
    }
}

/// Deletes old copies, but only while the cluster's store works.
pub(super) async fn expire(state: &SharedState) {
    while let Some(dir) = state.relocation.store().dir().map(ToOwned::to_owned) {
        reactor::sleep(EXPIRE_EVERY).await;
        if state.session.is_live(reactor::now()) && state.metrics().log_writes().refusal().is_none() {
            let now = state.session.clock().earliest(Timestamp(reactor::wall_ms()));
            if let Err(error) = reactor::background(move || kept::remove_expired(&dir, now)).await {
                tracing::warn!(%error, "cannot delete an old copy of the metadata");
            }
        }
    }
}
