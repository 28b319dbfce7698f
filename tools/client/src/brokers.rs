//! Asks many brokers at once. A question about ten thousand partitions then takes a few round trips.

use std::collections::BTreeMap;

use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::Request;
use reactor::join_all;

use crate::{AskError, Cluster, Topic, text};

/// A guess: few round trips, and requests that are far below the limits of a broker with little memory.
const PARTITIONS_PER_REQUEST: usize = 2_000;

/// Topics with some of their partitions.
pub(crate) type Batch = Vec<(TopicName, Vec<i32>)>;

impl Cluster {
    /// The answers of all brokers that the latest metadata names, by broker id.
    pub(crate) async fn ask_all<R: Request>(&self, request: &R) -> Result<Vec<(i32, R::Response)>, AskError> {
        let ask = async |broker| Ok((broker, self.ask_broker(broker, request).await?));
        let answers = join_all(self.brokers().into_keys().map(ask)).await;
        answers.into_iter().collect()
    }

    /// The answers of the leaders of the wanted partitions. Partitions without a leader are left out.
    pub(crate) async fn ask_leaders<R: Request>(
        &self,
        topics: &[Topic],
        is_wanted: impl Fn(&str, i32) -> bool,
        request: impl Fn(Batch) -> R,
    ) -> Result<Vec<R::Response>, AskError> {
        let mut by_leader: BTreeMap<i32, Vec<(&str, i32)>> = BTreeMap::new();
        for topic in topics {
            for partition in &topic.partitions {
                if partition.has_leader() && is_wanted(&topic.name, partition.index) {
                    let led = by_leader.entry(partition.leader).or_default();
                    led.push((&topic.name, partition.index));
                }
            }
        }
        let request = &request;
        let asked = by_leader.into_iter().map(|(leader, led)| async move {
            let mut answers = Vec::new();
            for partitions in led.chunks(PARTITIONS_PER_REQUEST) {
                answers.push(self.ask_broker(leader, &request(batch(partitions))).await?);
            }
            Ok::<_, AskError>(answers)
        });
        let mut answers = Vec::new();
        for of_leader in join_all(asked).await {
            answers.extend(of_leader?);
        }
        Ok(answers)
    }
}

fn batch(partitions: &[(&str, i32)]) -> Batch {
    let topics = partitions.chunk_by(|one, next| one.0 == next.0);
    let topics = topics.map(|same| {
        let indexes = same.iter().map(|(_, index)| *index);
        (TopicName(text(same[0].0)), indexes.collect())
    });
    topics.collect()
}
