//! `/groups/GROUP`: why a group rebalanced, as JSON.

use std::rc::Rc;

use admin_api::group_explanation;
use coordinator::group::GroupCoordinator;
use coordinator::{Coordinator, partition_for};
use shard::{Shard, ShardGone, ShardId};
use types::PartitionId;

use super::Running;
use super::question::Answer;

/// Only the coordinator of a group knows its rebalances. Other brokers name the coordinator.
pub async fn answer(Running { node, main, .. }: &Running, group_id: &str) -> Result<Answer, ShardGone> {
    let asked = group_id.to_owned();
    let explain = move |shard: Rc<Shard>| async move { group_explanation::page(&shard, &asked) };
    for found in main.everywhere(explain).await {
        if let Some(page) = found? {
            return Ok(Answer {
                status: 200,
                content_type: "application/json",
                body: format!("{page}\n"),
            });
        }
    }
    let asked = group_id.to_owned();
    let coordinator = main.send(ShardId(0), |shard: Rc<Shard>| async move {
        coordinator_of(&shard, &asked)
    });
    Ok(match coordinator.await? {
        Some(id) if id != node.id.0 => {
            Answer::text(404, format!("see broker {id}, the group's coordinator\n"))
        }
        _ => Answer::text(404, "no such group\n"),
    })
}

fn coordinator_of(shard: &Shard, group_id: &str) -> Option<i32> {
    let image = shard.image();
    let topic = image.topic_by_name(GroupCoordinator::TOPIC)?;
    let index = partition_for(group_id, topic.partition_count() as i32);
    let partition = topic.partitions.get(&PartitionId(index))?;
    partition.leader.map(|leader| leader.0)
}
