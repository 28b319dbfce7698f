//! A share group's member at one broker: fetches records and acknowledges them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::share_fetch_response::PartitionData;
use kafka_protocol::messages::{ListOffsetsRequest as ListOffsets, TopicName};
use kafka_protocol::protocol::StrBytes;
use net::client::Client;
use net::messages::{
    ForgottenShareTopic, ListOffsetsRequest, ShareAcknowledgeRequest, ShareAcknowledgementBatch,
    ShareFetchRequest, ShareTopic, ShareTopicPartition,
};
use reactor::Instant;
use types::ErrorCode;

use crate::access::{Access, TOPIC, pause};
use crate::share_history::{AcknowledgementId, Decision, Delivery, DeliveryId, History, SessionId};
use crate::share_member::{self, Assignment};
use crate::shares::{GROUP, LOCK};

const LATEST: i64 = -1;
/// Closes a session.
const LAST_EPOCH: i32 = -1;

pub struct ShareSession {
    member: usize,
    broker: usize,
    access: Rc<Access>,
    history: History,
    assignment: Rc<RefCell<Assignment>>,
    open: Option<Open>,
}

/// The session state that the member and the broker share until the connection is lost.
struct Open {
    id: SessionId,
    client: Rc<Client>,
    next_epoch: i32,
    /// The fetched partitions. The leader has confirmed the epoch, unless it is `None`.
    partitions: BTreeMap<i32, Option<i32>>,
    /// For the next request.
    decided: Vec<Decided>,
    /// Records to accept when it is too late.
    late: Vec<(Instant, Decided)>,
}

#[derive(Clone, Copy)]
struct Decided {
    partition: i32,
    offset: i64,
    delivery: DeliveryId,
    decision: Decision,
}

/// The session or its connection is lost.
struct Lost;

type Sent = BTreeMap<i32, AcknowledgementId>;

impl ShareSession {
    pub fn new(
        (member, broker): (usize, usize),
        access: Rc<Access>,
        history: History,
        assignment: Rc<RefCell<Assignment>>,
    ) -> ShareSession {
        ShareSession {
            member,
            broker,
            access,
            history,
            assignment,
            open: None,
        }
    }

    pub async fn run(mut self) {
        loop {
            let Some(mut open) = self.open.take() else {
                self.open().await;
                continue;
            };
            match self.work(&mut open).await {
                Ok(true) => self.open = Some(open),
                Ok(false) => {}
                Err(Lost) => {
                    self.assignment.borrow_mut().doubt_leaders();
                    self.access.forget(self.broker);
                    pause().await;
                }
            }
        }
    }

    async fn open(&mut self) {
        if self.assignment.borrow().at(self.broker).is_empty() {
            pause().await;
        } else if let Ok(client) = self.access.client(self.broker).await {
            self.open = Some(Open {
                id: self.history.open_session(reactor::now()),
                client,
                next_epoch: 0,
                partitions: BTreeMap::new(),
                decided: Vec::new(),
                late: Vec::new(),
            });
        } else {
            self.assignment.borrow_mut().doubt_leaders();
            pause().await;
        }
    }

    /// Fetches records, and acknowledges them or earlier ones. Returns whether the session goes on.
    async fn work(&self, open: &mut Open) -> Result<bool, Lost> {
        let assigned = self.assignment.borrow().at(self.broker);
        let is_settling = self.history.is_settling();
        let is_last = open.next_epoch > 0
            && (assigned.is_empty() || (!is_settling && reactor::random_u64().is_multiple_of(40)));
        self.fetch(open, assigned, is_last).await?;
        if is_last {
            return Ok(false);
        }
        if !is_settling {
            reactor::sleep(Duration::from_millis(reactor::random_u64() % 200)).await;
        }
        if is_settling || reactor::random_u64().is_multiple_of(2) {
            let decided = std::mem::take(&mut open.decided);
            self.acknowledge(open, decided).await?;
        }
        let now = reactor::now();
        let (due, late): (Vec<_>, Vec<_>) = open.late.drain(..).partition(|(at, _)| *at <= now);
        open.late = late;
        // alone: the leader must refuse them, and with them all others
        self.acknowledge(open, due.into_iter().map(|(_, decided)| decided).collect())
            .await?;
        Ok(true)
    }

    async fn fetch(&self, open: &mut Open, assigned: BTreeMap<i32, i32>, is_last: bool) -> Result<(), Lost> {
        let topic_id = self.assignment.borrow().leaders.topic_id;
        let forgotten: Vec<i32> = open
            .partitions
            .keys()
            .copied()
            .filter(|of| !assigned.contains_key(of))
            .collect();
        open.partitions
            .retain(|partition, _| assigned.contains_key(partition));
        let decided = std::mem::take(&mut open.decided);
        let mut topic = topic(topic_id, &decided);
        for (partition, epoch) in assigned {
            let is_new = !open.partitions.contains_key(&partition);
            if is_new
                && topic
                    .partitions
                    .iter()
                    .all(|named| named.partition_index != partition)
            {
                topic.partitions.push(ShareTopicPartition {
                    partition_index: partition,
                    acknowledgement_batches: Vec::new(),
                });
            }
            if open.partitions.get(&partition) != Some(&Some(epoch)) {
                let confirmed = self.confirm(&open.client, partition, epoch).await?;
                open.partitions.insert(partition, confirmed);
            }
        }
        let request = ShareFetchRequest {
            group_id: Some(StrBytes::from_static_str(GROUP)),
            member_id: Some(share_member::id(self.member)),
            share_session_epoch: if is_last { LAST_EPOCH } else { open.next_epoch },
            max_wait_ms: 100,
            min_bytes: 1,
            max_bytes: 1 << 20,
            max_records: 1 + (reactor::random_u64() % 10) as i32,
            batch_size: 10,
            share_acquire_mode: (reactor::random_u64() % 2) as i8,
            is_renew_ack: false,
            topics: vec![topic],
            forgotten_topics_data: vec![ForgottenShareTopic {
                topic_id,
                partitions: forgotten,
            }],
        };
        let asked = reactor::now();
        let sent = self.sent(asked, &decided);
        let answer = open.client.call(&request).await.map_err(|_| Lost)?.0;
        if answer.error_code != 0 {
            return Err(Lost);
        }
        let received = reactor::now();
        if !is_last {
            open.next_epoch += 1;
            self.history.answered(open.id, asked);
        }
        for partition in answer.responses.iter().flat_map(|topic| &topic.partitions) {
            if let Some(id) = sent.get(&partition.partition_index) {
                let code = ErrorCode::from_code(partition.acknowledge_error_code);
                self.history.acknowledged(*id, received, code);
            }
            if partition.error_code != 0 {
                self.assignment.borrow_mut().doubt_leaders();
            }
            if !partition.acquired_records.is_empty() {
                self.take(open, partition, (asked, received)).await?;
            }
        }
        Ok(())
    }

    /// Decides about each record that the member has got.
    async fn take(
        &self,
        open: &mut Open,
        fetched: &PartitionData,
        (asked, received): (Instant, Instant),
    ) -> Result<(), Lost> {
        let partition = fetched.partition_index;
        let mut epoch = open.partitions.get(&partition).copied().flatten();
        if let Some(before) = epoch {
            epoch = self.confirm(&open.client, partition, before).await?;
            open.partitions.insert(partition, epoch);
        }
        for acquired in &fetched.acquired_records {
            for offset in acquired.first_offset..=acquired.last_offset {
                let delivery = self.history.delivered(Delivery {
                    partition,
                    offset,
                    count: acquired.delivery_count,
                    member: self.member,
                    session: open.id,
                    epoch,
                    asked,
                    received,
                });
                // The member cannot acknowledge its former delivery any more.
                open.late
                    .retain(|(_, late)| (late.partition, late.offset) != (partition, offset));
                let decided = |decision| Decided {
                    partition,
                    offset,
                    delivery,
                    decision,
                };
                let chance = if self.history.is_settling() {
                    0
                } else {
                    reactor::random_u64() % 100
                };
                match chance {
                    0..65 => open.decided.push(decided(Decision::Accept)),
                    65..80 => open.decided.push(decided(Decision::Release)),
                    80..85 => open.decided.push(decided(Decision::Reject)),
                    85..92 => open
                        .late
                        .push((received + LOCK + LOCK / 4, decided(Decision::Accept))),
                    _ => {} // its lock ends
                }
            }
        }
        Ok(())
    }

    async fn acknowledge(&self, open: &mut Open, decided: Vec<Decided>) -> Result<(), Lost> {
        if decided.is_empty() {
            return Ok(());
        }
        let request = ShareAcknowledgeRequest {
            group_id: Some(StrBytes::from_static_str(GROUP)),
            member_id: Some(share_member::id(self.member)),
            share_session_epoch: open.next_epoch,
            is_renew_ack: false,
            topics: vec![topic(self.assignment.borrow().leaders.topic_id, &decided)],
        };
        let asked = reactor::now();
        let sent = self.sent(asked, &decided);
        let answer = open.client.call(&request).await.map_err(|_| Lost)?;
        if answer.error_code != 0 {
            return Err(Lost);
        }
        open.next_epoch += 1;
        self.history.answered(open.id, asked);
        for partition in answer.responses.iter().flat_map(|topic| &topic.partitions) {
            if let Some(id) = sent.get(&partition.partition_index) {
                let code = ErrorCode::from_code(partition.error_code);
                self.history.acknowledged(*id, reactor::now(), code);
            }
        }
        Ok(())
    }

    fn sent(&self, at: Instant, decided: &[Decided]) -> Sent {
        let mut by_partition: BTreeMap<i32, Vec<(DeliveryId, Decision)>> = BTreeMap::new();
        for decided in decided {
            let of_partition = by_partition.entry(decided.partition).or_default();
            of_partition.push((decided.delivery, decided.decision));
        }
        let sent = by_partition.into_iter();
        sent.map(|(partition, decided)| (partition, self.history.sent(at, &decided)))
            .collect()
    }

    /// Asks whether the broker leads the partition in this epoch.
    async fn confirm(&self, client: &Client, partition: i32, epoch: i32) -> Result<Option<i32>, Lost> {
        let asked = ListOffsetsPartition::default()
            .with_partition_index(partition)
            .with_current_leader_epoch(epoch)
            .with_timestamp(LATEST);
        let topic = ListOffsetsTopic::default()
            .with_name(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions(vec![asked]);
        let request = ListOffsets::default()
            .with_replica_id((-1).into())
            .with_topics(vec![topic]);
        let sent = reactor::now();
        let answer = client
            .call(&ListOffsetsRequest(request))
            .await
            .map_err(|_| Lost)?
            .0;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        let is_confirmed = partitions.next().is_some_and(|found| found.error_code == 0);
        if is_confirmed {
            self.history.confirmed(partition, epoch, sent);
        }
        Ok(is_confirmed.then_some(epoch))
    }
}

/// Acknowledgements in the order of their offsets. Those of consecutive records are one batch.
fn topic(topic_id: uuid::Uuid, decided: &[Decided]) -> ShareTopic {
    let mut sorted = decided.to_vec();
    sorted.sort_by_key(|decided| (decided.partition, decided.offset));
    let mut partitions: Vec<ShareTopicPartition> = Vec::new();
    for decided in sorted {
        if partitions.last().map(|last| last.partition_index) != Some(decided.partition) {
            partitions.push(ShareTopicPartition {
                partition_index: decided.partition,
                acknowledgement_batches: Vec::new(),
            });
        }
        let Some(of_partition) = partitions.last_mut() else {
            continue;
        };
        let code = match decided.decision {
            Decision::Accept => 1,
            Decision::Release => 2,
            Decision::Reject => 3,
        };
        match of_partition.acknowledgement_batches.last_mut() {
            Some(batch) if batch.last_offset + 1 == decided.offset => {
                batch.last_offset = decided.offset;
                batch.acknowledge_types.push(code);
            }
            _ => of_partition
                .acknowledgement_batches
                .push(ShareAcknowledgementBatch {
                    first_offset: decided.offset,
                    last_offset: decided.offset,
                    acknowledge_types: vec![code],
                }),
        }
    }
    ShareTopic { topic_id, partitions }
}
