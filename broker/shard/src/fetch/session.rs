//! Incremental fetch sessions (KIP-227): the broker remembers a consumer's partitions between fetches.
//!
//! A session belongs to the shard of its connection. A client that reconnects to another shard gets
//! FETCH_SESSION_ID_NOT_FOUND and starts with a full fetch, as after an eviction.
//!
//! Two bounds:
//! - `max.incremental.fetch.session.cache.slots`, in equal shares for the shards. A new session evicts the
//!   one unused for longest, but only after `MIN_EVICTION_IDLE`. Otherwise many new sessions would keep
//!   evicting each other.
//! - A limit of memory for all sessions of a shard, because a session may have any number of
//!   partitions. A fetch that would exceed it gets a full response without a session.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use reactor::Instant;
use uuid::Uuid;

/// Kafka's `min.incremental.fetch.session.eviction.ms`.
const MIN_EVICTION_IDLE: Duration = Duration::from_millis(120_000);

/// Memory for a partition in a session, without its topic name, which counts twice. Measured: 60 sessions
/// of 100,000 partitions take 1.3 GB.
const REMEMBERED_PARTITION_BYTES: usize = 220;

fn remembered_bytes(key: &FetchKey) -> usize {
    let name_bytes = match &key.topic {
        TopicRef::Name(name) => name.len(),
        TopicRef::Id(_) => 0,
    };
    REMEMBERED_PARTITION_BYTES + 2 * name_bytes
}

/// A partition in a fetch: by topic id from version 13 on, by name before.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct FetchKey {
    pub topic: TopicRef,
    pub partition: i32,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum TopicRef {
    /// Shared, because a request may have a million partitions of a name of 32 KiB.
    Name(Arc<str>),
    Id(Uuid),
}

/// The consumer's parameters for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchSpec {
    pub fetch_offset: i64,
    pub max_bytes: i32,
    pub current_leader_epoch: i32,
    pub last_fetched_epoch: i32,
    pub log_start_offset: i64,
}

/// The values in the consumer's last response. Incremental responses omit partitions that have not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct LastSent {
    pub high_watermark: i64,
    pub log_start_offset: i64,
    pub was_sent: bool,
}

#[derive(Debug)]
struct Session {
    epoch: i32,
    /// The order of reading. Partitions that had data move to the end, so that none starves under
    /// `max_bytes`.
    order: Vec<FetchKey>,
    partitions: HashMap<FetchKey, (FetchSpec, LastSent)>,
    used: Instant,
    /// Sum of [`remembered_bytes`] of all partitions.
    bytes: usize,
}

/// The session part of a fetch request.
#[derive(Debug)]
pub struct SessionRequest {
    pub session_id: i32,
    pub epoch: i32,
    pub partitions: Vec<(FetchKey, FetchSpec)>,
    pub forgotten: Vec<FetchKey>,
}

/// The partitions to read for a fetch, and the kind of its response.
#[derive(Debug, PartialEq, Eq)]
pub struct Plan {
    pub session_id: i32,
    pub kind: PlanKind,
    pub partitions: Vec<(FetchKey, FetchSpec)>,
}

#[derive(Debug, PartialEq, Eq, Clone, Copy)]
pub enum PlanKind {
    /// The response has every partition.
    Full,
    /// The response has only partitions with data, an error, or new offsets.
    Incremental,
}

#[derive(Debug, PartialEq, Eq, Clone, Copy)]
pub enum SessionError {
    NotFound,
    InvalidEpoch,
    TopicIdMix,
}

/// Epoch of a fetch without a session.
const FINAL_EPOCH: i32 = -1;
const INITIAL_EPOCH: i32 = 0;

/// The sessions of one shard.
#[derive(Debug)]
pub struct FetchSessions {
    slots: usize,
    sessions: HashMap<i32, Session>,
    /// Sum of all sessions; at most `bytes_max`.
    bytes: usize,
    bytes_max: usize,
}

impl FetchSessions {
    pub fn new(slots: usize, bytes_max: usize) -> FetchSessions {
        FetchSessions {
            slots,
            sessions: HashMap::new(),
            bytes: 0,
            bytes_max,
        }
    }

    pub fn count(&self) -> usize {
        self.sessions.len()
    }

    /// Resolves a request to the partitions to read. A new session takes its id from `random`.
    pub fn plan(&mut self, now: Instant, request: SessionRequest, random: u64) -> Result<Plan, SessionError> {
        match request.epoch {
            FINAL_EPOCH | INITIAL_EPOCH => {
                self.close(request.session_id);
                let session_id = if request.epoch == FINAL_EPOCH || request.partitions.is_empty() {
                    0
                } else {
                    self.open(now, &request.partitions, random)
                };
                Ok(Plan {
                    session_id,
                    kind: PlanKind::Full,
                    partitions: request.partitions,
                })
            }
            _ => self.resume(now, request),
        }
    }

    fn open(&mut self, now: Instant, partitions: &[(FetchKey, FetchSpec)], random: u64) -> i32 {
        let bytes: usize = partitions.iter().map(|(key, _)| remembered_bytes(key)).sum();
        if !self.make_room(now) || self.bytes.saturating_add(bytes) > self.bytes_max {
            return 0;
        }
        let mut id = ((random as u32) & 0x7fff_ffff) as i32;
        while id == 0 || self.sessions.contains_key(&id) {
            id = id.wrapping_add(1) & 0x7fff_ffff;
        }
        let order = partitions.iter().map(|(key, _)| key.clone()).collect();
        let partitions = partitions
            .iter()
            .map(|(key, spec)| (key.clone(), (*spec, LastSent::default())))
            .collect();
        self.sessions.insert(
            id,
            Session {
                epoch: 1,
                order,
                partitions,
                used: now,
                bytes,
            },
        );
        self.bytes += bytes;
        id
    }

    fn make_room(&mut self, now: Instant) -> bool {
        if self.sessions.len() < self.slots {
            return true;
        }
        let oldest = self
            .sessions
            .iter()
            .min_by_key(|(_, session)| session.used)
            .map(|(id, session)| (*id, session.used));
        match oldest {
            Some((id, used)) if now.saturating_since(used) >= MIN_EVICTION_IDLE => self.close(id),
            _ => false,
        }
    }

    /// Returns whether the session existed.
    fn close(&mut self, id: i32) -> bool {
        let closed = self.sessions.remove(&id);
        self.bytes -= closed.as_ref().map_or(0, |session| session.bytes);
        closed.is_some()
    }

    fn resume(&mut self, now: Instant, request: SessionRequest) -> Result<Plan, SessionError> {
        let session = self
            .sessions
            .get_mut(&request.session_id)
            .ok_or(SessionError::NotFound)?;
        if request.epoch != session.epoch {
            return Err(SessionError::InvalidEpoch);
        }
        let by_id = |key: &FetchKey| matches!(key.topic, TopicRef::Id(_));
        if let (Some(held), Some((asked, _))) = (session.order.first(), request.partitions.first())
            && by_id(held) != by_id(asked)
        {
            return Err(SessionError::TopicIdMix);
        }
        let new = request
            .partitions
            .iter()
            .filter(|(key, _)| !session.partitions.contains_key(key));
        let new_bytes: usize = new.map(|(key, _)| remembered_bytes(key)).sum();
        if self.bytes.saturating_add(new_bytes) > self.bytes_max {
            // The client repeats the fetch without the session id, and gets a full response without a
            // session.
            self.close(request.session_id);
            return Err(SessionError::NotFound);
        }
        for (key, spec) in request.partitions {
            match session.partitions.get_mut(&key) {
                Some((held, _)) => *held = spec,
                None => {
                    session.order.push(key.clone());
                    session.partitions.insert(key, (spec, LastSent::default()));
                }
            }
        }
        if !request.forgotten.is_empty() {
            for key in &request.forgotten {
                session.partitions.remove(key);
            }
            session.order.retain(|key| session.partitions.contains_key(key));
        }
        let bytes: usize = session.order.iter().map(remembered_bytes).sum();
        self.bytes = self.bytes + bytes - std::mem::replace(&mut session.bytes, bytes);
        session.epoch = if session.epoch == i32::MAX {
            1
        } else {
            session.epoch + 1
        };
        session.used = now;
        if session.partitions.is_empty() {
            self.close(request.session_id);
            return Ok(Plan {
                session_id: 0,
                kind: PlanKind::Full,
                partitions: Vec::new(),
            });
        }
        let partitions = session
            .order
            .iter()
            .filter_map(|key| session.partitions.get(key).map(|(spec, _)| (key.clone(), *spec)))
            .collect();
        Ok(Plan {
            session_id: request.session_id,
            kind: PlanKind::Incremental,
            partitions,
        })
    }

    /// Stores the values of a partition's response. Returns whether an incremental response must include the
    /// partition. `news`: there are records or an error.
    pub fn record_sent(&mut self, session_id: i32, key: &FetchKey, now_sent: LastSent, news: bool) -> bool {
        let Some((_, last)) = self
            .sessions
            .get_mut(&session_id)
            .and_then(|session| session.partitions.get_mut(key))
        else {
            return true;
        };
        let changed = *last != now_sent;
        *last = now_sent;
        news || changed
    }

    /// Moves partitions that had data to the end of the order.
    pub fn rotate(&mut self, session_id: i32, had_data: &[FetchKey]) {
        if had_data.is_empty() {
            return;
        }
        if let Some(session) = self.sessions.get_mut(&session_id)
            && had_data.len() < session.order.len()
        {
            let moved: std::collections::HashSet<&FetchKey> = had_data.iter().collect();
            session.order.retain(|key| !moved.contains(key));
            session.order.extend(had_data.iter().cloned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(partition: i32) -> FetchKey {
        FetchKey {
            topic: TopicRef::Name("t".into()),
            partition,
        }
    }

    fn spec(fetch_offset: i64) -> FetchSpec {
        FetchSpec {
            fetch_offset,
            max_bytes: 1,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
        }
    }

    fn request(session_id: i32, epoch: i32, partitions: &[(i32, i64)], forgotten: &[i32]) -> SessionRequest {
        SessionRequest {
            session_id,
            epoch,
            partitions: partitions
                .iter()
                .map(|(index, offset)| (key(*index), spec(*offset)))
                .collect(),
            forgotten: forgotten.iter().map(|index| key(*index)).collect(),
        }
    }

    /// Breaks in production: consumers with many partitions read from wrong offsets, or lose partitions
    /// between fetches.
    #[test]
    fn a_session_remembers_updates_and_forgets_partitions() {
        let now = reactor::Instant::default();
        let mut sessions = FetchSessions::new(10, 1 << 20);
        let full = sessions
            .plan(now, request(0, 0, &[(0, 5), (1, 7)], &[]), 42)
            .unwrap();
        assert_eq!((full.session_id, full.kind), (42, PlanKind::Full));
        let next = sessions
            .plan(now, request(42, 1, &[(1, 8), (2, 0)], &[0]), 0)
            .unwrap();
        assert_eq!(next.kind, PlanKind::Incremental);
        assert_eq!(next.partitions, vec![(key(1), spec(8)), (key(2), spec(0))]);
        assert_eq!(
            sessions.plan(now, request(42, 1, &[], &[]), 0),
            Err(SessionError::InvalidEpoch)
        );
        assert_eq!(
            sessions.plan(now, request(7, 1, &[], &[]), 0),
            Err(SessionError::NotFound)
        );
        sessions.plan(now, request(42, -1, &[], &[]), 0).unwrap();
        assert_eq!(sessions.count(), 0);
    }

    /// Breaks in production: a client that opens sessions in a loop exhausts the broker's memory, or evicts
    /// live sessions.
    #[test]
    fn slots_are_a_bound_and_only_idle_sessions_are_evicted() {
        let now = reactor::Instant::default();
        let mut sessions = FetchSessions::new(1, 1 << 20);
        assert_eq!(
            sessions
                .plan(now, request(0, 0, &[(0, 0)], &[]), 1)
                .unwrap()
                .session_id,
            1
        );
        assert_eq!(
            sessions
                .plan(now, request(0, 0, &[(0, 0)], &[]), 2)
                .unwrap()
                .session_id,
            0
        );
        let later = now + MIN_EVICTION_IDLE;
        assert_eq!(
            sessions
                .plan(later, request(0, 0, &[(0, 0)], &[]), 3)
                .unwrap()
                .session_id,
            3
        );
        assert_eq!(sessions.count(), 1);
    }

    /// Breaks in production: a client that opens sessions of 100,000 partitions takes gigabytes of memory.
    #[test]
    fn the_memory_of_sessions_is_bounded() {
        let now = reactor::Instant::default();
        let mut sessions = FetchSessions::new(10, 1 << 20);
        sessions.bytes_max = 3 * remembered_bytes(&key(0));
        assert_eq!(
            sessions
                .plan(now, request(0, 0, &[(0, 0), (1, 0)], &[]), 1)
                .unwrap()
                .session_id,
            1
        );
        assert_eq!(
            sessions
                .plan(now, request(0, 0, &[(0, 0), (1, 0)], &[]), 2)
                .unwrap()
                .session_id,
            0,
            "no room for two more"
        );
        assert_eq!(
            sessions
                .plan(now, request(1, 1, &[(2, 0)], &[0]), 0)
                .unwrap()
                .session_id,
            1
        );
        assert_eq!(
            sessions
                .plan(now, request(1, 2, &[(3, 0)], &[]), 0)
                .unwrap()
                .session_id,
            1,
            "what is forgotten makes room"
        );
        assert_eq!(
            sessions.plan(now, request(1, 3, &[(4, 0)], &[]), 0),
            Err(SessionError::NotFound)
        );
        assert_eq!((sessions.count(), sessions.bytes), (0, 0));
    }

    /// Breaks in production: with a small fetch.max.bytes, the first partitions starve the others.
    #[test]
    fn partitions_with_data_move_to_the_end() {
        let now = reactor::Instant::default();
        let mut sessions = FetchSessions::new(1, 1 << 20);
        sessions
            .plan(now, request(0, 0, &[(0, 0), (1, 0), (2, 0)], &[]), 9)
            .unwrap();
        sessions.rotate(9, &[key(0)]);
        let plan = sessions.plan(now, request(9, 1, &[], &[]), 0).unwrap();
        let order: Vec<i32> = plan.partitions.iter().map(|(key, _)| key.partition).collect();
        assert_eq!(order, [1, 2, 0]);
    }

    /// Breaks in production: an idle consumer gets every partition in every response, or misses a new log
    /// start offset.
    #[test]
    fn an_incremental_answer_names_only_what_changed() {
        let now = reactor::Instant::default();
        let mut sessions = FetchSessions::new(1, 1 << 20);
        sessions.plan(now, request(0, 0, &[(0, 0)], &[]), 9).unwrap();
        let sent = LastSent {
            high_watermark: 3,
            log_start_offset: 0,
            was_sent: true,
        };
        assert!(sessions.record_sent(9, &key(0), sent, false));
        assert!(!sessions.record_sent(9, &key(0), sent, false));
        assert!(sessions.record_sent(9, &key(0), sent, true));
        assert!(sessions.record_sent(
            9,
            &key(0),
            LastSent {
                log_start_offset: 2,
                ..sent
            },
            false
        ));
    }
}
