//! A coordinator that has lost its session knows neither the new members of its groups nor the new producers.

use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::{EndTxnRequest, GroupId, HeartbeatRequest, TransactionalId};
use metadata::controller::InternalTopic;
use reactor::sim::seeds::Violation;
use types::ErrorCode;

use crate::access::{Access, pause};
use crate::cluster::{Cluster, Ways};
use crate::groups::commit_offset;
use crate::invariants::DEPOSED_LEADER;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;
use crate::transactional_producer::TransactionalProducer;

/// Enough for a session to expire, and for a successor.
const A_WHILE: Duration = Duration::from_secs(2);
/// The id of a group, a member and a transaction that only a successor could know.
const NEW: &str = "new";

/// Each kind of coordinator is isolated in turn. It must send clients to its successor, because they give up after other errors.
pub struct DeposedCoordinator;

impl Scenario for DeposedCoordinator {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "deposed-coordinator";
    const MOVES_LOGS: bool = true;

    fn plan(_: u64) -> Plan {
        Plan {
            properties: &[
                "offsets.topic.num.partitions=1",
                "transaction.state.log.num.partitions=1",
            ],
            ..Plan::quiet(3, 1)
        }
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        let commit = steps::run(cluster, "both coordinators serve", async |access| {
            while !commit_offset(&access, "old", ("", -1), 0, 1).await {
                pause().await;
            }
            TransactionalProducer::new(access, true, Rc::default())
                .begin_with_offset()
                .await
        })?;
        // The transaction is open in the group's partition, so the group's coordinator answers without asking the other one.
        ask_deposed(cluster, InternalTopic::OFFSETS, async move |access, broker| {
            let request = commit
                .with_member_id(NEW.into())
                .with_generation_id_or_member_epoch(1);
            let client = access.client(broker).await.expect("a connection");
            let answer = client.call_at(5, &request).await.expect("an answer");
            answer.topics[0].partitions[0].error_code
        })?;
        ask_deposed(cluster, InternalTopic::TRANSACTIONS, async |access, broker| {
            let request = EndTxnRequest::default().with_transactional_id(TransactionalId(NEW.into()));
            access.ask(broker, &request).await.expect("an answer").error_code
        })?;
        ask_deposed(cluster, InternalTopic::OFFSETS, async |access, broker| {
            let request = HeartbeatRequest::default()
                .with_group_id(GroupId(NEW.into()))
                .with_member_id(NEW.into());
            access.ask(broker, &request).await.expect("an answer").error_code
        })
    }
}

fn ask_deposed(
    cluster: &mut Cluster,
    topic: &'static str,
    ask: impl AsyncFnOnce(Rc<Access>, usize) -> i16 + 'static,
) -> Result<(), Violation> {
    steps::step(cluster, A_WHILE)?;
    let broker = steps::run(cluster, "the coordinator is known", async move |access| {
        let found = access.topic_named(topic).await.expect("the topic");
        found.partitions[0].leader_id.0 as usize - 1
    })?;
    cluster.isolate(&[broker], Ways::Both);
    steps::step(cluster, A_WHILE)?;
    let code = steps::run(cluster, "the coordinator answers", async move |access| {
        ErrorCode::from_code(ask(access, broker).await)
    })?;
    cluster.reunite();
    match code {
        ErrorCode::NotCoordinator => Ok(()),
        code => Err(Violation {
            invariant: DEPOSED_LEADER,
            text: format!("the isolated coordinator of {topic} answers {code}"),
        }),
    }
}
