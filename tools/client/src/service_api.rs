//! The admin API of a broker's service. A request travels as a question of [`net::activity`], and gets a response or a [`Refusal`].

use bytes::Bytes;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use net::activity::{self, Question, TAG};
use types::{ErrorCode, Refusal};

use super::{AskError, Cluster, refused};

pub(crate) struct ServiceApi {
    /// The subject of errors.
    pub what: &'static str,
    /// The error for Kafka, and for a version of ringlog without the service.
    pub absent: fn() -> AskError,
    /// The remedy for a request above the size limit.
    pub remedy_if_large: &'static str,
}

impl ServiceApi {
    /// Asks any broker, once.
    #[reactor::boxed(?Send)]
    pub async fn ask_any(
        &self,
        cluster: &Cluster,
        question: &Question,
    ) -> Result<DescribeClusterResponse, AskError> {
        if !cluster.is_ringlog().await? {
            return Err((self.absent)());
        }
        cluster.ask_any(&self.request(question)?).await
    }

    pub fn request(&self, question: &Question) -> Result<DescribeClusterRequest, AskError> {
        let bytes = activity::encode(question);
        // A broker rejects a question above its size limit in the same way as a version without the service.
        if Question::decode(&bytes).is_none() {
            return Err(AskError::Refused {
                what: self.what.to_owned(),
                code: ErrorCode::InvalidRequest,
                message: Some(format!("the request is too large; {}", self.remedy_if_large)),
            });
        }
        Ok(DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_unknown_tagged_field(TAG, bytes))
    }

    /// The JSON in a broker's answer.
    pub fn json(&self, mut answer: DescribeClusterResponse) -> Result<Bytes, AskError> {
        if let Some(json) = answer.unknown_tagged_fields.remove(&TAG) {
            return Ok(json);
        }
        // An earlier version skips the question, or rejects it as invalid.
        if answer.error_code != ErrorCode::InvalidRequest.code() {
            refused(self.what, answer.error_code, answer.error_message.as_ref())?;
        }
        Err((self.absent)())
    }

    /// Takes the result of [`activity::decode`].
    pub fn response<T>(&self, decoded: Option<Result<T, Refusal>>) -> Result<T, AskError> {
        match decoded {
            Some(Ok(response)) => Ok(response),
            Some(Err(refusal)) => Err(AskError::Refused {
                what: self.what.to_owned(),
                code: refusal.code,
                message: Some(refusal.message).filter(|message| !message.is_empty()),
            }),
            None => Err(self.lacks("a form that this version of ringlog can read")),
        }
    }

    pub fn lacks(&self, lacks: &str) -> AskError {
        AskError::Incomplete {
            what: self.what,
            lacks: lacks.to_owned(),
        }
    }
}
