//! Keeps the [`Subscription`]s of a shard's consumers between their fetches: one for each incremental fetch session (KIP-227), and one
//! for each connection that fetches without a session. All end with their connection.
//!
//! Sessions are limited by `max.incremental.fetch.session.cache.slots`, in equal shares for the shards, and all subscriptions by their
//! memory. A consumer that finds no room gets full responses without a session, and each of its fetches reads all its partitions.

use std::collections::BTreeMap;
use std::time::Duration;

use net::connection::ConnectionId;
use net::fetch::FetchRequest;
use reactor::Instant;
use types::ErrorCode;

use super::subscription::Subscription;

/// Kafka's `min.incremental.fetch.session.eviction.ms`. Without it, many new sessions would keep evicting each other.
const MIN_EVICTION_IDLE: Duration = Duration::from_millis(120_000);
/// The search for idle subscriptions is not repeated within this time. Each fetch without room would search otherwise.
const SEARCH_PAUSE: Duration = Duration::from_secs(1);

/// Epoch of a fetch without a session.
const FINAL_EPOCH: i32 = -1;
const INITIAL_EPOCH: i32 = 0;
const NO_SESSION: i32 = 0;

/// A connection and a session id.
type Key = (ConnectionId, i32);

struct Kept {
    /// `None` during a fetch.
    subscription: Option<Box<Subscription>>,
    next_epoch: i32,
    has_topic_ids: bool,
    used: Instant,
    bytes: usize,
}

/// The subscription for one fetch. Return it with [`FetchSessions::end_fetch`].
pub struct Plan {
    pub session_id: i32,
    /// The request has named only the partitions that have changed.
    pub is_incremental: bool,
    /// The limit of the sessions counts the subscription's memory.
    pub is_kept: bool,
    pub subscription: Box<Subscription>,
}

/// The subscriptions of one shard.
pub struct FetchSessions {
    kept: BTreeMap<Key, Kept>,
    session_count: usize,
    slots: usize,
    bytes: usize,
    /// The part of `bytes` for connections without a session.
    sessionless_bytes: usize,
    bytes_max: usize,
    next_search: Instant,
}

impl FetchSessions {
    pub fn new(slots: usize, bytes_max: usize) -> FetchSessions {
        FetchSessions {
            kept: BTreeMap::new(),
            session_count: 0,
            slots,
            bytes: 0,
            sessionless_bytes: 0,
            bytes_max,
            next_search: Instant::default(),
        }
    }

    pub fn count(&self) -> usize {
        self.session_count
    }

    /// Applies a request to its subscription. A new session takes its id from `random`.
    pub fn begin_fetch(
        &mut self,
        now: Instant,
        connection: ConnectionId,
        request: &FetchRequest,
        has_topic_ids: bool,
        random: fn() -> u64,
    ) -> Result<Plan, ErrorCode> {
        let (key, epoch) = ((connection, request.session_id), request.session_epoch);
        let is_incremental = !matches!(epoch, FINAL_EPOCH | INITIAL_EPOCH);
        if is_incremental {
            let session = self.kept.get(&key).filter(|_| key.1 != NO_SESSION);
            let session = session.ok_or(ErrorCode::FetchSessionIdNotFound)?;
            if epoch != session.next_epoch {
                return Err(ErrorCode::InvalidFetchSessionEpoch);
            }
            if has_topic_ids != session.has_topic_ids {
                return Err(ErrorCode::FetchSessionTopicIdError);
            }
        }
        let mut subscription = self.remove(key).unwrap_or_default();
        match is_incremental {
            true => subscription.update(now, request),
            false => subscription.replace(now, request),
        }
        subscription.refresh(now);
        let (bytes, is_empty) = (
            subscription.memory_bytes() + request.rack_id.len(),
            subscription.partition_count() == 0,
        );
        let has_session =
            epoch != FINAL_EPOCH && !is_empty && self.make_room(now, |all| all.has_room_for_session(bytes));
        let session_id = match (has_session, is_incremental) {
            (true, true) => request.session_id,
            (true, false) => self.new_id(connection, random()),
            // The client repeats the fetch with all its partitions.
            (false, true) if !is_empty => return Err(ErrorCode::FetchSessionIdNotFound),
            (false, _) => {
                self.remove((connection, NO_SESSION));
                NO_SESSION
            }
        };
        let is_kept =
            has_session || !is_empty && self.make_room(now, |all| all.has_room_without_session(bytes));
        if is_kept {
            let kept = Kept {
                subscription: None,
                next_epoch: epoch.checked_add(1).unwrap_or(1),
                has_topic_ids,
                used: now,
                bytes,
            };
            self.kept.insert((connection, session_id), kept);
            match session_id {
                NO_SESSION => self.sessionless_bytes += bytes,
                _ => self.session_count += 1,
            }
            self.bytes += bytes;
        }
        Ok(Plan {
            session_id,
            is_incremental,
            is_kept,
            subscription,
        })
    }

    pub fn end_fetch(&mut self, connection: ConnectionId, plan: Plan) {
        if let Some(kept) = self.kept.get_mut(&(connection, plan.session_id)) {
            kept.subscription = Some(plan.subscription);
        }
    }

    pub fn connection_ended(&mut self, connection: ConnectionId) {
        let all = (connection, NO_SESSION)..=(connection, i32::MAX);
        while let Some((key, _)) = self.kept.range(all.clone()).next() {
            self.remove(*key);
        }
    }

    fn new_id(&self, connection: ConnectionId, random: u64) -> i32 {
        let mut id = random as i32 & i32::MAX;
        while id == NO_SESSION || self.kept.contains_key(&(connection, id)) {
            id = id.wrapping_add(1) & i32::MAX;
        }
        id
    }

    fn has_room_for_session(&self, bytes: usize) -> bool {
        self.session_count < self.slots && self.bytes + bytes <= self.bytes_max
    }

    /// Half of the memory stays for sessions, which also spare their clients work.
    fn has_room_without_session(&self, bytes: usize) -> bool {
        self.sessionless_bytes + bytes <= self.bytes_max / 2 && self.bytes + bytes <= self.bytes_max
    }

    /// If there is no room, evicts all idle subscriptions. One that a fetch is using stays, because its memory would not be freed.
    fn make_room(&mut self, now: Instant, has_room: impl Fn(&FetchSessions) -> bool) -> bool {
        if !has_room(self) && now >= self.next_search {
            self.next_search = now + SEARCH_PAUSE;
            let is_idle = |kept: &Kept| kept.subscription.is_some() && kept.used + MIN_EVICTION_IDLE <= now;
            let idle = self.kept.iter().filter(|(_, kept)| is_idle(kept));
            for key in Vec::from_iter(idle.map(|(key, _)| *key)) {
                self.remove(key);
            }
        }
        has_room(self)
    }

    fn remove(&mut self, key: Key) -> Option<Box<Subscription>> {
        let kept = self.kept.remove(&key)?;
        match key.1 {
            NO_SESSION => self.sessionless_bytes -= kept.bytes,
            _ => self.session_count -= 1,
        }
        self.bytes -= kept.bytes;
        kept.subscription
    }
}

#[cfg(test)]
mod tests;
