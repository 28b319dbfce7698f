//! Orders of events that lose an acknowledged record if one rule is left out. Broker 0 leads at first. Most schedules
//! end with an election, at which the model checks that the new leader has all acknowledged records.

use super::streams::WINDOW_BYTES;
use super::{BROKERS, Message, Role, World};
use crate::planted::{Bug, assert_found};
use crate::replica::leader::ASK_AGAIN_AFTER;

/// Each schedule passes without its bug.
#[test]
fn each_planted_bug_loses_a_record_in_its_schedule() {
    for bug in Bug::OF_REPLICA_SCHEDULES {
        let schedule = match bug {
            Bug::FollowerNotDurable => former_leader_loses_its_unsynced_record,
            Bug::HighWatermarkFromLogEnd => second_leader_lacks_a_record_of_the_first,
            Bug::PendingMembersNotCounted => new_member_is_elected_before_the_leader_knows_it,
            Bug::BrokerEpochNotChecked => fetch_of_a_lost_disk_arrives_late,
            Bug::EmptyEpochPresented => older_copy_begins_its_former_epoch_again,
            Bug::ReportedBeforeSync | Bug::SentCountsAsDurable => streamed_record_is_only_in_memory,
            Bug::LateResponseUsed => truncation_of_an_earlier_epoch_arrives_late,
            Bug::WindowNotReopened => {
                assert_found(*bug, stream_outlasts_its_window, "the stream has stopped");
                continue;
            }
            _ => panic!("{bug:?} has no schedule"),
        };
        assert_found(*bug, schedule, "lacks offset 0");
    }
}

/// A follower's fetch acknowledges only records that are on its disk.
fn former_leader_loses_its_unsynced_record() {
    let mut world = World::started();
    world.produce(0);
    world.replicate(1);
    world.replicate(2);
    world.hand_over_to(1);
    world.replicate(2);
    world.fetch(0);
    world.deliver_last();
    // The power of all three fails before broker 0 has the answer. It comes back first.
    world.set_active(2);
    world.set_active(1);
    world.restart_with(0, 0);
    world.hand_over_to(0);
}

/// A new leader does not know which of its records the other members have.
fn second_leader_lacks_a_record_of_the_first() {
    let mut world = World::started();
    world.produce_synced(0);
    world.replicate(1);
    world.hand_over_to(1);
    world.hand_over_to(2);
}

/// The high watermark waits for a follower as soon as the leader has asked for its entry into the ISR.
fn new_member_is_elected_before_the_leader_knows_it() {
    let mut world = World::started();
    world.restart_with(2, 0);
    world.publish();
    world.replicate(2);
    world.produce_synced(0);
    world.replicate(1);
    world.replicate(1);
    world.hand_over_to(2);
}

/// A fetch tells nothing about a later registration of its broker (KIP-903).
fn fetch_of_a_lost_disk_arrives_late() {
    let mut world = World::started();
    world.produce_synced(0);
    world.replicate(2);
    world.fetch(2);
    let late = world.messages.pop().expect("a fetch");
    world.restart_with(2, 0);
    world.publish();
    world.reject_changes();
    // Nothing is committed, so the empty log may join the ISR. The answer with the record is lost.
    world.fetch(2);
    world.deliver_last();
    world
        .messages
        .retain(|message| matches!(message, Message::Alter { .. }));
    world.deliver_last();
    world.publish();
    world.replicate(1);
    world.replicate(1);
    world.receive(late);
    world.hand_over_to(2);
}

/// An epoch without records tells nothing about the records before it.
fn older_copy_begins_its_former_epoch_again() {
    let mut world = World::started();
    world.produce_synced(0);
    let copy = world.brokers[0].log.clone();
    // Broker 0 truncates that record. It then leads again, and commits another one at the same offset.
    world.hand_over_to(1);
    world.replicate(0);
    world.hand_over_to(0);
    world.produce_synced(0);
    for follower in [1, 1, 1, 2, 2] {
        world.replicate(follower);
    }
    assert_eq!(world.acknowledged.len(), 1);
    let outdated = world.decided.clone();
    world.restart_with(0, 0);
    world.brokers[0].log = copy;
    world.brokers[0].metadata.push_front(outdated);
    world.publish();
    // Broker 0 is elected as soon as the leader takes it for in sync.
    for _ in 0..3 {
        if world.decided.state.isr.len() < BROKERS {
            world.replicate(0);
        }
    }
    world.hand_over_to(0);
}

/// Only the durable end of a stream acknowledges records.
fn streamed_record_is_only_in_memory() {
    let mut world = World::started();
    world.connect(2);
    world.produce_synced(0);
    world.replicate(1);
    world.replicate(1);
    world.stream(2);
    world.stream(2);
    // The power of all three fails, and broker 2 comes back first.
    world.set_active(1);
    world.set_active(0);
    world.restart_with(2, 0);
}

/// A response counts only for the stream in which it was sent.
fn truncation_of_an_earlier_epoch_arrives_late() {
    let mut world = World::started();
    world.produce_synced(0);
    world.replicate(2);
    world.connect(2);
    world.hand_over_to(1);
    world.report(2);
    world.apply_report(2);
    world.push(2);
    // Broker 1 gets the record after all, and leads again on the same connection.
    world.hand_over_to(0);
    world.replicate(1);
    world.replicate(1);
    world.hand_over_to(1);
    world.replicate(0);
    world.report(2);
    world.apply_report(2);
    assert_eq!(world.acknowledged.len(), 1);
    world.take_response(2);
    world.hand_over_to(2);
}

/// The window moves on with the follower's fsyncs.
fn stream_outlasts_its_window() {
    let mut world = World::started();
    let (followers, count) = ([1, 2], 3 * WINDOW_BYTES as usize);
    followers.into_iter().for_each(|id| world.connect(id));
    for _ in 0..count {
        world.produce_synced(0);
        for id in followers {
            world.stream(id);
            world.sync_records(id, world.brokers[id].log.unsynced());
            world.stream(id);
        }
    }
    assert_eq!(world.acknowledged.len(), count, "the stream has stopped");
}

impl World {
    /// One fetch of a stream and one response, without an fsync.
    fn stream(&mut self, follower: usize) {
        self.report(follower);
        self.apply_report(follower);
        self.push(follower);
        self.take_response(follower);
        self.check();
    }

    fn started() -> World {
        let mut world = World::new(1);
        world.publish();
        world
    }

    /// All brokers learn all decisions of the controller.
    fn publish(&mut self) {
        for id in 0..BROKERS {
            while !self.brokers[id].metadata.is_empty() {
                self.apply_metadata(id);
            }
        }
    }

    /// The controller has a rule of its own against members of an earlier registration.
    fn reject_changes(&mut self) {
        for message in std::mem::take(&mut self.messages) {
            if let Message::Alter { from, change } = message
                && let Role::Leader(leader) = &mut self.brokers[from].role
            {
                leader.handle_ineligible(self.now, change.partition_epoch);
            }
        }
        self.now += ASK_AGAIN_AFTER;
    }

    fn produce_synced(&mut self, leader: usize) {
        self.produce(leader);
        self.sync_records(leader, 1);
    }

    fn deliver_last(&mut self) {
        let message = self.messages.pop().expect("a message");
        self.receive(message);
        self.check();
    }

    /// One fetch of a follower, with all messages that it causes.
    fn replicate(&mut self, follower: usize) {
        self.fetch(follower);
        self.deliver_last();
        while !self.messages.is_empty() {
            self.deliver_last();
        }
    }

    /// A clean election.
    fn hand_over_to(&mut self, id: usize) {
        let isr = &self.decided.state.isr;
        assert!(
            isr.iter().any(|member| member.0 as usize == id),
            "{id} is not in {isr:?}"
        );
        self.set_leader(Some(id));
        self.decide();
        self.publish();
        self.check();
    }
}
