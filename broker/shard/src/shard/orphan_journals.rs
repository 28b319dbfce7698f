//! Erases the journals of former log directories, as soon as no partition needs their records.

use std::rc::Rc;
use std::time::Duration;

use node::log_dirs::OrphanJournal;

use super::Shard;
use super::strays::{has_current_image, is_replaced};

/// Pause after each look at the journals. Deleted records should leave them within 30 s.
const PAUSE: Duration = Duration::from_secs(5);

/// Runs on one shard, until no journal is left that it could erase.
pub(super) async fn erase_when_unneeded(shard: Rc<Shard>) {
    let Some(root) = shard.node.config.journal.dir.clone() else {
        return;
    };
    let (dirs, own) = (shard.node.log_dirs.clone(), shard.node.id);
    let cluster_id = shard.image().cluster_id().to_owned();
    let mut journals = reactor::background(move || OrphanJournal::find(&root, &dirs, &cluster_id, own)).await;
    while !journals.is_empty() && !shard.partitions.is_stopping() {
        for journal in std::mem::take(&mut journals) {
            let is_needed = journal.is_needed(&shard.node.log_dirs, (&shard.image(), own), is_replaced);
            match is_needed || !has_current_image(&shard) {
                true => journals.push(journal),
                false => reactor::background(move || journal.erase()).await,
            }
        }
        reactor::sleep(PAUSE).await;
    }
}
