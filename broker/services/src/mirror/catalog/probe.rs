//! One fetch from each broker of the source, at the address that it advertises. Any of them may lead a partition during the copy.

use std::time::Duration;

use client::{AskError, Cluster, FetchConfig, Isolation, Position, Wanted, fetch};
use config::MirrorLink;
use kafka_protocol::messages::FetchRequest;
use mirror::{FETCH_VERSION_MIN, Problem, ProblemKind};
use node::Node;
use reactor::{Instant, join_all};

use super::SourceTopics;
use super::check::until;
use crate::mirror::source::{connect_to_link, problem_of};

/// A problem for each broker from which the link could not copy.
pub(super) async fn brokers(
    node: &Node,
    link: &MirrorLink,
    source: &Cluster,
    topics: &SourceTopics,
    deadline: Instant,
) -> Vec<Problem> {
    let probes = source.brokers().into_iter().map(|(broker, address)| async move {
        let probed = until(deadline, probe(node, link, topics, broker, &address)).await;
        let mut problem = probed
            .unwrap_or_else(|| Err(mirror::copy::problems::silent(&address)))
            .err()?;
        problem.cause = format!(
            "Broker {} here cannot fetch from the source's broker {broker}, which advertises {address}. {}",
            node.id, problem.cause
        );
        if matches!(problem.kind, ProblemKind::SameCluster | ProblemKind::OtherCluster) {
            problem.remedy =
                "Give --source a listener whose advertised.listeners lead to the source from here."
                    .to_owned();
        }
        Some(problem)
    });
    join_all(probes).await.into_iter().flatten().collect()
}

/// Ignores the errors of the partition, which the sample of records reports for each topic.
async fn probe(
    node: &Node,
    link: &MirrorLink,
    topics: &SourceTopics,
    broker: i32,
    address: &str,
) -> Result<(), Problem> {
    let failed = |error: AskError| problem_of(&error);
    // As for the copy, each connection verifies the cluster id.
    let source = connect_to_link(node, link, address).await?;
    let client = source.broker(broker).await.map_err(failed)?;
    let version = client
        .version_of::<FetchRequest>()
        .map_err(|error| failed(error.into()))?;
    if version < FETCH_VERSION_MIN {
        return Err(Problem::new(
            ProblemKind::Other,
            format!(
                "It supports Fetch only up to version {version}, and a link needs version {FETCH_VERSION_MIN}."
            ),
            "Upgrade the source to Kafka 2.1 or later, or move with MirrorMaker 2, which changes the offsets.",
        ));
    }
    let mut selected = topics
        .all()
        .iter()
        .filter(|topic| topics.selection.has_topic(&topic.name));
    let wanted = selected.find_map(|topic| {
        let partition = topic
            .partitions
            .iter()
            .find(|partition| partition.leader == broker)?
            .index;
        Some(Wanted {
            topic: &topic.name,
            position: Position { partition, offset: 0 },
            max_bytes: Some(1),
        })
    });
    let config = FetchConfig {
        max_wait: Duration::ZERO,
        ..FetchConfig::default()
    };
    let fetched = fetch(
        &source,
        broker,
        wanted.as_slice(),
        config,
        Isolation::ReadUncommitted,
    )
    .await;
    fetched.map(drop).map_err(failed)
}
