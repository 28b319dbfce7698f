//! The questions of an [`Observation`](super::Observation) that got no answer. Its fields then show no problem, although there may be one.

use std::fmt;

use net::activity::Question;
use types::ErrorCode;

use crate::{AskError, Cluster};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unanswered {
    pub broker: i32,
    pub fact: Fact,
    pub cause: NoAnswer,
}

/// The subject of a question that only ringlog's brokers answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fact {
    Bucket,
    Damage,
    Stalls,
    Clock,
    Panics,
    Impairments,
    HiddenTopics,
    VoterAddresses,
    Settings,
    Mirrors,
    Balancer,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoAnswer {
    /// The broker is Kafka, or has another version.
    UnknownQuestion,
    Forbidden,
    /// With the error.
    Failed(String),
}

impl Unanswered {
    /// Whether the question has failed, and its answer could have made the cluster degraded. A question that can never be answered
    /// does not count: a rolling upgrade would wait for it forever.
    pub(super) fn may_hide_failure(&self) -> bool {
        let gives_only_notes = matches!(
            self.fact,
            Fact::Panics | Fact::Settings | Fact::Mirrors | Fact::Balancer
        );
        matches!(self.cause, NoAnswer::Failed(_)) && !gives_only_notes
    }
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match &self.cause {
            NoAnswer::UnknownQuestion => "its version does not tell",
            NoAnswer::Forbidden => "not permitted",
            NoAnswer::Failed(error) => error,
        };
        write!(f, "{} on broker {} ({cause})", self.fact.name(), self.broker)
    }
}

impl Fact {
    pub fn name(self) -> &'static str {
        match self {
            Fact::Bucket => "the bucket's status",
            Fact::Damage => "damaged replicas",
            Fact::Stalls => "stalled work",
            Fact::Clock => "the clock",
            Fact::Panics => "panics",
            Fact::Impairments => "the list of impaired brokers",
            Fact::HiddenTopics => "topics that this user may not describe",
            Fact::VoterAddresses => "the voters' addresses",
            Fact::Settings => "the settings that must agree",
            Fact::Mirrors => "the mirrors' status",
            Fact::Balancer => "the balancer's status",
        }
    }
}

impl From<AskError> for NoAnswer {
    fn from(error: AskError) -> NoAnswer {
        match (&error, error.code()) {
            (AskError::NoMirrors | AskError::NoBalancer, _)
            | (_, Some(ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion)) => {
                NoAnswer::UnknownQuestion
            }
            _ if error.is_forbidden() => NoAnswer::Forbidden,
            _ => NoAnswer::Failed(error.to_string()),
        }
    }
}

/// Asks one broker, briefly.
pub(super) async fn ask<T>(
    cluster: &Cluster,
    broker: i32,
    question: &Question,
    decode: fn(&[u8]) -> Option<T>,
) -> Result<T, NoAnswer> {
    let answer = cluster.ask_privately(broker, question).await?;
    answer
        .and_then(|answer| decode(&answer))
        .ok_or(NoAnswer::UnknownQuestion)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::refused;

    /// Breaks in production: a rolling upgrade waits for an answer that the old brokers cannot give, or a timeout passes for health.
    #[test]
    fn only_a_question_that_could_be_answered_has_failed() {
        let of = |code: ErrorCode| NoAnswer::from(refused("broker 1", code.code(), None).unwrap_err());
        assert_eq!(of(ErrorCode::InvalidRequest), NoAnswer::UnknownQuestion);
        assert_eq!(NoAnswer::from(AskError::NoBalancer), NoAnswer::UnknownQuestion);
        assert_eq!(of(ErrorCode::ClusterAuthorizationFailed), NoAnswer::Forbidden);
        assert!(matches!(of(ErrorCode::RequestTimedOut), NoAnswer::Failed(_)));
    }
}
