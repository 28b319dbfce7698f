//! `ringlog mirror status`.

use client::{AskError, Cluster, link_statuses};
use mirror::{LinkStatus, MirrorRequest};
use serde_json::json;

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
        Ok(Answer::new(json!({"links": links}), links))
    }

    /// The result without its JSON.
    pub async fn links(&self, cluster: &Cluster) -> Result<Vec<LinkStatus>, AskError> {
        link_statuses(ask(cluster, &self.request()).await?)
    }

    /// The result of a request that names its link.
    pub async fn only_link(&self, cluster: &Cluster) -> Result<LinkStatus, AskError> {
        only_link(ask(cluster, &self.request()).await?)
    }

    fn request(&self) -> MirrorRequest {
        MirrorRequest::Status {
            link: self.link.clone(),
            topics: self.topics.clone(),
            with_partitions: self.partitions,
        }
    }
}
