//! The admin API of a broker's service. A request travels as in [`net::service_admin`], and gets a response or a [`Refusal`].

use bytes::Bytes;
use kafka_protocol::messages::{DescribeClusterRequest, DescribeClusterResponse};
use net::activity::{self, Question, TAG};
use net::client::{Client, ClientError};
use net::service_admin::{SERVICE_ADMIN, VERSION};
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
    pub async fn ask_any(&self, cluster: &Cluster, question: &Question) -> Result<Bytes, AskError> {
        if !cluster.is_ringlog().await? {
            return Err((self.absent)());
        }
        let (request, client) = (self.request(question)?, cluster.any().await?);
        cluster.forget_lost(&client, self.call(&client, &request).await)?
    }

    /// Asks one broker, within [`Cluster::broker_timeout`]. The request may be sent twice.
    #[reactor::boxed(?Send)]
    pub async fn ask_broker(
        &self,
        cluster: &Cluster,
        broker: i32,
        question: &Question,
    ) -> Result<Bytes, AskError> {
        let request = self.request(question)?;
        let call = async |client: &Client| self.call(client, &request).await;
        cluster.call_briefly(broker, &call).await?
    }

    /// Returns the JSON of the answer. Brokers up to 0.4.0 lack the API key, and take the request in a tagged field.
    async fn call(&self, client: &Client, request: &Bytes) -> Result<Result<Bytes, AskError>, ClientError> {
        if client.versions().contains_key(&SERVICE_ADMIN) {
            return client
                .call_raw(SERVICE_ADMIN, VERSION, request.to_vec())
                .await
                .map(Ok);
        }
        let tagged = DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_unknown_tagged_field(TAG, request.clone());
        Ok(self.json(client.call(&tagged).await?))
    }

    pub fn request(&self, question: &Question) -> Result<Bytes, AskError> {
        let bytes = activity::encode(question);
        // A broker of 0.4.0 rejects a question above its size limit in the same way as a version without the service.
        if Question::decode(&bytes).is_none() {
            return Err(AskError::Refused {
                what: self.what.to_owned(),
                code: ErrorCode::InvalidRequest,
                message: Some(format!("the request is too large; {}", self.remedy_if_large)),
            });
        }
        Ok(bytes)
    }

    /// The JSON in the tagged field of a broker's answer.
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
