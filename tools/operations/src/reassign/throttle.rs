//! Limits the traffic of moves with Kafka's configs: a rate on every broker, and on every topic the list of
//! replicas that it applies to.

use std::collections::{BTreeMap, BTreeSet};

use balancer::{BalanceRequest, Move};
use client::{AskError, Cluster, Topic, refused, retry, text};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use types::LeanCollect;

use super::Running;
use crate::balance;

const RATES: [&str; 2] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
];
const LEADERS: &str = "leader.replication.throttled.replicas";
const FOLLOWERS: &str = "follower.replication.throttled.replicas";
/// Kafka's codes.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const SET: i8 = 0;
const DELETE: i8 = 1;
const SOURCE_TOPIC: i8 = 1;
const SOURCE_BROKER: i8 = 2;
/// A guess: few round trips, and batches of metadata that any controller takes.
const TOPICS_PER_REQUEST: usize = 200;

/// Asks the cluster to remove the limit when the moves have ended. Returns false if the cluster cannot do that.
///
/// This comes before [`set`], so that a command that is killed between the two leaves no limit behind.
pub async fn note(cluster: &Cluster, moves: &[Move], bytes_per_second: u64) -> Result<bool, AskError> {
    let topics = Vec::from_iter(throttled_replicas(moves).into_keys());
    if topics.is_empty() {
        return Ok(true);
    }
    let request = BalanceRequest::NoteThrottles {
        bytes_per_second,
        brokers: brokers(moves).into_iter().collect(),
        topics,
    };
    match balance::ask(cluster, &request).await {
        Ok(_) => Ok(true),
        Err(error) if balance::is_absent(&error) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Sets the limit, before the moves start.
pub async fn set(cluster: &Cluster, moves: &[Move], bytes_per_second: u64) -> Result<(), AskError> {
    let topics = throttled_replicas(moves).into_iter().map(|(topic, replicas)| {
        let configs = [(LEADERS, replicas.leaders), (FOLLOWERS, replicas.followers)];
        let configs = configs.map(|(name, list)| change(name, Some(list.join(","))));
        resource(TOPIC, &topic, configs)
    });
    alter_topics(cluster, topics.collect()).await?;
    for broker in brokers(moves) {
        let rate = bytes_per_second.to_string();
        let configs = RATES.map(|name| change(name, Some(rate.clone())));
        alter_broker(cluster, broker, configs).await?;
    }
    Ok(())
}

/// Removes the limits if no operator's move runs. Another reassignment may still need its throttle, and all
/// share the brokers' rates.
pub async fn clear_if_idle(cluster: &Cluster) -> Result<(), AskError> {
    if Running::ask(cluster, None).await?.of_operators.is_empty() {
        clear(cluster).await?;
    }
    Ok(())
}

/// Removes the limits: from all brokers, because the brokers of the moves are not known any more, and from
/// the topics that have one.
pub async fn clear(cluster: &Cluster) -> Result<(), AskError> {
    for broker in cluster.brokers().into_keys() {
        let configs = RATES.map(|name| change(name, None));
        alter_broker(cluster, broker, configs).await?;
    }
    let throttled = throttled_topics(cluster, &cluster.topics(None).await?).await?;
    let unset = |topic: &String| resource(TOPIC, topic, [LEADERS, FOLLOWERS].map(|name| change(name, None)));
    alter_topics(cluster, throttled.iter().map(unset).collect()).await
}

/// The lower of the two limits that are set on this broker itself. `None` also if the user may not see configs.
pub async fn rate(cluster: &Cluster, broker: i32) -> Result<Option<u64>, AskError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(&broker.to_string()))
        .with_configuration_keys(Some(RATES.map(text).to_vec()));
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let answer = cluster.ask_broker_briefly(broker, &request).await?;
    let configs = answer.results.iter().flat_map(|result| &result.configs);
    let own = configs.filter(|config| config.config_source == SOURCE_BROKER);
    Ok(own
        .filter_map(|config| config.value.as_deref()?.parse::<u64>().ok())
        .min())
}

/// Replicas of one topic, as `partition:broker`.
#[derive(Debug, Default, PartialEq, Eq)]
struct Throttled {
    /// Replicas that send: all current ones.
    leaders: Vec<String>,
    /// Replicas that copy.
    followers: Vec<String>,
}

fn throttled_replicas(moves: &[Move]) -> BTreeMap<String, Throttled> {
    let mut topics: BTreeMap<String, Throttled> = BTreeMap::new();
    for moved in moves.iter().filter(|moved| moved.added().next().is_some()) {
        let throttled = topics.entry(moved.topic.clone()).or_default();
        let replica = |id: i32| format!("{}:{id}", moved.index);
        throttled.leaders.extend(moved.from.iter().copied().map(replica));
        throttled.followers.extend(moved.added().map(replica));
    }
    topics
}

fn brokers(moves: &[Move]) -> BTreeSet<i32> {
    let copying = moves.iter().filter(|moved| moved.added().next().is_some());
    copying
        .flat_map(|moved| moved.from.iter().chain(&moved.to))
        .copied()
        .lean_collect()
}

/// The topics that list throttled replicas.
pub async fn throttled_topics(cluster: &Cluster, topics: &[Topic]) -> Result<Vec<String>, AskError> {
    let resources = topics.iter().map(|topic| {
        DescribeConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text(&topic.name))
            .with_configuration_keys(Some(vec![text(LEADERS), text(FOLLOWERS)]))
    });
    let request = DescribeConfigsRequest::default().with_resources(resources.collect());
    let answer = retry(cluster.timeout(), async || cluster.ask_any(&request).await).await?;
    let throttled = answer.results.into_iter().filter(|topic| {
        // a topic that was deleted meanwhile has no limits
        topic.error_code == 0
            && topic
                .configs
                .iter()
                .any(|config| config.config_source == SOURCE_TOPIC)
    });
    Ok(throttled.map(|topic| topic.resource_name.to_string()).collect())
}

/// `None` removes the config.
fn change(name: &str, value: Option<String>) -> AlterableConfig {
    AlterableConfig::default()
        .with_name(text(name))
        .with_config_operation(if value.is_some() { SET } else { DELETE })
        .with_value(value.map(|value| text(&value)))
}

fn resource(resource_type: i8, name: &str, configs: [AlterableConfig; 2]) -> AlterConfigsResource {
    AlterConfigsResource::default()
        .with_resource_type(resource_type)
        .with_resource_name(text(name))
        .with_configs(configs.to_vec())
}

async fn alter_topics(cluster: &Cluster, topics: Vec<AlterConfigsResource>) -> Result<(), AskError> {
    for topics in topics.chunks(TOPICS_PER_REQUEST) {
        alter(cluster, None, topics.to_vec()).await?;
    }
    Ok(())
}

/// Sends a broker's configs to that broker, because Kafka accepts them only there. If it is down, the
/// controller gets them.
async fn alter_broker(cluster: &Cluster, broker: i32, configs: [AlterableConfig; 2]) -> Result<(), AskError> {
    // The metadata lists a dead broker until its session expires.
    let is_up = cluster.brokers().contains_key(&broker) && cluster.broker(broker).await.is_ok();
    let to = is_up.then_some(broker);
    alter(cluster, to, vec![resource(BROKER, &broker.to_string(), configs)]).await
}

/// `broker`: where to send the request. `None`: to the controller.
async fn alter(
    cluster: &Cluster,
    broker: Option<i32>,
    resources: Vec<AlterConfigsResource>,
) -> Result<(), AskError> {
    let request = IncrementalAlterConfigsRequest::default().with_resources(resources);
    retry(cluster.timeout(), async || {
        let answer = match broker {
            Some(broker) => cluster.ask_broker(broker, &request).await?,
            None => cluster.ask_controller(&request).await?,
        };
        if answer.responses.len() < request.resources.len() {
            return Err(AskError::Incomplete {
                what: "IncrementalAlterConfigs",
                lacks: "a throttle".to_owned(),
            });
        }
        answer.responses.iter().try_for_each(|found| {
            let what = format!("configs of {}", &*found.resource_name);
            refused(what, found.error_code, found.error_message.as_ref())
        })
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn senders_and_receivers_are_listed() {
        // The limit does not apply to a replica that is not listed. A replica that is listed without need
        // replicates its other records more slowly.
        let moved = |index, from: &[i32], to: &[i32]| Move {
            topic: "t".to_owned(),
            index,
            from: from.to_vec(),
            to: to.to_vec(),
            ..Move::default()
        };
        let moves = [
            moved(0, &[1, 2], &[1, 3]),
            moved(1, &[1, 2], &[2, 1]),
            moved(2, &[4], &[5]),
        ];
        let named = throttled_replicas(&moves);
        let expected = Throttled {
            leaders: ["0:1", "0:2", "2:4"].map(str::to_owned).to_vec(),
            followers: ["0:3", "2:5"].map(str::to_owned).to_vec(),
        };
        assert_eq!(named, BTreeMap::from([("t".to_owned(), expected)]));
        assert_eq!(brokers(&moves), BTreeSet::from([1, 2, 3, 4, 5]));
    }
}
