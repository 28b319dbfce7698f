//! `ringlog mirror status`.

use std::collections::BTreeMap;

use client::{AskError, Cluster, link_statuses};
use metadata::controller::MIRROR_VERSION_FEATURE;
use mirror::{LinkStatus, MirrorRequest};
use serde_json::{Value, json};

use super::ask::{ask, only_link};
use crate::{Answer, Error, OPERAND, request};

request! {
    #[derive(Default)]
    pub struct Status: "mirror status" -> Vec<LinkStatus> {
        /// `None`: all links.
        link: Option<String> => OPERAND,
        /// Empty: all topics.
        topics: Vec<String> => "topic",
        partitions: bool => "partitions",
    }
}

/// The link of each read-only topic. Empty for a user who may not describe the cluster.
pub async fn read_only_topics(cluster: &Cluster) -> Result<BTreeMap<String, String>, AskError> {
    let mut found = BTreeMap::new();
    // The first link enables the feature, so most clusters get no further request.
    let features = cluster.versions().await?.finalized_features;
    let has_had_links = features
        .iter()
        .any(|feature| feature.name.as_str() == MIRROR_VERSION_FEATURE);
    // Without the check of the ACL, each list of topics would add a denial to the audit trail.
    if has_had_links && cluster.may_describe().await? {
        // No retry, because a list of topics is useful without this.
        for status in link_statuses(cluster.mirror(&Status::default().request()).await?)? {
            let mirrors = status
                .topics
                .into_iter()
                .filter(|topic| topic.phase.is_read_only() || topic.is_in_rollback);
            found.extend(mirrors.map(|topic| (topic.name, status.link.name.clone())));
        }
    }
    Ok(found)
}

impl Status {
    pub fn of(link: &str, topics: &[String]) -> Status {
        Status {
            link: Some(link.to_owned()),
            topics: topics.to_vec(),
            partitions: false,
        }
    }

    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<LinkStatus>>, Error> {
        let links = self.links(cluster).await?;
        Ok(Answer::new(Status::json(&links), links))
    }

    pub fn json(links: &[LinkStatus]) -> Value {
        json!({"links": Vec::from_iter(links.iter().map(LinkStatus::to_json))})
    }

    /// The result without its JSON.
    pub async fn links(&self, cluster: &Cluster) -> Result<Vec<LinkStatus>, AskError> {
        link_statuses(ask(cluster, &self.request()).await?)
    }

    /// The result of a request that names its link.
    pub async fn only_link(&self, cluster: &Cluster) -> Result<LinkStatus, AskError> {
        only_link(ask(cluster, &self.request()).await?)
    }

    pub(super) fn request(&self) -> MirrorRequest {
        MirrorRequest::Status {
            link: self.link.clone(),
            topics: self.topics.clone(),
            with_partitions: self.partitions,
        }
    }
}
