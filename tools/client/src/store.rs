//! The metadata store of a cluster, and its move.

use net::activity::{self, Question};
use types::{ErrorCode, StoreAction, StoreStatus};

use super::service_api::ServiceApi;
use super::{AskError, Cluster};

const API: ServiceApi = ServiceApi {
    what: "metadata store",
    absent: || AskError::Refused {
        what: "metadata store".to_owned(),
        code: ErrorCode::UnsupportedVersion,
        message: Some("the broker is Kafka, or a version of ringlog that cannot change its store".to_owned()),
    },
    remedy_if_large: "report this as a bug",
};

impl Cluster {
    /// Asks any broker, once. Every action may be repeated.
    #[reactor::boxed(?Send)]
    pub async fn store(&self, action: StoreAction) -> Result<StoreStatus, AskError> {
        let json = API.ask_any(self, &Question::Store { action }).await?;
        match API.response(activity::decode(&json)) {
            // Release 0.5.0 has the API key, but not this question.
            Err(AskError::Refused {
                message: Some(text), ..
            }) if text.contains("neither about mirrors") => Err((API.absent)()),
            response => response,
        }
    }
}
