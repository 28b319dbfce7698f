//! The records that the members of a share group have received, and the rules that these deliveries must obey.
//!
//! A member cannot see when the leader locks a record, and when the lock ends. So a record counts as held only while that is certain: since
//! the answer arrived, and until the earliest moment at which the leader could have released it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use reactor::Instant;
use reactor::sim::seeds::Violation;
use types::ErrorCode;

use crate::invariants::{ACCEPTED, DELIVERED, ONE_HOLDER, SHARE_START};
use crate::shares::{DELIVERIES_MAX, LOCK};

/// A record that a member received.
#[derive(Clone, Debug)]
pub struct Delivery {
    pub partition: i32,
    pub offset: i64,
    pub count: i16,
    pub member: usize,
    pub session: SessionId,
    /// The leader's epoch, if it was the same before and after the fetch.
    pub epoch: Option<i32>,
    pub asked: Instant,
    pub received: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Accept,
    Release,
    Reject,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveryId(usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionId(usize);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcknowledgementId(usize);

/// A member's decisions about records of one partition. The leader takes all of them or none.
#[derive(Debug)]
struct Acknowledgement {
    deliveries: Vec<DeliveryId>,
    sent: Instant,
    answered: Option<(Instant, ErrorCode)>,
}

#[derive(Default)]
struct Events {
    deliveries: Vec<Delivery>,
    acknowledgements: Vec<Acknowledgement>,
    /// Each delivery is acknowledged once at most.
    decisions: BTreeMap<usize, (Decision, AcknowledgementId)>,
    /// When the last answered request of each session was sent: until then, the session was alive.
    sessions: Vec<Instant>,
    /// When a leader was last asked for its epoch, by partition and epoch.
    epochs: BTreeMap<(i32, i32), Instant>,
    /// Start offset of the group on each partition.
    starts: BTreeMap<i32, i64>,
    is_settling: bool,
}

/// Shared by the members.
#[derive(Clone, Default)]
pub struct History(Rc<RefCell<Events>>);

impl History {
    pub fn open_session(&self, now: Instant) -> SessionId {
        let sessions = &mut self.0.borrow_mut().sessions;
        sessions.push(now);
        SessionId(sessions.len() - 1)
    }

    /// The session has answered a request.
    pub fn answered(&self, session: SessionId, sent: Instant) {
        self.0.borrow_mut().sessions[session.0] = sent;
    }

    /// The partition's leader was in this epoch after `sent`.
    pub fn confirmed(&self, partition: i32, epoch: i32, sent: Instant) {
        let epochs = &mut self.0.borrow_mut().epochs;
        let last = epochs.entry((partition, epoch)).or_insert(sent);
        *last = sent.max(*last);
    }

    pub fn delivered(&self, delivery: Delivery) -> DeliveryId {
        let deliveries = &mut self.0.borrow_mut().deliveries;
        deliveries.push(delivery);
        DeliveryId(deliveries.len() - 1)
    }

    pub fn sent(&self, sent: Instant, decided: &[(DeliveryId, Decision)]) -> AcknowledgementId {
        let mut events = self.0.borrow_mut();
        let id = AcknowledgementId(events.acknowledgements.len());
        events.acknowledgements.push(Acknowledgement {
            deliveries: decided.iter().map(|(delivery, _)| *delivery).collect(),
            sent,
            answered: None,
        });
        let decisions = decided
            .iter()
            .map(|(delivery, decision)| (delivery.0, (*decision, id)));
        events.decisions.extend(decisions);
        id
    }

    pub fn acknowledged(&self, id: AcknowledgementId, at: Instant, code: ErrorCode) {
        self.0.borrow_mut().acknowledgements[id.0].answered = Some((at, code));
    }

    /// The group's start offset, from a request that was sent after the answer to the last one.
    pub fn started(&self, partition: i32, start: i64) -> Result<(), Violation> {
        let last = self.0.borrow_mut().starts.insert(partition, start);
        match last.filter(|last| start < *last) {
            None => Ok(()),
            Some(last) => Err(Violation {
                invariant: SHARE_START,
                text: format!("partition {partition}: {last}, then {start}"),
            }),
        }
    }

    /// From now on, members accept all records at once.
    pub fn settle(&self) {
        self.0.borrow_mut().is_settling = true;
    }

    pub fn is_settling(&self) -> bool {
        self.0.borrow().is_settling
    }

    /// Whether the group has passed these offsets.
    pub fn is_done(&self, ends: &[i64]) -> bool {
        let starts = &self.0.borrow().starts;
        let mut ends = (0..).zip(ends);
        ends.all(|(partition, end)| starts.get(&partition).is_some_and(|start| start >= end))
    }

    pub fn progress(&self) -> String {
        format!("{:?}", self.0.borrow().starts)
    }

    /// Checks everything that has happened. `ends` are the ends of the partitions.
    pub fn judge(&self, ends: &[i64]) -> Result<(), Violation> {
        let events = self.0.borrow();
        let mut by_record: BTreeMap<(i32, i64), Vec<DeliveryId>> = BTreeMap::new();
        for (id, delivery) in events.deliveries.iter().enumerate() {
            let of_record = by_record
                .entry((delivery.partition, delivery.offset))
                .or_default();
            of_record.push(DeliveryId(id));
        }
        for deliveries in by_record.values() {
            for one in deliveries {
                for other in deliveries.iter().filter(|other| *other != one) {
                    events.check_pair(*one, *other)?;
                }
            }
        }
        for acknowledgement in &events.acknowledgements {
            events.check_refusal(acknowledgement)?;
        }
        for (partition, end) in (0..).zip(ends) {
            for offset in 0..*end {
                let deliveries = by_record.get(&(partition, offset)).map_or(&[][..], Vec::as_slice);
                if !deliveries.iter().any(|delivery| events.is_last(*delivery)) {
                    return Err(Violation {
                        invariant: DELIVERED,
                        text: format!(
                            "partition {partition}, offset {offset}: the group has passed it after {}",
                            events.describe(deliveries)
                        ),
                    });
                }
            }
        }
        Ok(())
    }
}

impl Events {
    fn acknowledgement(&self, delivery: DeliveryId) -> Option<(Decision, &Acknowledgement)> {
        let (decision, id) = self.decisions.get(&delivery.0)?;
        Some((*decision, &self.acknowledgements[id.0]))
    }

    /// Until when the leader surely keeps the record for the member, if that does not acknowledge it.
    fn locked_until(&self, delivery: DeliveryId) -> Option<Instant> {
        let delivery = &self.deliveries[delivery.0];
        let epoch = (delivery.partition, delivery.epoch?);
        let same_leader = *self.epochs.get(&epoch)?;
        let alive = self.sessions[delivery.session.0];
        Some((delivery.asked + LOCK).min(same_leader).min(alive))
    }

    fn held_until(&self, delivery: DeliveryId) -> Option<Instant> {
        let locked = self.locked_until(delivery)?;
        let acknowledged = self.acknowledgement(delivery);
        Some(acknowledged.map_or(locked, |(_, acknowledged)| acknowledged.sent.min(locked)))
    }

    /// Compares two deliveries of a record, in both orders.
    fn check_pair(&self, one: DeliveryId, other: DeliveryId) -> Result<(), Violation> {
        let violation = |invariant, what: &str| {
            let text = format!("{what}: {}", self.describe(&[one, other]));
            Err(Violation { invariant, text })
        };
        let (first, second) = (&self.deliveries[one.0], &self.deliveries[other.0]);
        let taken = match self.acknowledgement(one) {
            Some((
                decision,
                Acknowledgement {
                    sent,
                    answered: Some((at, ErrorCode::None)),
                    ..
                },
            )) => Some((decision, *sent, *at)),
            _ => None,
        };
        if let Some((Decision::Accept, _, at)) = taken
            && second.asked >= at
        {
            return violation(ACCEPTED, "accepted, then delivered again");
        }
        let Some(until) = self.held_until(other).filter(|_| first.epoch == second.epoch) else {
            return Ok(());
        };
        if let Some(until_too) = self.held_until(one)
            && first.received.max(second.received) < until.min(until_too)
        {
            return violation(ONE_HOLDER, "two members hold a record");
        }
        if let Some((_, sent, at)) = taken
            && sent > second.received
            && at < until
        {
            return violation(
                ONE_HOLDER,
                "an acknowledgement counts while another member holds the record",
            );
        }
        Ok(())
    }

    /// A member may acknowledge what it holds.
    fn check_refusal(&self, acknowledgement: &Acknowledgement) -> Result<(), Violation> {
        let Some((at, code @ (ErrorCode::InvalidRecordState | ErrorCode::InvalidRequest))) =
            acknowledgement.answered
        else {
            return Ok(());
        };
        let deliveries = &acknowledgement.deliveries;
        let is_held = |delivery: &DeliveryId| self.locked_until(*delivery).is_some_and(|until| at < until);
        if deliveries.iter().all(is_held) {
            return Err(Violation {
                invariant: ONE_HOLDER,
                text: format!(
                    "{code} for a member that holds the records: {}",
                    self.describe(deliveries)
                ),
            });
        }
        Ok(())
    }

    /// Whether the group may never deliver the record again.
    fn is_last(&self, id: DeliveryId) -> bool {
        let is_decided = self
            .acknowledgement(id)
            .is_some_and(|(decision, acknowledgement)| {
                let code = acknowledgement.answered.map(|(_, code)| code);
                let may_count = matches!(
                    code,
                    None | Some(ErrorCode::None | ErrorCode::CoordinatorNotAvailable)
                );
                decision != Decision::Release && may_count
            });
        // Some of its deliveries may have been lost on their way.
        is_decided || self.deliveries[id.0].count >= DELIVERIES_MAX / 2
    }

    fn describe(&self, deliveries: &[DeliveryId]) -> String {
        let each = deliveries.iter().map(|id| {
            let acknowledged = self
                .acknowledgement(*id)
                .map(|(decision, acknowledged)| (decision, acknowledged.sent, acknowledged.answered));
            let delivery = &self.deliveries[id.0];
            format!(
                "member {}: {delivery:?}, acknowledged {acknowledged:?}",
                delivery.member
            )
        });
        each.collect::<Vec<_>>().join("; ")
    }
}
