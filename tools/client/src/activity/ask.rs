//! Asks brokers the questions of [`net::activity`].

use bytes::Bytes;
use kafka_protocol::messages::DescribeClusterRequest;
use net::activity::{self, Question, Report, TAG, Throttled};
use reactor::join_all;

use super::Flow;
use crate::{AskError, Cluster, refused};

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
        self.metadata(Some(&[])).await?;
        if !self.is_ringlog().await? {
            return Err(AskError::NoActivity);
        }
        let ask = async |id| {
            let answer = self.ask_privately(id, question).await?;
            let report: Report = answer
                .and_then(|answer| activity::decode(&answer))
                .ok_or(AskError::NoActivity)?;
            Ok(BrokerActivity {
                id,
                clock_lag_ms: reactor::wall_ms().saturating_sub(report.recent.end_ms),
                report,
            })
        };
        let ids: Vec<i32> = only.map_or_else(|| self.brokers().into_keys().collect(), |id| vec![id]);
        let answers = join_all(ids.iter().copied().map(ask)).await;
        let mut activity = Activity::default();
        for (id, answer) in ids.into_iter().zip(answers) {
            match answer {
                Ok(broker) => activity.brokers.push(broker),
                Err(error) => activity.missing.push((id, error)),
            }
        }
        if !activity.brokers.is_empty() {
            return Ok(activity);
        }
        // A refusal says more than a broker that is down.
        let errors = activity.missing.into_iter().map(|(_, error)| error);
        errors
            .min_by_key(AskError::is_retriable)
            .map_or(Ok(Activity::default()), Err)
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
