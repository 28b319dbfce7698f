//! A member of a share group. It has a session with each broker that leads one of its partitions.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::{
    DescribeShareGroupOffsetsRequest as DescribeOffsets, GroupId, ShareGroupHeartbeatRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use net::messages::DescribeShareGroupOffsetsRequest;
use types::ErrorCode;

use crate::access::{Access, Coordinated, Leaders, TOPIC, pause};
use crate::share_history::History;
use crate::share_session::ShareSession;
use crate::shares::GROUP;

const HEARTBEAT_EVERY: Duration = Duration::from_millis(300);

/// The state that the sessions of a member share.
#[derive(Default)]
pub struct Assignment {
    pub leaders: Leaders,
    partitions: BTreeSet<i32>,
    /// Clients ask for new leaders after an error, and otherwise seldom. So they stay with a leader that was deposed.
    has_leaders: bool,
}

impl Assignment {
    /// The member's partitions that this broker leads, with their leader epochs.
    pub fn at(&self, broker: usize) -> BTreeMap<i32, i32> {
        let partitions = self.partitions.iter().filter_map(|partition| {
            let (leader, epoch) = self.leaders.of(*partition as usize)?;
            (leader == broker).then_some((*partition, epoch))
        });
        partitions.collect()
    }

    pub fn doubt_leaders(&mut self) {
        self.has_leaders = false;
    }
}

pub struct ShareMember {
    number: usize,
    access: Rc<Access>,
    history: History,
    assignment: Rc<RefCell<Assignment>>,
    epoch: i32,
}

impl ShareMember {
    pub fn new(number: usize, access: Rc<Access>, history: History) -> ShareMember {
        ShareMember {
            number,
            access,
            history,
            assignment: Rc::default(),
            epoch: 0,
        }
    }

    /// Each broker gets a connection of its own, because a fetch blocks the requests behind it.
    pub async fn run(mut self, brokers: Vec<Rc<Access>>) {
        for (broker, access) in brokers.into_iter().enumerate() {
            let (history, assignment) = (self.history.clone(), self.assignment.clone());
            let session = ShareSession::new((self.number, broker), access, history, assignment);
            reactor::spawn(session.run()).detach();
        }
        loop {
            if !self.assignment.borrow().has_leaders || reactor::random_u64().is_multiple_of(10) {
                self.find_leaders().await;
            }
            self.heartbeat().await;
            reactor::sleep(HEARTBEAT_EVERY).await;
            let leaves =
                self.epoch > 0 && reactor::random_u64().is_multiple_of(20) && !self.history.is_settling();
            if leaves {
                self.epoch = -1;
                self.assignment.borrow_mut().partitions.clear();
                self.heartbeat().await;
                self.epoch = 0;
                reactor::sleep(HEARTBEAT_EVERY * (reactor::random_u64() % 4) as u32).await;
            }
        }
    }

    async fn find_leaders(&self) {
        let known = self.assignment.borrow().leaders.clone();
        if let Some(leaders) = self.access.leaders(&known).await {
            let mut assignment = self.assignment.borrow_mut();
            assignment.leaders = leaders;
            assignment.has_leaders = true;
        }
    }

    /// Sends all fields, as clients do after an error. So the answer always has the assignment.
    pub async fn heartbeat(&mut self) {
        let topics = vec![TopicName(StrBytes::from_static_str(TOPIC))];
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(StrBytes::from_static_str(GROUP)))
            .with_member_id(id(self.number))
            .with_member_epoch(self.epoch)
            .with_subscribed_topic_names(Some(topics));
        let Some(answer) = self
            .access
            .ask_coordinator(Coordinated::Group(GROUP), 1, &request)
            .await
        else {
            return;
        };
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None => self.epoch = answer.member_epoch,
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId => self.epoch = 0,
            _ => return pause().await,
        }
        if let Some(assignment) = answer.assignment {
            let partitions = assignment
                .topic_partitions
                .iter()
                .flat_map(|topic| &topic.partitions);
            self.assignment.borrow_mut().partitions = partitions.copied().collect();
        }
    }
}

pub fn id(member: usize) -> StrBytes {
    StrBytes::from_string(format!("member-{member}"))
}

/// Asks for the group's start offsets, one request after the other.
pub async fn watch_progress(access: Rc<Access>, history: History) {
    let group = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(GroupId(StrBytes::from_static_str(GROUP)))
        .with_topics(None);
    let request = DescribeShareGroupOffsetsRequest(DescribeOffsets::default().with_groups(vec![group]));
    loop {
        if let Some(answer) = access
            .ask_coordinator(Coordinated::Group(GROUP), 1, &request)
            .await
        {
            let topics = answer.groups.iter().flat_map(|group| &group.topics);
            let partitions = topics.flat_map(|topic| &topic.partitions);
            for partition in partitions.filter(|partition| partition.error_code == 0) {
                if let Err(violation) = history.started(partition.partition_index, partition.start_offset) {
                    access.model.violate(violation.invariant, violation.text);
                }
            }
        }
        reactor::sleep(Duration::from_millis(100)).await;
    }
}
