//! The cluster's metadata, as the groups of the newer protocols use it.

use std::sync::Arc;

use metadata::image::{ClusterImage, Delta};

pub(super) struct Cluster {
    pub(super) image: Arc<ClusterImage>,
    /// Offset of the metadata in which topics were last created or deleted, or ACLs changed.
    pub(super) names_version: i64,
}

impl Default for Cluster {
    fn default() -> Self {
        Cluster::new(Arc::new(ClusterImage::empty("")))
    }
}

impl Cluster {
    pub(super) fn new(image: Arc<ClusterImage>) -> Cluster {
        let names_version = image.position().offset.0;
        Cluster { image, names_version }
    }

    pub(super) fn follow(&mut self, image: Arc<ClusterImage>, delta: &Delta) {
        let is_created = delta.topics.values().any(|topic| topic.created);
        if is_created || !delta.topics_deleted.is_empty() || delta.acls {
            self.names_version = image.position().offset.0;
        }
        self.image = image;
    }
}
