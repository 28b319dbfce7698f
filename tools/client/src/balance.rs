//! The admin API of the balancer.

use balancer::{BalanceRequest, BalanceResponse, Report, Status};
use net::activity::{self, Question};

use super::service_api::ServiceApi;
use super::{AskError, Cluster};

const API: ServiceApi = ServiceApi {
    what: "balancer",
    absent: || AskError::NoBalancer,
    remedy_if_large: "name fewer brokers",
};

/// This many topic names of the greatest length fit into a question, beside the ids of thousands of brokers.
const NOTED_TOPICS_MAX: usize = 500;

impl Cluster {
    /// Asks any broker, once. That broker asks the controller's broker. Every request may be repeated.
    #[reactor::boxed(?Send)]
    pub async fn balance(&self, request: &BalanceRequest) -> Result<BalanceResponse, AskError> {
        let mut last = BalanceResponse::Done;
        for part in parts(request) {
            last = response(&API.ask_any(self, &question(&part, Sender::Client)).await?)?;
        }
        Ok(last)
    }

    /// Asks once. A preview may take seconds, and delays later requests on the same connection.
    #[reactor::boxed(?Send)]
    pub async fn balance_status(&self, with_preview: bool) -> Result<Status, AskError> {
        balance_status_of(self.balance(&BalanceRequest::Status { with_preview }).await?)
    }

    /// For brokers: passes on a client's request, within [`Cluster::broker_timeout`]. It needs CLUSTER_ACTION.
    #[reactor::boxed(?Send)]
    pub async fn forward_balance(
        &self,
        controller: i32,
        request: &BalanceRequest,
    ) -> Result<BalanceResponse, AskError> {
        response(
            &API.ask_broker(self, controller, &question(request, Sender::Broker))
                .await?,
        )
    }

    /// For brokers: asks one broker for its load, within [`Cluster::broker_timeout`]. It needs CLUSTER_ACTION.
    #[reactor::boxed(?Send)]
    pub async fn balance_report(&self, broker: i32) -> Result<Report, AskError> {
        let question = question(&BalanceRequest::Report, Sender::Client);
        let json = API.ask_broker(self, broker, &question).await?;
        // A report has up to some megabytes.
        let decoded = reactor::background_low_priority(move || activity::decode(&json)).await;
        match API.response(decoded)? {
            BalanceResponse::Report(report) => Ok(report),
            _ => Err(API.lacks("the report")),
        }
    }
}

/// The response to a request for the status, to a decommission, or to its cancellation.
pub fn balance_status_of(response: BalanceResponse) -> Result<Status, AskError> {
    match response {
        BalanceResponse::Status(status) => Ok(*status),
        _ => Err(API.lacks("the status")),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    Client,
    Broker,
}

/// Splits a request that may exceed the size limit. The controller adds up the notes of throttles.
fn parts(request: &BalanceRequest) -> Vec<BalanceRequest> {
    match request {
        BalanceRequest::NoteThrottles {
            bytes_per_second,
            brokers,
            topics,
        } if topics.len() > NOTED_TOPICS_MAX => {
            let part = |topics: &[String]| BalanceRequest::NoteThrottles {
                bytes_per_second: *bytes_per_second,
                brokers: brokers.clone(),
                topics: topics.to_vec(),
            };
            topics.chunks(NOTED_TOPICS_MAX).map(part).collect()
        }
        _ => vec![request.clone()],
    }
}

fn question(request: &BalanceRequest, sender: Sender) -> Question {
    Question::Balance {
        // Only a map with keys other than strings can fail, and no request has one.
        request: serde_json::to_value(request).unwrap_or_default(),
        is_forwarded: sender == Sender::Broker,
    }
}

fn response(json: &[u8]) -> Result<BalanceResponse, AskError> {
    API.response(activity::decode(json))
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::DescribeClusterResponse;
    use types::ErrorCode;

    use super::*;

    /// Breaks in production: a throttled reassignment of ten thousand topics is rejected, or leaves some of its throttles behind.
    #[test]
    fn the_notes_of_many_topics_fit_into_questions() {
        let names = Vec::from_iter((0..10_000).map(|index| format!("{index:0249}")));
        let request = BalanceRequest::NoteThrottles {
            bytes_per_second: u64::MAX,
            brokers: (i32::MAX - 3_000..i32::MAX).collect(),
            topics: names.clone(),
        };
        let mut noted = Vec::new();
        for part in parts(&request) {
            assert!(API.request(&question(&part, Sender::Broker)).is_ok());
            if let BalanceRequest::NoteThrottles { topics, .. } = part {
                noted.extend(topics);
            }
        }
        assert_eq!(noted, names);
    }

    /// Breaks in production: a decommission seems to have begun on a broker of an earlier version.
    #[test]
    fn an_earlier_version_has_no_balancer() {
        for code in [ErrorCode::None, ErrorCode::InvalidRequest] {
            let answer = DescribeClusterResponse::default().with_error_code(code.code());
            assert!(matches!(API.json(answer), Err(AskError::NoBalancer)));
        }
    }
}
