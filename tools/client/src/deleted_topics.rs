//! Deleted topics whose objects are still in the bucket of tiered storage. Kafka, and ringlog up to 0.7.0, keep none.

use std::collections::BTreeMap;

use bytes::Bytes;
use net::activity::{self, Question};
use net::deleted_topics::Request;
pub use net::deleted_topics::{DeletedTopic, Kept};
use net::tiers::TOPICS_MAX;
use types::{ErrorCode, LeanSort, Refusal};

use super::service_api::ServiceApi;
use super::{AskError, Cluster, retry};

const API: ServiceApi = ServiceApi {
    what: "deleted topics",
    absent: || AskError::Refused {
        what: "deleted topics".to_owned(),
        code: ErrorCode::UnsupportedVersion,
        message: Some("the broker is Kafka, or a version of ringlog that keeps none".to_owned()),
    },
    remedy_if_large: "name fewer topics",
};

impl Cluster {
    /// For how many milliseconds the bucket would keep each of these topics after its deletion. The others are missing.
    #[reactor::boxed(?Send)]
    pub async fn kept_after_deletion(&self, topics: &[String]) -> Result<BTreeMap<String, u64>, AskError> {
        let mut all = BTreeMap::new();
        for topics in topics.chunks(TOPICS_MAX) {
            let topics = topics.to_vec();
            match self.ask_about_deleted(Request::Preview { topics }).await {
                Ok(json) => all.append(&mut API.response(activity::decode(&json))?),
                Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => break,
                Err(error) => return Err(error),
            }
        }
        Ok(all)
    }

    /// The deleted topics of one name, or all, by name and time. Fails with UNSUPPORTED_VERSION if the broker knows no such topics.
    #[reactor::boxed(?Send)]
    pub async fn deleted_topics(&self, topic: Option<&str>) -> Result<Vec<DeletedTopic>, AskError> {
        let topic = topic.map(str::to_owned);
        let json = self.ask_about_deleted(Request::List { topic }).await?;
        let mut topics: Vec<DeletedTopic> = API.response(activity::decode(&json))?;
        topics.lean_sort_by_key(|topic| {
            (
                topic.name.clone(),
                topic.kept.as_ref().map(|kept| kept.deleted_ms),
            )
        });
        Ok(topics)
    }

    /// Orders that the objects of a kept topic are deleted. The brokers do that afterwards.
    #[reactor::boxed(?Send)]
    pub async fn purge_topic(&self, topic: &DeletedTopic, kept: &Kept) -> Result<(), AskError> {
        let request = Request::Purge {
            topic: topic.name.clone(),
            id: topic.id.clone(),
            deleted_ms: kept.deleted_ms,
        };
        API.response(activity::decode(&self.ask_about_deleted(request).await?))
    }

    /// Every request may be repeated.
    async fn ask_about_deleted(&self, request: Request) -> Result<Bytes, AskError> {
        let question = Question::DeletedTopics { request };
        let json = retry(self.timeout(), async || API.ask_any(self, &question).await).await?;
        match activity::decode::<Result<(), Refusal>>(&json) {
            // Releases 0.5.0 to 0.7.0 have the API key, but not this question.
            Some(Err(refusal)) if refusal.code == ErrorCode::InvalidRequest => Err((API.absent)()),
            _ => Ok(json),
        }
    }
}
