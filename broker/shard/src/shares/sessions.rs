//! Share sessions: what a member fetches on a connection, so that requests name only changes.

use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use net::connection::ConnectionContext;
use types::{ErrorCode, TopicIdPartition};

/// Opens a session.
pub const OPENS: i32 = 0;
/// Ends it.
pub const CLOSES: i32 = -1;

/// Partitions of a session that the broker does not know, at most. The broker may learn of new topics after the client.
const UNKNOWN_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SessionKey {
    pub group: Arc<str>,
    pub member: Arc<str>,
}

impl SessionKey {
    pub fn new(group: Option<&str>, member: Option<&str>) -> SessionKey {
        SessionKey {
            group: group.unwrap_or_default().into(),
            member: member.unwrap_or_default().into(),
        }
    }
}

struct Session {
    /// The session ends with its connection.
    connection: Weak<ConnectionContext>,
    next_epoch: i32,
    /// For each partition, whether the last response that named it had no error.
    partitions: BTreeMap<TopicIdPartition, bool>,
    unknown_count: usize,
    /// The partition that is read first changes from fetch to fetch.
    turn: usize,
}

/// The sessions of a shard's connections.
pub struct ShareSessions {
    sessions: BTreeMap<SessionKey, Session>,
    max: usize,
}

impl ShareSessions {
    pub fn new(max: usize) -> ShareSessions {
        ShareSessions {
            sessions: BTreeMap::new(),
            max: max.max(1),
        }
    }

    pub fn open(&mut self, key: &SessionKey, connection: &Rc<ConnectionContext>) -> Result<(), ErrorCode> {
        if !self.sessions.contains_key(key) && self.sessions.len() >= self.max {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        let session = Session {
            connection: Rc::downgrade(connection),
            next_epoch: 1,
            partitions: BTreeMap::new(),
            unknown_count: 0,
            turn: 0,
        };
        self.sessions.insert(key.clone(), session);
        Ok(())
    }

    /// Checks the epoch of a request, which counts the requests of the session.
    pub fn advance(
        &mut self,
        key: &SessionKey,
        connection: &Rc<ConnectionContext>,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        let session = self.sessions.get_mut(key);
        let is_of =
            |session: &&mut Session| std::ptr::eq(session.connection.as_ptr(), Rc::as_ptr(connection));
        let session = session.filter(is_of).ok_or(ErrorCode::ShareSessionNotFound)?;
        if epoch == CLOSES {
            return Ok(());
        }
        if epoch != session.next_epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        Ok(())
    }

    /// Changes what the member fetches. Returns all its partitions, in an order that gives each the first turn.
    pub fn update(
        &mut self,
        key: &SessionKey,
        added: impl IntoIterator<Item = TopicIdPartition>,
        forgotten: impl IntoIterator<Item = TopicIdPartition>,
        is_known: impl Fn(&TopicIdPartition) -> bool,
    ) -> Vec<TopicIdPartition> {
        let Some(session) = self.sessions.get_mut(key) else {
            return Vec::new();
        };
        for partition in added {
            if !is_known(&partition) {
                if session.unknown_count == UNKNOWN_MAX {
                    continue;
                }
                session.unknown_count += 1;
            }
            session.partitions.entry(partition).or_insert(false);
        }
        // A client names a partition in both lists with its last acknowledgements.
        for partition in forgotten {
            session.partitions.remove(&partition);
        }
        let mut partitions: Vec<TopicIdPartition> = session.partitions.keys().copied().collect();
        session.turn = session.turn.wrapping_add(1);
        if !partitions.is_empty() {
            let first = session.turn % partitions.len();
            partitions.rotate_left(first);
        }
        partitions
    }

    /// Notes the outcome of a read. Returns whether the response has to name the partition even without records: the
    /// partition is new in the session, has an error, or had one in the response before.
    pub fn report(&mut self, key: &SessionKey, partition: &TopicIdPartition, code: ErrorCode) -> bool {
        let session = self.sessions.get_mut(key);
        let was_fine = session
            .and_then(|session| session.partitions.get_mut(partition))
            .is_none_or(|is_fine| std::mem::replace(is_fine, code.is_ok()));
        !was_fine || !code.is_ok()
    }

    pub fn close(&mut self, key: &SessionKey) -> Vec<TopicIdPartition> {
        let closed = self.sessions.remove(key);
        closed
            .map(|session| session.partitions.into_keys().collect())
            .unwrap_or_default()
    }

    /// Ends the sessions whose connections are closed.
    pub fn take_disconnected(&mut self) -> Vec<(SessionKey, Vec<TopicIdPartition>)> {
        let is_gone = |session: &Session| session.connection.strong_count() == 0;
        let gone = self.sessions.iter().filter(|(_, session)| is_gone(session));
        let gone: Vec<SessionKey> = gone.map(|(key, _)| key.clone()).collect();
        gone.into_iter()
            .map(|key| {
                let partitions = self.close(&key);
                (key, partitions)
            })
            .collect()
    }

    /// The members of a group with sessions here.
    pub fn members(&self, group: &str) -> Vec<Arc<str>> {
        let of_group = self.sessions.keys().filter(|key| *key.group == *group);
        of_group.map(|key| key.member.clone()).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use node::access::fixtures::connection;
    use types::PartitionId;
    use uuid::Uuid;

    use super::*;

    fn key() -> SessionKey {
        SessionKey::new(Some("group"), Some("member"))
    }

    /// Breaks in production: acknowledgements of a lost request are applied twice, or a member cannot begin again.
    #[test]
    fn each_request_has_its_number() {
        let (mut sessions, connection) = (ShareSessions::new(1), connection());
        let missing = Err(ErrorCode::ShareSessionNotFound);
        assert_eq!(sessions.advance(&key(), &connection, 1), missing);
        sessions.open(&key(), &connection).unwrap();
        for epoch in 1..4 {
            assert_eq!(sessions.advance(&key(), &connection, epoch), Ok(()));
        }
        for wrong in [3, 5] {
            let found = sessions.advance(&key(), &connection, wrong);
            assert_eq!(found, Err(ErrorCode::InvalidShareSessionEpoch));
        }
        sessions.open(&key(), &connection).unwrap();
        assert_eq!(sessions.advance(&key(), &connection, 1), Ok(()));
        assert_eq!(sessions.advance(&key(), &connection, CLOSES), Ok(()));
        sessions.close(&key());
        assert_eq!(sessions.advance(&key(), &connection, CLOSES), missing);
    }

    /// Breaks in production: a member that connects again loses its records when the broker notices the end of the former
    /// connection.
    #[test]
    fn a_late_disconnect_leaves_the_new_session_alone() {
        let (mut sessions, former) = (ShareSessions::new(1), connection());
        sessions.open(&key(), &former).unwrap();
        let current = connection();
        sessions.open(&key(), &current).unwrap();
        drop(former);
        assert!(sessions.take_disconnected().is_empty());
        assert_eq!(sessions.advance(&key(), &current, 1), Ok(()));
        drop(current);
        assert_eq!(sessions.take_disconnected(), [(key(), Vec::new())]);
    }

    /// Breaks in production: records are locked for a member that has lost the partition, and nobody processes them.
    #[test]
    fn a_partition_in_both_lists_is_forgotten() {
        let (mut sessions, key) = (ShareSessions::new(1), key());
        sessions.open(&key, &connection()).unwrap();
        let [kept, lost] = [0, 1].map(|index| TopicIdPartition::new(Uuid::nil(), PartitionId(index)));
        assert_eq!(sessions.update(&key, [kept, lost], [], |_| true).len(), 2);
        assert_eq!(sessions.update(&key, [lost], [lost], |_| true), [kept]);
        assert_eq!(sessions.update(&key, [], [], |_| true), [kept]);
    }

    /// Breaks in production: a client never learns that the broker serves a partition, or serves it again.
    #[test]
    fn new_and_recovered_partitions_are_named_once() {
        let (mut sessions, key) = (ShareSessions::new(1), key());
        sessions.open(&key, &connection()).unwrap();
        let partition = TopicIdPartition::new(Uuid::nil(), PartitionId(0));
        let (fine, moved) = (ErrorCode::None, ErrorCode::NotLeaderOrFollower);
        let named = [fine, fine, moved, moved, fine, fine].map(|code| {
            sessions.update(&key, [partition], [], |_| true);
            sessions.report(&key, &partition, code)
        });
        assert_eq!(named, [true, false, true, true, true, false]);
    }
}
