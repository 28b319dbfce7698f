//! The model's controller: it starts, finishes and cancels moves, and elects leaders.

use config::BalanceChange;
use types::{DirectoryId, Refusal};

use super::cluster::{At, Cluster, MINUTE, Replica};
use super::invariants::targets;
use super::machines::future_of;
use crate::{Action, PartitionFacts, Selection, Step};

impl Cluster {
    pub(super) fn carry_out(&mut self, action: Action) {
        match action {
            Action::Start(step) => {
                self.check_start(&step);
                self.start_step(at_of(&step), &step);
                self.started.push(step);
            }
            Action::Cancel { step, reason } => {
                assert!(
                    self.partition(at_of(&step)).mark.is_some(),
                    "OPERATOR: cancels a foreign move: {step:?}"
                );
                self.revert(at_of(&step));
                self.cancelled.push((step, reason));
            }
            Action::Sweep => self.facts.has_ended_marks = false,
            Action::Forget(id) => {
                let is_gone = self.facts.is_leaving(id) && !self.is_up(id) && self.replica_count(id) == 0;
                assert!(is_gone, "COPIES: forgets broker {id}");
                self.facts.brokers.retain(|broker| broker.id != id);
                self.facts.decommissions.retain(|order| order.broker.0 != id);
            }
            Action::RemoveThrottles => self.facts.has_noted_throttles = false,
        }
    }

    /// Returns the warnings.
    pub fn decommission(&mut self, selection: &Selection) -> Result<Vec<String>, Refusal> {
        self.round();
        let orders = self
            .balancer
            .decommission(self.now - self.born, &self.facts, selection)?;
        for handover in &orders.handovers {
            self.facts.voters.extend(handover.to);
            self.facts.voters.retain(|id| *id != handover.from);
        }
        let all = &mut self.facts.decommissions;
        all.retain(|known| !orders.cancelled.iter().any(|(broker, _)| *broker == known.broker));
        for added in orders.added {
            match all.iter_mut().find(|known| known.broker == added.broker) {
                Some(known) if added.directories.is_empty() => *known = added,
                Some(known) => known.directories.extend(added.directories),
                None => all.push(added),
            }
        }
        self.turns();
        Ok(orders.warnings)
    }

    pub fn cancel_decommission(&mut self, broker: i32) {
        let orders = self
            .balancer
            .cancel_decommission(&self.facts, &Selection::Brokers(vec![broker]))
            .unwrap();
        let is_cancelled = |id| orders.cancelled.iter().any(|(broker, _)| *broker == id);
        self.facts
            .decommissions
            .retain(|order| !is_cancelled(order.broker));
        self.turns();
    }

    /// An operator's reassignment, which replaces a running move.
    pub fn reassign(&mut self, at: At, target: &[i32]) {
        let before: Vec<i32> = self.partition(at).target().map(|(id, _)| id).collect();
        if before == target {
            return;
        }
        self.revert(at);
        let added = target
            .iter()
            .filter(|id| !self.partition(at).replicas.contains(id));
        let added: Vec<_> = added
            .map(|id| (*id, self.facts.broker(*id).unwrap().directories[0]))
            .collect();
        self.begin_reassignment(at, target, &added);
        self.finish_reassignment(at);
        self.event_times.assigned_at.insert(at, self.now);
        self.turns();
    }

    fn change(&mut self, (topic, index): At) -> &mut PartitionFacts {
        let partition = &mut self.facts.topics[topic].partitions[index];
        partition.epoch += 1;
        partition
    }

    fn start_step(&mut self, at: At, step: &Step) {
        match &step.mark.change {
            BalanceChange::Replicas { target, .. } => {
                let target: Vec<i32> = target.iter().map(|id| id.0).collect();
                self.begin_reassignment(at, &target, &targets(&step.mark));
            }
            BalanceChange::Directory(_) => {}
            BalanceChange::Recreate(place) => {
                self.set_directory(at, (place.broker.0, place.directory));
                self.logs
                    .get_mut(&at)
                    .unwrap()
                    .replicas
                    .insert(place.broker.0, Replica::default());
            }
        }
        match targets(&step.mark).is_empty() {
            true => self.elect(at),
            false => self.facts.topics[at.0].partitions[at.1].mark = Some(Box::new(step.mark.clone())),
        }
    }

    fn begin_reassignment(&mut self, at: At, target: &[i32], added: &[(i32, DirectoryId)]) {
        let log = self.logs.get_mut(&at).unwrap();
        log.replicas
            .extend(added.iter().map(|(id, _)| (*id, Replica::default())));
        let partition = self.change(at);
        let mut places: Vec<_> = partition.places().chain(added.iter().copied()).collect();
        places.sort_by_key(|(id, _)| target.iter().position(|own| own == id).unwrap_or(usize::MAX));
        (partition.replicas, partition.directories) = places.into_iter().unzip();
        partition.adding = added.iter().map(|(id, _)| *id).collect();
        partition.removing = partition.replicas[target.len()..].to_vec();
    }

    pub(super) fn join_isr(&mut self, at: At, broker: i32) {
        let partition = self.change(at);
        partition.isr.push(broker);
        if matches!(partition.mark.as_deref().map(|mark| &mark.change), Some(BalanceChange::Recreate(place)) if place.broker.0 == broker)
        {
            self.end_mark(at);
        }
        self.finish_reassignment(at);
        self.elect(at);
    }

    /// All added replicas must be in sync, and the ISR must not shrink.
    fn finish_reassignment(&mut self, at: At) {
        let partition = self.partition(at);
        let in_sync = |brokers: &[i32]| brokers.iter().filter(|id| partition.isr.contains(id)).count();
        let added_count = in_sync(&partition.adding);
        if partition.is_reassigning()
            && added_count == partition.adding.len()
            && added_count >= in_sync(&partition.removing)
        {
            if partition.mark.is_some() {
                self.event_times.moved_at.insert(at, self.now);
            }
            self.remove(at, &self.partition(at).removing.clone());
        }
    }

    pub(super) fn finish_directory_move(&mut self, at: At) {
        let place = future_of(self.partition(at)).unwrap();
        self.delete(
            self.partition(at).directory_of(place.0).unwrap(),
            self.logs[&at].bytes,
        );
        self.logs
            .get_mut(&at)
            .unwrap()
            .replicas
            .get_mut(&place.0)
            .unwrap()
            .future_bytes = None;
        self.set_directory(at, place);
        self.end_mark(at);
    }

    fn set_directory(&mut self, at: At, (broker, directory): (i32, DirectoryId)) {
        let partition = self.change(at);
        let position = partition.replicas.iter().position(|id| *id == broker).unwrap();
        partition.directories[position] = directory;
    }

    fn revert(&mut self, at: At) {
        if let Some((broker, _)) = future_of(self.partition(at)) {
            self.logs
                .get_mut(&at)
                .unwrap()
                .replicas
                .get_mut(&broker)
                .unwrap()
                .future_bytes = None;
        }
        match self.partition(at).is_reassigning() {
            true => self.remove(at, &self.partition(at).adding.clone()),
            false => self.end_mark(at),
        }
    }

    /// Ends a reassignment without these replicas.
    fn remove(&mut self, at: At, brokers: &[i32]) {
        for id in brokers {
            let replica = self.logs.get_mut(&at).unwrap().replicas.remove(id).unwrap();
            self.delete(self.partition(at).directory_of(*id).unwrap(), replica.bytes);
        }
        let partition = self.change(at);
        (partition.replicas, partition.directories) =
            partition.places().filter(|(id, _)| !brokers.contains(id)).unzip();
        partition.isr.retain(|id| !brokers.contains(id));
        (partition.adding, partition.removing) = (Vec::new(), Vec::new());
        self.end_mark(at);
        self.elect(at);
    }

    fn delete(&mut self, directory: DirectoryId, bytes: u64) {
        let mut disks = self.machines.values_mut().flat_map(|machine| &mut machine.disks);
        disks
            .find(|disk| disk.id == directory)
            .unwrap()
            .removed
            .push((self.now + MINUTE, bytes));
    }

    fn end_mark(&mut self, at: At) {
        self.facts.has_ended_marks |= self.facts.topics[at.0].partitions[at.1].mark.take().is_some();
        self.event_times.stalled_since.remove(&at);
    }

    /// The first in-sync replica of the best rack leads.
    fn elect(&mut self, at: At) {
        let partition = self.partition(at);
        let able = partition
            .places()
            .filter(|place| partition.isr.contains(&place.0) && self.is_online(*place));
        let leader = able.map(|(id, _)| id).min_by_key(|id| self.rank(at, *id));
        if leader != partition.leader {
            self.change(at).leader = leader;
        }
    }

    pub(super) fn rank(&self, at: At, broker: i32) -> usize {
        if self.facts.broker(broker).is_some_and(|broker| broker.is_demoted) {
            return usize::MAX;
        }
        let rack = self.facts.broker(broker).and_then(|broker| broker.rack.as_ref());
        let racks = &self.facts.topics[at.0].leader_racks;
        racks
            .iter()
            .position(|one| Some(one) == rack)
            .unwrap_or(racks.len())
    }

    pub(super) fn elect_returned_replicas(&mut self) {
        let leaderless = self
            .partitions()
            .filter(|(_, partition, _)| partition.leader.is_none());
        leaderless
            .map(|(at, ..)| at)
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|at| self.elect(at));
    }

    /// Replicas that are offline leave the ISR first, but for the last one.
    pub fn elect_leaders(&mut self) {
        for at in self.logs.keys().copied().collect::<Vec<_>>() {
            let offline = self
                .partition(at)
                .places()
                .filter(|place| !self.is_online(*place));
            for id in offline.map(|(id, _)| id).collect::<Vec<_>>() {
                let isr = &self.partition(at).isr;
                if isr.contains(&id) && isr.len() > 1 {
                    self.change(at).isr.retain(|other| *other != id);
                }
            }
            self.elect(at);
        }
    }
}

pub(super) fn at_of(step: &Step) -> At {
    (
        step.topic_id.as_u128() as usize - 1,
        step.status.partition as usize,
    )
}
