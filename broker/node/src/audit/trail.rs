//! Events for the audit topic. They wait here until a task has written them, so that no client waits for the topic.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::time::Duration;

use reactor::sync::Notify;
use serde_json::json;
use types::Timestamp;

/// Memory of a shard for events that are not written yet. A guess: more than ten thousand events, which a broker has
/// only if somebody attacks it, or if the topic has no leader for long.
const WAITING_BYTES_MAX: usize = 4 << 20;
/// Longer texts are shortened. Clients choose many of them.
const TEXT_CHARS_MAX: usize = 1000;

/// The outcome of an audited operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The operation changed the cluster.
    Changed,
    Allowed,
    Denied,
    /// There was no room for this many events.
    Lost,
}

impl Outcome {
    fn name(self) -> &'static str {
        match self {
            Outcome::Changed => "changed",
            Outcome::Allowed => "allowed",
            Outcome::Denied => "denied",
            Outcome::Lost => "lost",
        }
    }
}

/// One audited operation, with its principal and resource.
#[derive(Clone, Copy, Debug)]
pub struct AuditEvent<'a> {
    pub principal: &'a str,
    /// The client's address, without its port.
    pub host: &'a str,
    pub client_id: &'a str,
    /// Kafka's name of the request.
    pub api: &'a str,
    /// An operation of access control entries, or LOGIN.
    pub operation: &'a str,
    pub resource_type: &'a str,
    pub resource: &'a str,
    pub details: &'a str,
    pub outcome: Outcome,
    /// Equal events since the last one that was recorded, with this one.
    pub times: u64,
}

impl AuditEvent<'static> {
    /// Events that were only counted.
    pub(super) fn counted(details: &'static str, outcome: Outcome, times: u64) -> AuditEvent<'static> {
        AuditEvent {
            principal: "",
            host: "",
            client_id: "",
            api: "",
            operation: "",
            resource_type: "",
            resource: "",
            details,
            outcome,
            times,
        }
    }
}

impl AuditEvent<'_> {
    /// The value of the record. All events have the same keys.
    fn to_json(self, broker: i32, time: Timestamp) -> String {
        let text = |text| (!str::is_empty(text)).then(|| limited(text, TEXT_CHARS_MAX));
        let value = json!({
            "time": types::utc::format(time.0),
            "broker": broker,
            "principal": text(self.principal),
            "host": text(self.host),
            "client_id": text(self.client_id),
            "api": text(self.api),
            "operation": text(self.operation),
            "resource_type": text(self.resource_type),
            "resource": text(self.resource),
            "details": text(self.details),
            "outcome": self.outcome.name(),
            "times": self.times,
        });
        value.to_string()
    }
}

/// The first characters of a text.
pub(super) fn limited(text: &str, chars_max: usize) -> &str {
    let end = text.char_indices().nth(chars_max);
    end.map_or(text, |(end, _)| &text[..end])
}

/// The value of a record of the audit topic, and its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRecord {
    pub time: Timestamp,
    pub value: String,
}

/// The events of a shard that are not written yet.
#[derive(Default)]
pub struct AuditTrail {
    broker: i32,
    waiting: RefCell<Waiting>,
    written: Cell<u64>,
    lost: Cell<u64>,
    arrived: Notify,
    /// Set when the broker stops: nobody may wait for more events then.
    is_ending: Cell<bool>,
    ending: Notify,
    emptied: Notify,
}

impl AuditTrail {
    pub fn new(broker: i32) -> AuditTrail {
        AuditTrail {
            broker,
            ..AuditTrail::default()
        }
    }

    /// Never waits. Without room, the event is lost and counted.
    pub fn add(&self, event: AuditEvent<'_>) {
        let time = Timestamp(reactor::wall_ms());
        let value = event.to_json(self.broker, time);
        let mut waiting = self.waiting.borrow_mut();
        if waiting.push(AuditRecord { time, value }) {
            self.arrived.notify_waiters();
        } else {
            self.lost.set(self.lost.get() + 1);
        }
    }

    /// Resolves when an event waits.
    pub async fn arrival(&self) {
        loop {
            let arrived = self.arrived.notified();
            if !self.waiting.borrow().records.is_empty() {
                return;
            }
            arrived.await;
        }
    }

    /// Waits, but not while the broker stops.
    pub async fn pause(&self, time: Duration) {
        let ending = self.ending.notified();
        if !self.is_ending.get() {
            let _either = reactor::timeout(time, ending).await;
        }
    }

    /// Ends all pauses, and resolves when all events are written.
    pub async fn end(&self) {
        self.is_ending.set(true);
        self.ending.notify_waiters();
        loop {
            let emptied = self.emptied.notified();
            if self.waiting.borrow().records.is_empty() {
                return;
            }
            emptied.await;
        }
    }

    /// Calls `read` with the events that wait, the oldest first.
    pub fn peek<T>(&self, read: impl FnOnce(&mut dyn Iterator<Item = &AuditRecord>) -> T) -> T {
        read(&mut self.waiting.borrow().records.iter())
    }

    /// The topic has the oldest `count` events.
    pub fn written(&self, count: usize) {
        self.written.set(self.written.get() + count as u64);
        let mut waiting = self.waiting.borrow_mut();
        waiting.remove(count);
        // Since the first loss there was no room, so the losses are younger than all that wait.
        let times = std::mem::take(&mut waiting.lost);
        if times > 0 {
            let time = Timestamp(reactor::wall_ms());
            let lost = AuditEvent::counted("the topic did not take events in time", Outcome::Lost, times);
            let value = lost.to_json(self.broker, time);
            waiting.push(AuditRecord { time, value });
        }
        if waiting.records.is_empty() {
            self.emptied.notify_waiters();
        }
    }

    pub fn waiting_count(&self) -> usize {
        self.waiting.borrow().records.len()
    }

    /// The events that the topic has, and those without room.
    pub fn counts(&self) -> (u64, u64) {
        (self.written.get(), self.lost.get())
    }
}

/// A queue with limited memory.
#[derive(Debug, Default)]
struct Waiting {
    records: VecDeque<AuditRecord>,
    bytes: usize,
    /// Events without room since the last record about lost ones.
    lost: u64,
}

impl Waiting {
    /// Returns false if there is no room. Then there is none for later events either, until some are written: the record
    /// about lost events has its place between those before and after them.
    fn push(&mut self, record: AuditRecord) -> bool {
        let bytes = record.value.len() + size_of::<AuditRecord>();
        if self.lost > 0 || self.bytes + bytes > WAITING_BYTES_MAX {
            self.lost += 1;
            return false;
        }
        self.bytes += bytes;
        self.records.push_back(record);
        true
    }

    fn remove(&mut self, count: usize) {
        for record in self.records.drain(..count.min(self.records.len())) {
            self.bytes -= record.value.len() + size_of::<AuditRecord>();
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn event(resource: &str) -> AuditEvent<'_> {
        AuditEvent {
            principal: "User:alice",
            host: "10.0.0.7",
            client_id: "app\"\n",
            api: "Fetch",
            operation: "READ",
            resource_type: "TOPIC",
            resource,
            details: "",
            outcome: Outcome::Denied,
            times: 3,
        }
    }

    fn values(trail: &AuditTrail) -> Vec<Value> {
        trail.peek(|records| {
            let values = records.map(|record| serde_json::from_str(&record.value));
            values.collect::<Result<_, _>>().expect("JSON")
        })
    }

    /// Breaks in production: programs that watch the topic do not find who was denied.
    #[test]
    fn a_record_tells_who_did_what() {
        let trail = AuditTrail::new(7);
        trail.add(event("salaries"));
        let records = values(&trail);
        let time = records[0]["time"].as_str().expect("a time");
        assert!(time.starts_with("20") && time.ends_with('Z'), "{time}");
        let expected = json!({
            "time": time, "broker": 7, "principal": "User:alice", "host": "10.0.0.7", "client_id": "app\"\n",
            "api": "Fetch", "operation": "READ", "resource_type": "TOPIC", "resource": "salaries", "details": null,
            "outcome": "denied", "times": 3,
        });
        assert_eq!(records, [expected]);
    }

    /// Breaks in production: while the topic has no leader, denied clients take the broker's memory, or nobody learns that
    /// events are missing.
    #[test]
    fn events_without_room_are_counted_in_their_place() {
        let trail = AuditTrail::new(1);
        let long = "x".repeat(5000);
        while trail.counts().1 < 3 {
            trail.add(event(&long));
        }
        assert!(trail.waiting.borrow().bytes <= WAITING_BYTES_MAX);
        let before = trail.waiting_count();
        trail.written(2);
        trail.add(event("after"));
        let records = values(&trail);
        assert_eq!(records.len(), before);
        let last = |back: usize| &records[records.len() - back];
        assert_eq!(
            (&last(2)["outcome"], &last(2)["times"]),
            (&json!("lost"), &json!(3))
        );
        assert_eq!(last(1)["resource"], "after");
        trail.written(before);
        assert_eq!((trail.waiting.borrow().bytes, trail.waiting_count()), (0, 0));
    }
}
