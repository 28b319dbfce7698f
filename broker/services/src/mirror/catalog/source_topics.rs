//! The topics that the source has now.

use client::{Cluster, Topic, TopicListing};
use config::{MirrorLink, MirrorSelection};
use mirror::{Problem, ProblemKind};

use crate::mirror::source::problem_of;

/// Every topic that the link's principal may describe, whether the link selects it or not.
#[derive(Debug)]
pub struct SourceTopics {
    listing: TopicListing,
    pub(super) selection: MirrorSelection,
    /// The reason why none of them gets a mirror in this pass. Existing mirrors still get partitions and configs.
    pub obstacle: Option<Problem>,
}

/// Sends one Metadata request, which creates no topic.
pub async fn list_source_topics(source: &Cluster, link: &MirrorLink) -> Result<SourceTopics, Problem> {
    Ok(SourceTopics {
        selection: selection(link)?,
        obstacle: None,
        listing: source.list_topics().await.map_err(|error| problem_of(&error))?,
    })
}

pub(super) fn selection(link: &MirrorLink) -> Result<MirrorSelection, Problem> {
    let remedy = "Correct the link's patterns. Each is a regular expression for a whole name.";
    link.selection()
        .map_err(|cause| Problem::new(ProblemKind::Other, cause, remedy))
}

impl SourceTopics {
    /// By name.
    pub fn all(&self) -> &[Topic] {
        &self.listing.topics
    }

    pub fn get(&self, name: &str) -> Option<&Topic> {
        let found = self.all().binary_search_by(|topic| topic.name.as_str().cmp(name));
        self.all().get(found.ok()?)
    }

    /// The topics that exist, but that the source has not described. Nothing is decided about them.
    pub(super) fn unavailable(&self) -> impl Iterator<Item = &str> {
        self.listing.unavailable.iter().map(String::as_str)
    }

    pub(super) fn cluster_id(&self) -> &str {
        &self.listing.cluster_id
    }

    pub(super) fn lacks(&self, name: &str) -> bool {
        self.get(name).is_none() && !self.listing.unavailable.contains(name)
    }
}
