//! Episodes in which brokers and log directories come and go, and no operator acts.

use std::path::Path;
use std::time::Duration;

use balancer::Cause;
use config::{BalanceGoal, BalanceMode};
use metadata::image::ClusterImage;
use reactor::disk;
use reactor::sim::seeds::Violation;
use types::BrokerId;

use super::images::{self, id_of, index_of, is_replicated, numbers, replica_count};
use super::settings::{COOLDOWN_TIME, DEAD, SLOW, WINDOW};
use super::stage::{Outcome, STEP_MAX, Stage};
use crate::access::TOPIC;
use crate::cluster::LOG_DIRS;
use crate::invariants::{RACKS, STABLE};

/// A broker measures its free space at least so often, and then notices a missing directory.
const NOTICE_MAX: Duration = Duration::from_secs(3);
/// Long enough for the balancer to see an imbalance for a window, and to act.
const REBALANCE_DELAY: Duration = Duration::from_secs(4);

impl Stage<'_> {
    pub fn lose_one_broker(&mut self) -> Outcome {
        let victim = self.choose_busy()?;
        self.replace(&[victim])
    }

    /// The replacement of one of them alone could never be complete.
    pub fn lose_two_brokers(&mut self) -> Outcome {
        let first = self.choose_busy()?;
        let second = self.choose("a broker of another rack with a shared partition", |image, id| {
            let rack = images::rack(image, id);
            let mut partitions = image.partitions_of(first);
            id != first
                && (rack.is_none() || rack != images::rack(image, first))
                && partitions.any(|(_, _, state)| state.replicas.contains(&id))
        })?;
        self.replace(&[first, second])
    }

    /// The brokers die, the others take their replicas, and then they return.
    fn replace(&mut self, victims: &[BrokerId]) -> Outcome {
        let before = self.image();
        victims.iter().for_each(|victim| self.lose(*victim));
        let what = format!("the replicas of {:?} are replaced", numbers(victims));
        self.wait(&what, |image| {
            is_replicated(image) && victims.iter().all(|id| replica_count(image, *id) == 0)
        })?;
        let after = self.image();
        for (key, _) in images::partitions(&before) {
            let racks = |image: &ClusterImage| {
                images::partition(image, key)
                    .map_or(0, |state| images::rack_count(image, images::target(state)))
            };
            if racks(&after) < racks(&before) {
                return Err(Violation {
                    invariant: RACKS,
                    text: format!(
                        "expected as many racks after healing, because each has a live broker\nbefore: {}\nafter:  {}",
                        images::describe_partition(&before, key),
                        images::describe_partition(&after, key)
                    ),
                });
            }
        }
        self.start(victims)?;
        victims.iter().try_for_each(|victim| self.await_return(*victim))
    }

    /// A broker that has returned without replicas frees its disk, and gets new ones if the mode is `on`.
    pub fn await_return(&mut self, broker: BrokerId) -> Outcome {
        let what = format!("broker {broker} has deleted its former replicas");
        self.expect(STEP_MAX, &what, |stage| !stage.has_former_replica(broker))?;
        if images::mode(self.history.image()) != BalanceMode::On {
            return Ok(());
        }
        self.wait(&format!("broker {broker} has load again"), |image| {
            let mut partitions = image.partitions_of(broker);
            partitions.any(|(_, _, state)| state.isr.contains(&broker))
        })
    }

    /// A partition that has come back to the broker has a new folder, and must lose its stray, too.
    fn has_former_replica(&self, broker: BrokerId) -> bool {
        let image = self.history.image();
        let disk = self
            .cluster
            .world
            .disk(self.cluster.brokers[index_of(broker)].host);
        let dirs = self.cluster.log_dirs().iter();
        let names = Vec::from_iter(dirs.flat_map(|dir| disk.names(Path::new(dir))));
        images::partitions(image).any(|(key, state)| {
            let folder = format!("{TOPIC}-{}", key.partition);
            let is_former = |name: &String| {
                name.split('.').next() == Some(folder.as_str())
                    && (name.ends_with("-stray") || !state.replicas.contains(&broker))
            };
            images::is_large(image, key) && names.iter().any(is_former)
        })
    }

    pub fn return_during_healing(&mut self) -> Outcome {
        self.set_rate(SLOW)?;
        let (victim, began) = (self.choose_busy()?, self.now());
        self.lose(victim);
        self.await_move(began, BalanceGoal::Heal)?;
        self.start(&[victim])?;
        self.await_cancellation(BalanceGoal::Heal)
    }

    pub fn lose_a_third(&mut self) -> Outcome {
        let mut victims = self.members();
        let (first, count) = (self.chance.index(victims.len()), victims.len() / 3 + 1);
        victims.rotate_left(first);
        self.ride_out(&victims[..count])
    }

    /// The last rack is the smallest, and may have less than a third of the brokers.
    pub fn lose_a_rack(&mut self) -> Outcome {
        let mut victims = self.members();
        victims.retain(|id| self.cluster.rack(index_of(*id)) == Some(self.cluster.plan.racks - 1));
        self.ride_out(&victims)
    }

    /// The rules check that nothing moves.
    fn ride_out(&mut self, victims: &[BrokerId]) -> Outcome {
        victims.iter().for_each(|victim| self.kill(*victim));
        self.wait(&format!("{:?} are fenced", numbers(victims)), |image| {
            victims.iter().all(|id| !images::is_active(image, *id))
        })?;
        self.run_for(DEAD + WINDOW)?;
        self.await_status("the status says that too many brokers are down", |status| {
            let mut obstacles = status.obstacles.iter();
            obstacles.any(|obstacle| obstacle.cause == Cause::TooManyDown)
        })?;
        self.start(victims)
    }

    pub fn restart_in_turn(&mut self) -> Outcome {
        // A cluster whose partitions are in their cooldown may be uneven, and a new controller forgets the cooldowns.
        self.settle(REBALANCE_DELAY)?;
        if !self.history.moves.is_empty() {
            self.settle(COOLDOWN_TIME + REBALANCE_DELAY)?;
        }
        let began = self.now();
        for broker in self.members() {
            self.stop(broker)?;
            self.run_up_to(2 * WINDOW)?;
            self.start(&[broker])?;
            self.wait("all replicas are in sync", is_replicated)?;
            self.run_up_to(2 * WINDOW)?;
        }
        self.run_for(REBALANCE_DELAY)?;
        match self.history.moves_since(began).next() {
            None => Ok(()),
            Some(one) => Err(Violation {
                invariant: STABLE,
                text: format!(
                    "expected no move in an even cluster, found {}",
                    self.history.describe_move(one)
                ),
            }),
        }
    }

    /// The brokers are equal and hold too few bytes to matter, so their numbers of replicas must become even.
    pub fn join(&mut self) -> Outcome {
        let spare = self.start_spare()?;
        self.await_return(spare)?;
        if self.cluster.plan.racks > 0 {
            return Ok(());
        }
        let members = self.members();
        self.wait(
            "each broker is within 20 % and one replica of its share",
            |image| {
                let counts = Vec::from_iter(members.iter().map(|id| replica_count(image, *id) as f64));
                let share = counts.iter().sum::<f64>() / counts.len() as f64;
                is_replicated(image)
                    && counts
                        .iter()
                        .all(|count| (count - share).abs() < 0.2 * share + 1.0)
            },
        )
    }

    fn start_spare(&mut self) -> Outcome<BrokerId> {
        let spare = id_of(self.cluster.brokers.len() - 1);
        self.start(&[spare])?;
        Ok(spare)
    }

    /// One broker is empty and another is dead. The rules check that nothing moves.
    pub fn stay_off(&mut self) -> Outcome {
        let victim = self.choose_busy()?;
        self.start_spare()?;
        self.run_for(REBALANCE_DELAY)?;
        self.lose(victim);
        self.run_for(DEAD)?;
        self.ask("the preview has steps", async |cluster: &client::Cluster| {
            let status = Box::pin(cluster.balance_status(true)).await;
            let status = status.map_err(|error| error.to_string())?;
            let has_steps = status.preview.as_ref().is_some_and(|steps| steps.count > 0);
            has_steps.then_some(()).ok_or_else(|| format!("{status:?}"))
        })?;
        self.start(&[victim])
    }

    /// A broker with replicas in its second log directory.
    pub fn choose_second_directory(&mut self) -> Outcome<BrokerId> {
        self.choose(
            "a broker with replicas in its second log directory",
            |image, id| {
                let second = image.broker(id).and_then(|broker| broker.log_dirs.get(1));
                second.is_some_and(|directory| image.replica_count(id, *directory) > 0)
            },
        )
    }

    /// The second log directory vanishes. After the healing, the broker starts with a new one.
    pub fn fail_directory(&mut self) -> Outcome {
        let victim = self.choose_second_directory()?;
        let online_count =
            |image: &ClusterImage| image.broker(victim).map_or(0, |broker| broker.log_dirs.len());
        // The broker may create the directory again for a new file, before it has noticed the loss.
        for _ in 0..3 {
            self.cluster
                .change_files(index_of(victim), || disk::remove_dir_all(Path::new(LOG_DIRS[1])));
            if self.run_until(NOTICE_MAX, |stage| online_count(stage.history.image()) == 1)? {
                break;
            }
        }
        let what = format!(
            "broker {victim} has lost {}, and its replicas there are replaced",
            LOG_DIRS[1]
        );
        self.wait(&what, |image| online_count(image) == 1 && is_replicated(image))?;
        self.kill(victim);
        self.start(&[victim])?;
        self.wait(
            &format!("broker {victim} has two log directories again"),
            |image| online_count(image) == 2,
        )
    }
}
