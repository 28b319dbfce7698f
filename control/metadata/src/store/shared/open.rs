//! Opens the store: checks which cluster it belongs to and whether its log is the known one, then registers
//! this member.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use engine::format::partition_metadata::to_base64;
use types::{Offset, UuidText};
use uuid::Uuid;

use super::follow;
use super::keys::Keys;
use super::log::{Shared, State, StoreBackoff, StoreMetaLog};
use super::outage::no_space;
use super::position::{Position, PositionFile};
use super::registration;
use super::secret;
use super::value::{self, Epochs, Head, SnapshotHead};
use crate::store::error::OpenError;
use crate::store::kv::{KeyRange, KeyValue, Order, Outcome, Rejection, Step, Store, StoreError, Transaction};
use crate::store::meta_log::Member;
use crate::store::switch;

/// Settings for all kinds of shared stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedConfig {
    /// Prefix of all keys.
    pub prefix: String,
    /// How long the store keeps a silent member registered.
    pub lease: Duration,
    /// The data directory, which stores how far the log was followed. `None`: it is not stored.
    pub dir: Option<PathBuf>,
}

/// Number of keys read to find out whether another program uses the prefix.
pub(super) const FOREIGN_KEYS: usize = 100;

impl StoreMetaLog {
    /// See [`crate::store::MetaLog::open`]. Also returns the cluster's id.
    pub async fn open(
        store: Store,
        config: &SharedConfig,
        member: &Member,
    ) -> Result<(Self, String), OpenError> {
        let keys = Keys::new(&config.prefix);
        let known = match &config.dir {
            Some(dir) => Position::load(dir)?,
            None => None,
        };
        if let Some(known) = &known
            && known.store != store.name()
        {
            return Err(OpenError::OtherStore {
                recorded: known.store.clone(),
                configured: store.name(),
            });
        }
        // A directory that names its store has been a member, also if it has lost its position.
        let was_member = config.dir.as_deref().and_then(switch::recorded).is_some();
        let reached = known.as_ref().map(|known| known.end_offset);
        let reached = reached.or(was_member.then_some(Offset::ZERO));
        let cluster_id = cluster_id(&store, &keys, member, reached).await?;
        let (head, epochs) = log(&store, &keys, known.as_ref()).await?;
        let snapshot = match read(&store, &keys.snapshot_head()).await? {
            Some(found) => {
                let head = SnapshotHead::decode(&found.value);
                let head = head.map_err(|what| OpenError::Value {
                    key: keys.snapshot_head(),
                    what,
                })?;
                Some((head, found.version))
            }
            None => None,
        };
        secret::learn(&store, &keys, member).await?;
        let lease = registration::enter(&store, &keys, member, config.lease).await?;
        secret::require_if_known(&store, &keys, member).await?;
        let state = State {
            end_offset: head.offset,
            end_cost: head.cost,
            log_id: head.log_id,
            cached: VecDeque::new(),
            cached_bytes: 0,
            epochs,
            controller: None,
            leads: None,
            snapshot,
            lease,
            fault: None,
            outage: None,
            generation: 0,
        };
        let shared = Rc::new(Shared::new(store, keys, member.clone(), config.lease, state));
        let after = shared.catch_up().await.map_err(|fault| OpenError::Value {
            key: fault.path.display().to_string(),
            what: super::ValueError::Content(fault.cause.to_string()),
        })?;
        let mut tasks = vec![
            reactor::spawn(follow::run(Rc::clone(&shared), after)),
            reactor::spawn(registration::run(Rc::clone(&shared))),
        ];
        let position = config.dir.as_deref().map(PositionFile::new);
        if let Some(position) = &position {
            tasks.push(reactor::spawn(position.clone().run(Rc::clone(&shared))));
        }
        Ok((StoreMetaLog::new(shared, tasks, position), cluster_id))
    }
}

/// Reads the cluster's id. Founds the cluster, unless this member has `reached` an offset of its log (invariant 29).
async fn cluster_id(
    store: &Store,
    keys: &Keys,
    member: &Member,
    reached: Option<Offset>,
) -> Result<String, OpenError> {
    let key = keys.cluster_id();
    let mut backoff = StoreBackoff::default();
    loop {
        if let Some(found) = read(store, &key).await? {
            let found =
                value::decode_cluster_id(&found.value).map_err(|what| OpenError::Value { key, what })?;
            return match &member.cluster_id {
                Some(own) if *own != found => Err(OpenError::OtherCluster {
                    own: own.clone(),
                    found,
                }),
                _ => Ok(found),
            };
        }
        if let Some(foreign) = foreign_key(store, keys).await? {
            // or the cluster was founded since the first read
            if read(store, &key).await?.is_some() {
                continue;
            }
            return Err(OpenError::ForeignKeys { key: foreign });
        }
        if let Some(own) = reached {
            return Err(OpenError::WentBack {
                own,
                found: Offset::ZERO,
            });
        }
        let id = match &member.cluster_id {
            Some(id) => id.clone(),
            None => to_base64(new_id()),
        };
        match store.transact(&foundation(keys, &id)).await {
            // The next read shows the result, whatever the answer was.
            Outcome::Done(_) | Outcome::Refused => {}
            Outcome::Unknown(why) => backoff.pause(&why).await,
            Outcome::NoSpace(why) => backoff.pause(&no_space(store.name(), &why)).await,
            Outcome::Rejected(Rejection::Denied(why)) => {
                return Err(OpenError::Store(StoreError::Refused(why)));
            }
            Outcome::Rejected(rejection) => backoff.pause(&format!("{rejection:?}")).await,
            Outcome::LeaseLost => {}
        }
    }
}

fn foundation(keys: &Keys, id: &str) -> Transaction {
    let head = Head {
        log_id: new_id(),
        offset: Offset::ZERO,
        cost: 0,
    };
    let values = [
        (keys.cluster_id(), value::encode_cluster_id(id)),
        (keys.controller_epoch(), Epochs::default().encode()),
        (keys.log_head(), head.encode()),
    ];
    let steps = values.map(|(key, value)| Step::Put {
        key,
        version: None,
        value,
        lease: None,
    });
    Transaction { steps: steps.into() }
}

async fn foreign_key(store: &Store, keys: &Keys) -> Result<Option<String>, OpenError> {
    let found = read_range(store, &keys.all(), FOREIGN_KEYS).await?;
    Ok(found
        .into_iter()
        .find(|found| keys.is_foreign(found))
        .map(|found| found.key))
}

/// The log's head and epochs, if they belong to the log that this broker knows.
async fn log(store: &Store, keys: &Keys, known: Option<&Position>) -> Result<(Head, Epochs), OpenError> {
    let missing = |key: String| OpenError::Value {
        key,
        what: super::ValueError::Field("the value"),
    };
    let key = keys.log_head();
    let found = read(store, &key).await?.ok_or_else(|| missing(key.clone()))?;
    let head = Head::decode(&found.value).map_err(|what| OpenError::Value { key, what })?;
    let key = keys.controller_epoch();
    let found = read(store, &key).await?.ok_or_else(|| missing(key.clone()))?;
    let epochs = Epochs::decode(&found.value).map_err(|what| OpenError::Value { key, what })?;
    if let Some(known) = known {
        let own = known.end_offset;
        if head.log_id != known.log_id {
            return Err(OpenError::OtherLog { own });
        }
        if head.offset < own {
            return Err(OpenError::WentBack {
                own,
                found: head.offset,
            });
        }
        // The store was restored and written to: its records come from another epoch than those that this
        // broker knows.
        let there = epochs.at(Offset(own.0 - 1));
        if let (Some(here), Some(there)) = (known.attempt, there)
            && here != there.attempt
        {
            return Err(OpenError::OtherLog { own });
        }
    }
    Ok((head, epochs))
}

/// A confirmed read: an old value would look like a store that has gone back. Retries however long the store is away, but not if it
/// rejects us.
pub(super) async fn read(store: &Store, key: &str) -> Result<Option<KeyValue>, OpenError> {
    let mut backoff = StoreBackoff::default();
    loop {
        match store.get_confirmed(key).await {
            Ok(found) => return Ok(found),
            Err(error @ StoreError::Unavailable(_)) => backoff.wait(&error).await,
            Err(error @ StoreError::Refused(_)) => return Err(OpenError::Store(error)),
        }
    }
}

pub(super) async fn read_range(
    store: &Store,
    range: &KeyRange,
    limit: usize,
) -> Result<Vec<KeyValue>, OpenError> {
    let mut backoff = StoreBackoff::default();
    loop {
        match store.range(range, Order::Ascending, limit).await {
            Ok(found) => return Ok(found.entries),
            Err(error @ StoreError::Unavailable(_)) => backoff.wait(&error).await,
            Err(error @ StoreError::Refused(_)) => return Err(OpenError::Store(error)),
        }
    }
}

pub(in crate::store) fn new_id() -> Uuid {
    UuidText::new_id(&mut reactor::random_u64)
}
