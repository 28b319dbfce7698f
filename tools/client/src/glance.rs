//! Questions for a display. They get one try and little time, and leave out what a broker does not tell.
//!
//! People look at a cluster because it is in trouble. A broker that hangs must not hide what the others know.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use net::client::ClientError;
use reactor::join_all;
use types::LeanCollect;

use crate::{AskError, Cluster, OffsetSpec, Offsets, Topic};

/// A guess: far more than a busy broker needs, and less than a person waits.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The answer of one broker, if it comes in time.
pub(crate) async fn in_time<T>(asked: impl Future<Output = Result<T, AskError>>) -> Result<T, AskError> {
    let answer = reactor::timeout(TIMEOUT, asked).await;
    answer.unwrap_or_else(|_| Err(ClientError::Timeout(TIMEOUT).into()))
}

impl Cluster {
    /// The ends of those partitions that exist, that the client may describe, and whose leaders answer.
    #[reactor::boxed(?Send)]
    pub async fn known_ends(&self, partitions: BTreeSet<(&str, i32)>) -> Result<Offsets, AskError> {
        let topics = self
            .known_topics(partitions.iter().map(|(topic, _)| *topic).collect())
            .await?;
        let is_wanted = |topic: &str, index| partitions.contains(&(topic, index));
        Ok(self.known_offsets(&topics, is_wanted, OffsetSpec::Latest).await)
    }

    /// The named topics that exist, and that the client may describe. `names` is sorted, and may have duplicates.
    pub async fn known_topics(&self, mut names: Vec<&str>) -> Result<Vec<Topic>, AskError> {
        names.dedup();
        let found = self.metadata(Some(&names)).await?.topics;
        Ok(found.into_iter().flat_map(Topic::from_metadata).collect())
    }

    /// The answer of each live broker to its own question, and the failures by broker id.
    pub(crate) async fn glance_at_all<T>(
        &self,
        ask: impl AsyncFn(i32) -> Result<Vec<T>, AskError>,
    ) -> (Vec<T>, Vec<(i32, AskError)>) {
        let ask = async |broker| (broker, in_time(ask(broker)).await);
        let (mut found, mut failures) = (Vec::new(), Vec::new());
        for (broker, answer) in join_all(self.brokers().into_keys().map(ask)).await {
            match answer {
                Ok(answer) => found.extend(answer),
                Err(error) => failures.push((broker, error)),
            }
        }
        (found, failures)
    }

    /// The offsets of the wanted partitions, as far as their leaders answer.
    pub async fn known_offsets(
        &self,
        topics: &[Topic],
        is_wanted: impl Fn(&str, i32) -> bool,
        spec: OffsetSpec,
    ) -> Offsets {
        let led = by_leader(topics, is_wanted);
        let asked = led
            .iter()
            .map(|topics| in_time(self.offsets_now(topics, |_, _| true, spec)));
        join_all(asked)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .lean_collect()
    }
}

/// For each leader, the topics with only the wanted partitions that it leads.
pub(crate) fn by_leader(topics: &[Topic], is_wanted: impl Fn(&str, i32) -> bool) -> Vec<Vec<Topic>> {
    let mut by_leader: BTreeMap<i32, Vec<Topic>> = BTreeMap::new();
    for topic in topics {
        let mut led: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for partition in &topic.partitions {
            if partition.has_leader() && is_wanted(&topic.name, partition.index) {
                led.entry(partition.leader).or_default().push(partition.clone());
            }
        }
        for (leader, partitions) in led {
            let name = topic.name.clone();
            by_leader.entry(leader).or_default().push(Topic {
                name,
                partitions,
                ..*topic
            });
        }
    }
    by_leader.into_values().collect()
}
