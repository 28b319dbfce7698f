//! The admin API of mirrors.

use mirror::topics::SourceConfig;
use mirror::{LinkStatus, MirrorRequest, MirrorResponse, ProblemKind};
use net::activity::{self, Question};

use super::service_api::ServiceApi;
use super::{AskError, Cluster, ConfigEntry, ConfigSource};

const API: ServiceApi = ServiceApi {
    what: "mirror",
    absent: || AskError::NoMirrors,
    remedy_if_large: "name fewer topics or patterns",
};

impl Cluster {
    /// Asks any broker, once. That broker asks the others itself.
    #[reactor::boxed(?Send)]
    pub async fn mirror(&self, request: &MirrorRequest) -> Result<MirrorResponse, AskError> {
        response(&API.ask_any(self, &question(request)).await?)
    }

    /// Asks one broker of a ringlog cluster, within [`Cluster::broker_timeout`]. The request may be sent twice.
    #[reactor::boxed(?Send)]
    pub async fn mirror_at(&self, broker: i32, request: &MirrorRequest) -> Result<MirrorResponse, AskError> {
        response(&API.ask_broker(self, broker, &question(request)).await?)
    }
}

impl From<ConfigEntry> for SourceConfig {
    fn from(entry: ConfigEntry) -> SourceConfig {
        SourceConfig {
            is_override: entry.source == ConfigSource::Topic,
            is_set: entry.is_set(),
            value: entry.value.filter(|_| !entry.is_sensitive),
            name: entry.name,
        }
    }
}

/// The response to [`MirrorRequest::Status`] or [`MirrorRequest::Create`].
pub fn link_statuses(response: MirrorResponse) -> Result<Vec<LinkStatus>, AskError> {
    match response {
        MirrorResponse::Status(links) => Ok(links),
        _ => Err(API.lacks("the status")),
    }
}

/// Whether the partition cannot continue without losing records, so that an operator must decide.
pub fn is_lasting_stop(kind: ProblemKind) -> bool {
    matches!(
        kind,
        ProblemKind::Diverged | ProblemKind::Gap | ProblemKind::Stale
    )
}

/// As in JSON, such as `source_deleted`.
pub fn problem_name(kind: ProblemKind) -> String {
    serde_json::json!(kind).as_str().unwrap_or_default().to_owned()
}

fn question(request: &MirrorRequest) -> Question {
    // Only a map with keys other than strings can fail, and no request has one.
    let request = serde_json::to_value(request).unwrap_or_default();
    Question::Mirror { request }
}

fn response(json: &[u8]) -> Result<MirrorResponse, AskError> {
    API.response(activity::decode(json))
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::DescribeClusterResponse;
    use types::{ErrorCode, Refusal};

    use super::*;

    fn answered(answer: &Result<MirrorResponse, Refusal>) -> Result<MirrorResponse, AskError> {
        response(&activity::encode(answer))
    }

    /// Breaks in production: a user who names too many topics is told that the cluster is not ringlog.
    #[test]
    fn a_request_above_the_limit_says_so() {
        let promotion = |count| MirrorRequest::Promote {
            link: "old".to_owned(),
            topics: vec!["t".repeat(249); count],
        };
        assert!(API.request(&question(&promotion(500))).is_ok());
        let error = API.request(&question(&promotion(1000))).unwrap_err().to_string();
        assert!(error.contains("too large"), "{error}");
    }

    /// Breaks in production: a promotion seems to have begun on a broker that has ignored or rejected the request.
    #[test]
    fn only_a_response_of_the_mirror_api_is_a_success() {
        assert_eq!(answered(&Ok(MirrorResponse::Done)).unwrap(), MirrorResponse::Done);
        let refusal = Refusal {
            code: ErrorCode::PolicyViolation,
            message: "The link has mirrors.".to_owned(),
        };
        assert_eq!(
            answered(&Err(refusal)).unwrap_err().to_string(),
            "mirror: POLICY_VIOLATION: The link has mirrors"
        );
        let bare =
            |code: ErrorCode| API.json(DescribeClusterResponse::default().with_error_code(code.code()));
        for code in [ErrorCode::None, ErrorCode::InvalidRequest] {
            assert!(matches!(bare(code), Err(AskError::NoMirrors)));
        }
        let denied = ErrorCode::ClusterAuthorizationFailed;
        assert_eq!(bare(denied).unwrap_err().code(), Some(denied));
    }
}
