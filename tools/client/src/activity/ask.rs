//! Asks brokers the questions of [`net::activity`].

use bytes::Bytes;
use kafka_protocol::messages::DescribeClusterRequest;
use net::activity::{self, Question, Report, TAG, Throttled};
use reactor::join_all;
use types::ErrorCode;

use super::Flow;
use crate::{AskError, Cluster, refused};

/// The id of each broker that has not answered, with the reason.
type Failures = Vec<(i32, AskError)>;

/// The activity of the live brokers.
#[derive(Debug, Default)]
pub struct Activity {
    pub brokers: Vec<BrokerActivity>,
    /// Brokers that gave no report, with the reason.
    pub missing: Vec<(i32, AskError)>,
}

#[derive(Debug, Clone)]
pub struct BrokerActivity {
    pub id: i32,
    pub report: Report,
    /// How far the broker's wall clock is behind that of this machine.
    pub(super) clock_lag_ms: i64,
}

impl Activity {
    /// The last few seconds of the whole cluster.
    pub fn recent(&self) -> Flow {
        Flow::recent(&self.brokers)
    }

    /// The throttled clients, each with the broker that delays them. A quota counts for each broker on its
    /// own.
    pub fn throttled(&self) -> impl Iterator<Item = (i32, &Throttled)> {
        let brokers = self.brokers.iter();
        brokers.flat_map(|broker| broker.report.throttled.iter().map(|one| (broker.id, one)))
    }
}

impl BrokerActivity {
    /// The last few seconds.
    pub fn recent(&self) -> Flow {
        Flow::recent(std::slice::from_ref(self))
    }
}

impl Cluster {
    /// The last few seconds of each broker. Needs DESCRIBE on the cluster. Fails only if no broker reports.
    #[reactor::boxed(?Send)]
    pub async fn activity(&self) -> Result<Activity, AskError> {
        self.ask_activity(None, &Question::Broker { with_history: false })
            .await
    }

    /// Like [`Cluster::activity`], with the last quarter of an hour for [`Flow::history`].
    #[reactor::boxed(?Send)]
    pub async fn activity_with_history(&self) -> Result<Activity, AskError> {
        self.ask_activity(None, &Question::Broker { with_history: true })
            .await
    }

    /// Like [`Cluster::activity_with_history`], of one broker.
    #[reactor::boxed(?Send)]
    pub async fn broker_activity(&self, broker: i32) -> Result<Activity, AskError> {
        self.ask_activity(Some(broker), &Question::Broker { with_history: true })
            .await
    }

    async fn ask_activity(&self, only: Option<i32>, question: &Question) -> Result<Activity, AskError> {
        let decode = |id, answer: &[u8]| {
            let report: Report = activity::decode(answer)?;
            let clock_lag_ms = reactor::wall_ms().saturating_sub(report.recent.end_ms);
            Some(BrokerActivity {
                id,
                report,
                clock_lag_ms,
            })
        };
        let (brokers, missing) = self.ask_each(only, "its activity", question, &decode).await?;
        Ok(Activity { brokers, missing })
    }

    /// The decoded answers of the live brokers or of `only` one, and the failures by broker id. Fails only if no broker answers.
    pub(super) async fn ask_each<T>(
        &self,
        only: Option<i32>,
        what: &'static str,
        question: &Question,
        decode: &dyn Fn(i32, &[u8]) -> Option<T>,
    ) -> Result<(Vec<T>, Failures), AskError> {
        self.metadata(Some(&[])).await?;
        if !self.is_ringlog().await? {
            return Err(AskError::NotShown(what));
        }
        let ask = async |id| {
            let answer = match self.ask_privately(id, question).await {
                // The broker knows other questions, but not this one.
                Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => None,
                answer => answer?,
            };
            answer
                .and_then(|answer| decode(id, &answer))
                .ok_or(AskError::NotShown(what))
        };
        let ids: Vec<i32> = only.map_or_else(|| self.brokers().into_keys().collect(), |id| vec![id]);
        let answers = join_all(ids.iter().copied().map(ask)).await;
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for (id, answer) in ids.into_iter().zip(answers) {
            match answer {
                Ok(answer) => found.push(answer),
                Err(error) => missing.push((id, error)),
            }
        }
        if !found.is_empty() {
            return Ok((found, missing));
        }
        // A refusal says more than a broker that is down.
        let errors = missing.into_iter().map(|(_, error)| error);
        errors
            .min_by_key(AskError::is_retriable)
            .map_or(Ok((found, Vec::new())), Err)
    }

    /// `None`: the broker is too old for the question.
    pub(crate) async fn ask_privately(
        &self,
        broker: i32,
        question: &Question,
    ) -> Result<Option<Bytes>, AskError> {
        let request = DescribeClusterRequest::default()
            .with_endpoint_type(1)
            .with_unknown_tagged_field(TAG, activity::encode(question));
        let mut answer = self.ask_broker_briefly(broker, &request).await?;
        refused(format!("broker {broker}"), answer.error_code, None)?;
        Ok(answer.unknown_tagged_fields.remove(&TAG))
    }
}
