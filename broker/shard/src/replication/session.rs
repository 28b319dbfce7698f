//! Fetch sessions of followers (KIP-227): the state on the shard that has the connection. Each shard keeps
//! the state of its own partitions in [`super::followed_partitions`].

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use reactor::Instant;
use types::ErrorCode;

use super::followed_partitions::{FetcherName, FollowerSignals};

/// Sessions of one shard. Each shard of every other broker uses one. Beyond this number, the one unused for
/// longest is removed.
const SESSIONS_MAX: usize = 1024;

pub struct Session {
    pub id: i32,
    pub name: Arc<FetcherName>,
    pub signals: Arc<FollowerSignals>,
    /// The epoch expected in the next fetch.
    next_epoch: Cell<i32>,
    used: Cell<Instant>,
    /// When this broker last became leader of partitions that the follower should fetch.
    leadership_gained: Cell<Option<Instant>>,
    /// When the next response collects the watermarks of all shards. `None` before the first fetch.
    watermarks_due: Cell<Option<Instant>>,
    /// `None`: each fetch gets one response.
    pub stream: Option<Stream>,
}

/// The state of a stream that outlasts each of its fetches.
#[derive(Default)]
pub struct Stream {
    /// The bytes of all records that the session has sent.
    pub sent_bytes: Cell<u64>,
    /// When the follower expects the next response at the latest. It would take a longer silence for a broken link.
    pub response_due: Cell<Option<Instant>>,
}

/// Shortest wait of a fetch after new leaderships. A guess: brokers learn of one change within a few of
/// these.
const SHORTEST_WAIT: Duration = Duration::from_millis(2);

impl Session {
    /// How long a fetch that arrives at `now` may wait for records, at most `max_wait`.
    ///
    /// A follower names new partitions in its next fetch. If the current fetch waits for records of other
    /// partitions, a new leader acknowledges nothing for up to half a second. The leader does not know when
    /// the follower learns of the change. So a fetch waits as long again as has passed since the change. The
    /// follower then names the partitions at the latest after twice the time it took to learn of them. A
    /// change costs each session some nine fetches.
    pub fn wait_max(&self, now: Instant, max_wait: Duration) -> Duration {
        match self.leadership_gained.get() {
            Some(leadership_gained) => {
                max_wait.min(now.saturating_since(leadership_gained).max(SHORTEST_WAIT))
            }
            None => max_wait,
        }
    }

    /// Whether this response must collect the watermarks of all shards, which is due once in `max_wait`. Otherwise a busy partition would
    /// end each fetch before its timeout, and the watermarks on other shards would wait for ever.
    ///
    /// They are not due at the first fetch. A repair has only that one, which must wait while its records are looked up on the disk.
    pub fn take_due_watermarks(&self, now: Instant, max_wait: Duration) -> bool {
        let due = self.watermarks_due.get();
        let is_due = due.is_some_and(|due| now >= due);
        if is_due || due.is_none() {
            self.watermarks_due.set(Some(now + max_wait));
        }
        is_due
    }

    /// Whether a later fetch of the session has arrived. Then the earlier one must not wait any more.
    pub fn is_superseded(&self, epoch: i32) -> bool {
        self.next_epoch.get() != next(epoch)
    }
}

/// After the highest epoch, Kafka continues with 1.
fn next(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

/// A session id above 0 whose remainder by the shard count is the shard's number.
fn session_id(random: u64, (shard, shard_count): (usize, usize)) -> i32 {
    let count = shard_count.clamp(1, 1 << 16) as i32;
    let rounds = (random as i32 & i32::MAX) / count;
    rounds.clamp(1, i32::MAX / count - 1) * count + shard as i32 % count
}

#[derive(Default)]
pub struct FollowerSessions {
    sessions: RefCell<HashMap<i32, Rc<Session>>>,
    /// When this broker last became leader of partitions that each replica should fetch. For sessions that
    /// begin later.
    leadership_gained: RefCell<HashMap<i32, Instant>>,
}

impl FollowerSessions {
    /// Begins a session, which ends the fetcher's previous one. `own_shard` is this shard's number and the shard
    /// count. The session id encodes the shard, because followers of 0.5.0 connect again until they reach their own.
    pub fn begin(
        &self,
        now: Instant,
        name: FetcherName,
        random: u64,
        own_shard: (usize, usize),
        stream: Option<Stream>,
    ) -> Rc<Session> {
        let mut sessions = self.sessions.borrow_mut();
        sessions.retain(|_, session| *session.name != name);
        if sessions.len() >= SESSIONS_MAX {
            let oldest = sessions.values().min_by_key(|session| session.used.get());
            if let Some(id) = oldest.map(|session| session.id) {
                sessions.remove(&id);
            }
        }
        let mut id = session_id(random, own_shard);
        while sessions.contains_key(&id) {
            id = session_id(reactor::random_u64(), own_shard);
        }
        let leadership_gained = self.leadership_gained.borrow().get(&name.replica).copied();
        let session = Rc::new(Session {
            id,
            name: Arc::new(name),
            signals: Arc::default(),
            next_epoch: Cell::new(1),
            used: Cell::new(now),
            leadership_gained: Cell::new(leadership_gained),
            watermarks_due: Cell::new(None),
            stream,
        });
        sessions.insert(id, session.clone());
        session
    }

    /// This broker now leads partitions that `followers` do not fetch yet. Their fetches wait only briefly:
    /// see `Session::wait_max`.
    pub fn leaderships_gained(&self, now: Instant, followers: &BTreeSet<i32>) {
        if followers.is_empty() {
            return;
        }
        let all = followers.iter().map(|replica| (*replica, now));
        self.leadership_gained.borrow_mut().extend(all);
        for session in self.sessions.borrow().values() {
            if followers.contains(&session.name.replica) {
                session.leadership_gained.set(Some(now));
                session.signals.ready.interrupt();
            }
        }
    }

    /// The session of a fetch with `epoch`. The previous fetch, if it still waits, is answered now.
    pub fn resume(
        &self,
        now: Instant,
        name: &FetcherName,
        id: i32,
        epoch: i32,
    ) -> Result<Rc<Session>, ErrorCode> {
        let sessions = self.sessions.borrow();
        let session = sessions
            .get(&id)
            .filter(|session| *session.name == *name)
            .ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.next_epoch.get() != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        session.next_epoch.set(next(epoch));
        session.used.set(now);
        session.signals.ready.interrupt();
        Ok(session.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(replica: i32) -> FetcherName {
        FetcherName {
            replica,
            client: "fetcher-0".to_owned(),
        }
    }

    /// Breaks in production: after a reconnect, a follower gets responses meant for its previous connection,
    /// or two of its fetches count as one.
    #[test]
    fn epochs_order_the_fetches_of_a_session() {
        let now = Instant::default();
        let sessions = FollowerSessions::default();
        let first = sessions.begin(now, name(2), 7, (0, 1), None);
        assert_eq!(first.id, 7);
        let resumed = |epoch| sessions.resume(now, &name(2), 7, epoch).map(|session| session.id);
        assert_eq!(resumed(1), Ok(7));
        assert!(!first.is_superseded(1));
        assert_eq!(resumed(1), Err(ErrorCode::InvalidFetchSessionEpoch));
        assert_eq!(resumed(2), Ok(7));
        assert!(first.is_superseded(1));
        assert!(sessions.resume(now, &name(3), 7, 3).is_err(), "another's session");
        sessions.begin(now, name(2), 8, (0, 1), None);
        assert_eq!(resumed(3), Err(ErrorCode::FetchSessionIdNotFound));
    }

    /// Breaks in production: a new leader acknowledges nothing for half a second, because its followers wait
    /// for records of other partitions. Or one new leadership makes the follower's fetches short forever.
    #[test]
    fn fetches_are_short_after_a_new_leadership() {
        let start = Instant::default();
        let max_wait = Duration::from_millis(500);
        let sessions = FollowerSessions::default();
        let (follower, other) = (
            sessions.begin(start, name(2), 7, (0, 1), None),
            sessions.begin(start, name(3), 8, (0, 1), None),
        );
        assert_eq!(follower.wait_max(start, max_wait), max_wait);
        sessions.leaderships_gained(start, &BTreeSet::from([2]));
        assert_eq!(other.wait_max(start, max_wait), max_wait);
        let (mut now, mut fetches) = (start, 0);
        while follower.wait_max(now, max_wait) < max_wait {
            now += follower.wait_max(now, max_wait);
            fetches += 1;
        }
        assert!(now.saturating_since(start) < 2 * max_wait);
        assert!(fetches < 10, "{fetches}");
    }

    /// Breaks in production: every fetch of a follower is forwarded to another core, and its response back.
    #[test]
    fn a_session_id_encodes_its_shard() {
        for random in [0, 1, 77, u64::MAX, 0x7fff_ffff] {
            for shard in 0..4 {
                let id = session_id(random, (shard, 4));
                assert!(id > 0 && id as usize % 4 == shard, "{id}");
            }
        }
    }
}
