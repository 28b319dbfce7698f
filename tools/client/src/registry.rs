//! Requests to the schema registry of a ringlog broker, over the Kafka connection and as its principal.

use bytes::Bytes;
use net::client::ClientError;
use net::registry::{REGISTRY_REST, RestAnswer, RestRequest, VERSION};

use super::{AskError, Cluster};

/// Why a broker answers no request of the schema registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoRegistry {
    #[error("the broker has no built-in schema registry: it is not ringlog, or an earlier release")]
    NotServed,
    #[error(
        "the broker's schema registry is off: start it with --schema-registry, or set ringlog.schema.registry=true"
    )]
    Off,
}

impl Cluster {
    /// Sends one request of the REST API to any broker, and returns the HTTP status and the body. `target` is the path and the query,
    /// percent-encoded. The broker waits for a leader of `_schemas` by itself, so nothing is tried again here.
    ///
    /// # Errors
    /// [`AskError::NoRegistry`], or a failed connection. The registry's own errors are answers with a status of 400 or more.
    #[reactor::boxed(?Send)]
    pub async fn registry(&self, method: &str, target: &str, body: &[u8]) -> Result<(u16, Bytes), AskError> {
        let request = RestRequest {
            method,
            target,
            body,
            forwarded: None,
        };
        let client = self.any().await?;
        let answer = match client.call_raw(REGISTRY_REST, VERSION, request.encode()).await {
            Err(ClientError::NotServed { .. }) => return Err(AskError::NoRegistry(NoRegistry::NotServed)),
            answer => self.forget_lost(&client, answer)?,
        };
        match RestAnswer::decode(&answer) {
            Some(RestAnswer::Answered { status, body, .. }) => Ok((status, body)),
            Some(RestAnswer::Off) => Err(AskError::NoRegistry(NoRegistry::Off)),
            _ => Err(AskError::Incomplete {
                what: "a request of the schema registry",
                lacks: "a status".to_owned(),
            }),
        }
    }
}
