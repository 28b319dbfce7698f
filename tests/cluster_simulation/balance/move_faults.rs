//! Episodes in which something goes wrong during moves. A decommission causes the moves, because it runs in every mode.

use std::time::Duration;

use metadata::controller::running_marks;
use metadata::image::ClusterImage;
use reactor::sim::LinkSpeed;
use reactor::sim::seeds::Violation;
use types::{BrokerId, ErrorCode};

use super::commands::whole;
use super::history::{Move, added_by};
use super::images::{self, index_of};
use super::settings::{FAST, MEDIUM, PARTITIONS, REPLICATION_FACTOR, SLOW, WINDOW};
use super::stage::{Outcome, STEP_MAX, Stage, TICK};
use crate::access::pause;
use crate::damage::{Backup, Kind, Replica};
use crate::full_disk::{DOOMED, create_doomed, write_to_doomed};
use crate::invariants::{LIVENESS, REPAIRED, ROOM};
use crate::nemesis::Nemesis;
use crate::{replicas, requests, steps};

/// A move is cancelled when its target was down for five seconds. The rest is for an election, if the target was the controller.
const CANCEL_MAX: Duration = Duration::from_secs(15);
/// A foreign file leaves so many bytes until 90 % are used: less than a partition, and seconds of the slow rate.
const ROOM_BYTES: u64 = 128_000;
/// Number of writes that make the doomed topic as large as another partition.
const DOOMED_WRITES: usize = 9;
const BETWEEN_RACKS: LinkSpeed = LinkSpeed {
    min: Duration::from_millis(30),
    max: Duration::from_millis(32),
};
const TROUBLE: Duration = Duration::from_secs(8);

impl Stage<'_> {
    pub fn lose_target(&mut self) -> Outcome {
        let (broker, first) = self.begin_emptying(SLOW)?;
        let target = first.added()[0];
        self.run_up_to(WINDOW)?;
        self.lose(target);
        let what = format!("the moves to the dead broker {target} are cancelled");
        self.expect(CANCEL_MAX, &what, |stage| {
            !is_target(stage.history.image(), target)
        })?;
        self.empty_elsewhere(broker)?;
        self.start(&[target])?;
        self.finish_emptying(broker)
    }

    /// Without racks, the other brokers take all replicas. With racks, the balancer may prefer to wait.
    fn empty_elsewhere(&mut self, broker: BrokerId) -> Outcome {
        if self.cluster.plan.racks == 0 {
            return self.await_empty(broker);
        }
        self.set_rate(FAST)?;
        self.run_for(3 * WINDOW)
    }

    pub fn fill_target(&mut self) -> Outcome {
        let (broker, first) = self.begin_emptying(SLOW)?;
        let target = first.added()[0];
        let index = index_of(target);
        let disk = self.cluster.world.disk(self.cluster.brokers[index].host);
        disk.set_foreign_bytes(disk.total_bytes() / 10 * 9 - disk.used_bytes() - ROOM_BYTES);
        // Only the replicas count: a shard creates the files of a journal when it first needs them.
        let stored = |stage: &Stage<'_>| {
            let sizes = (0..PARTITIONS).map(|partition| replicas::bytes(stage.cluster, index, partition));
            sizes.sum::<u64>()
        };
        let limit = stored(self) + ROOM_BYTES;
        let what = format!("the moves to the full disk of broker {target} are cancelled");
        self.expect(STEP_MAX, &what, |stage| {
            !is_target(stage.history.image(), target) || stored(stage) > limit
        })?;
        let cancelled_at = self.now();
        if is_target(self.history.image(), target) {
            return Err(Violation {
                invariant: ROOM,
                text: format!(
                    "expected that {what} before they have copied {ROOM_BYTES} bytes, which fill it to 90 %; found that they go on"
                ),
            });
        }
        self.empty_elsewhere(broker)?;
        let fills = |one: &&Move| one.added().contains(&target);
        if let Some(one) = self.history.moves_since(cancelled_at).find(fills) {
            let found = self.history.describe_move(one);
            return Err(Violation {
                invariant: ROOM,
                text: format!(
                    "expected no move to broker {target}, whose disk is nearly 90 % full; found {found}"
                ),
            });
        }
        disk.set_foreign_bytes(0);
        self.finish_emptying(broker)
    }

    /// The damage hits the source of the copy, or the part that was copied.
    pub fn damage_moving_partition(&mut self) -> Outcome {
        let (broker, first) = self.begin_emptying(SLOW)?;
        self.run_for(3 * WINDOW)?;
        let leader = images::partition(self.history.image(), first.key).and_then(|state| state.leader);
        let victim = leader.filter(|_| self.chance.coin()).unwrap_or(first.added()[0]);
        let partition = first.key.partition.0 as usize;
        let replica = Replica {
            cluster: self.cluster,
            broker: index_of(victim),
            partition,
        };
        let kind = self.chance.pick(&[Kind::RecordBit, Kind::ShortSegment]);
        let done = replica.damage(kind, &Backup::default(), &mut self.chance);
        let done = format!(
            "damage on broker {victim}: {}",
            done.as_deref().unwrap_or("nothing")
        );
        self.cluster.world.note(&done);
        self.finish_emptying(broker)?;
        let end = self.cluster.model.with(|state| state.acknowledged_end(partition));
        let compare = |stage: &Stage<'_>| replicas::check_equal(stage.cluster, partition, end);
        self.run_until(STEP_MAX, |stage| compare(stage).is_ok())?;
        compare(self).map_err(|difference| Violation {
            invariant: REPAIRED,
            text: format!("not within {STEP_MAX:?} after the {done}: {}", difference.text),
        })
    }

    pub fn delete_moving_topic(&mut self) -> Outcome {
        let access = steps::access(self.cluster);
        self.complete("the topic to delete has records", async move {
            create_doomed(access.clone(), REPLICATION_FACTOR as i16).await;
            for _ in 0..DOOMED_WRITES {
                while write_to_doomed(&access).await != Some(ErrorCode::None) {
                    pause().await;
                }
            }
        })?;
        self.set_rate(MEDIUM)?;
        let broker = self.choose("a replica of the topic to delete", |image, id| {
            let mut partitions = image.partitions_of(id);
            partitions.any(|(topic, _, _)| &*topic.name == DOOMED)
        })?;
        self.decommission(broker, whole(broker))?;
        self.wait("the topic to delete moves", |image| {
            let mut marks = running_marks(image);
            marks.any(|(key, _)| image.topic_id(DOOMED) == Some(key.topic_id))
        })?;
        self.send(
            "the moving topic is deleted",
            requests::deletion(DOOMED),
            |image| image.topic_id(DOOMED).is_none(),
        )?;
        self.finish_emptying(broker)
    }

    /// The links stay slow for the later episodes.
    pub fn slow_down_racks(&mut self) -> Outcome {
        let cluster = &*self.cluster;
        for (one, from) in cluster.brokers.iter().enumerate() {
            for (other, to) in cluster.brokers.iter().enumerate() {
                if cluster.rack(one) != cluster.rack(other) {
                    cluster.world.set_link(from.host, to.host, Some(BETWEEN_RACKS));
                }
            }
        }
        let (began, members) = (self.now(), self.members());
        let (broker, _) = self.begin_emptying(FAST)?;
        self.finish_emptying(broker)?;
        let mut later = self.history.images_since(began);
        match later.find(|image| !members.iter().all(|id| images::is_active(image, *id))) {
            None => Ok(()),
            Some(image) => Err(Violation {
                invariant: LIVENESS,
                text: format!(
                    "expected that a latency of 30 ms fences no broker, found a fenced one at {:?}",
                    image.position()
                ),
            }),
        }
    }

    pub fn decommission_under_faults(&mut self) -> Outcome {
        let (broker, _) = self.begin_emptying(MEDIUM)?;
        let mut nemesis = Nemesis::new(self.chance.next_u64(), self.now());
        self.rules.may_forget_cooldowns = true;
        self.is_supervised = false;
        let end = self.now() + TROUBLE;
        while self.now() < end {
            nemesis.act(self.cluster);
            self.run_for(TICK)?;
        }
        nemesis.end(self.cluster);
        self.is_supervised = true;
        // The broker may have been forgotten while it was down. It then has no order, and may get new replicas.
        self.set_rate(FAST)?;
        self.wait(&format!("broker {broker} is empty or forgotten"), |image| {
            images::replica_count(image, broker) == 0 || !images::has_order(image, broker)
        })?;
        self.cancel_decommission(broker, whole(broker))
    }
}

/// Whether a running move adds a replica to the broker.
fn is_target(image: &ClusterImage, broker: BrokerId) -> bool {
    running_marks(image).any(|(_, mark)| added_by(&mark).contains(&broker))
}
