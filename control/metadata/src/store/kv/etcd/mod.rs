//! etcd through its v3 API. The comments at the constants state the measurements behind them, and which etcd
//! behaviour they avoid.

mod channel;
mod connection;
mod watch;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use etcd_client::{
    CompactionOptions, Compare, CompareOp, DeleteOptions, GetOptions, PutOptions, SortOrder, SortTarget, Txn,
    TxnOp,
};
use reactor::mailbox;

use super::tokio_thread::TokioThread;
use super::transport::transfer_time;
use super::{
    CALL_MAX, Found, KeepAlive, KeyRange, KeyValue, Lease, LeaseId, Limits, Order, Outcome, Rejection,
    Revision, Step, StoreCertificates, StoreError, Transaction, Version, WatchEvent,
};
use config::Endpoint;
use connection::{Connection, Failure};

/// 128 operations in each list of a transaction; requests of 1.5 MiB; the shortest lease follows from the
/// election timeout of 1 s.
pub(super) const LIMITS: Limits = Limits {
    steps: 128,
    value_bytes: 1400 << 10,
    lease_min: Duration::from_secs(2),
};

/// A range may take long, but HTTP/2's keep-alive detects a dead endpoint within 1.5 s.
const RANGE_MAX: Duration = Duration::from_secs(10);

/// Required since etcd 3.4.42, 3.5.28 and 3.6.9.
const NO_COMPACTION: &str = "only users with the role root may compact etcd's history";
const NO_LISTING: &str = "this user may not read all keys, so another program may have some";

/// Messages of a watch that may wait for us. Beyond that, the client stops reading from etcd.
const QUEUE_MAX: usize = 256;

/// etcd's addresses, and our identity.
#[derive(Clone)]
pub struct EtcdConfig {
    pub endpoints: Vec<Endpoint>,
    pub tls: Option<Arc<dyn StoreCertificates>>,
    /// Name and password.
    pub user: Option<(String, String)>,
}

impl std::fmt::Debug for EtcdConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let user = self.user.as_ref().map(|(name, _)| name);
        f.debug_struct("EtcdConfig")
            .field("endpoints", &self.endpoints)
            .field("tls", &self.tls.is_some())
            .field("user", &user)
            .finish()
    }
}

#[derive(Clone)]
pub struct EtcdStore {
    thread: TokioThread,
    connection: Arc<Connection>,
}

impl EtcdStore {
    /// Starts the client without connecting.
    pub fn start(config: EtcdConfig) -> io::Result<EtcdStore> {
        Ok(EtcdStore {
            connection: Arc::new(Connection::new(config)),
            thread: TokioThread::start("etcd")?,
        })
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<KeyValue>, StoreError> {
        let (connection, key) = (Arc::clone(&self.connection), key.to_owned());
        let call = async move {
            let get = async |mut client: etcd_client::KvClient| client.get(key, None).await;
            let response = connection.call(RANGE_MAX, Connection::kv, get).await?;
            response.kvs().first().map(key_value).transpose()
        };
        self.thread.call(call).await?
    }

    pub(super) async fn range(
        &self,
        range: &KeyRange,
        order: Order,
        limit: usize,
    ) -> Result<Found, StoreError> {
        let connection = Arc::clone(&self.connection);
        let sort = match order {
            Order::Ascending => SortOrder::Ascend,
            Order::Descending => SortOrder::Descend,
        };
        let options = GetOptions::new()
            .with_range(range.to.as_str())
            .with_limit(i64::try_from(limit).unwrap_or(i64::MAX))
            .with_sort(SortTarget::Key, sort);
        let from = range.from.clone();
        let call = async move {
            let get = async |mut client: etcd_client::KvClient| client.get(from, Some(options)).await;
            let response = connection.call(RANGE_MAX, Connection::kv, get).await?;
            Ok(Found {
                entries: response.kvs().iter().map(key_value).collect::<Result<_, _>>()?,
                revision: Revision(response.header().map_or(0, |header| header.revision())),
            })
        };
        self.thread.call(call).await?
    }

    pub(super) async fn transact(&self, transaction: &Transaction) -> Outcome {
        let connection = Arc::clone(&self.connection);
        let steps = transaction.steps.clone();
        let call = async move {
            let mut bytes = 0;
            let mut compares = Vec::with_capacity(steps.len());
            let mut operations = Vec::new();
            for step in &steps {
                // Compare the revision of the last modification. That of the creation stays the same when a
                // member overwrites the value.
                let revision = step.expected().map_or(0, |version| version.0);
                compares.push(Compare::mod_revision(step.key(), CompareOp::Equal, revision));
                match step {
                    Step::Check { .. } => {}
                    Step::Put {
                        key, value, lease, ..
                    } => {
                        bytes += value.len();
                        let options = lease.map(|lease| PutOptions::new().with_lease(lease.0));
                        operations.push(TxnOp::put(key.as_str(), value.as_slice(), options));
                    }
                    Step::Delete { key, .. } => operations.push(TxnOp::delete(key.as_str(), None)),
                }
            }
            let txn = Txn::new().when(compares).and_then(operations);
            let within = CALL_MAX + transfer_time(bytes);
            let send = async |mut client: etcd_client::KvClient| client.txn(txn).await;
            match connection.call(within, Connection::kv, send).await {
                Ok(response) if !response.succeeded() => Outcome::Refused,
                Ok(response) => {
                    let revision = response.header().map(|header| Version(header.revision()));
                    Outcome::Done(steps.iter().map(|step| version_after(step, revision)).collect())
                }
                Err(failure) => outcome_of(failure),
            }
        };
        self.thread
            .call(call)
            .await
            .unwrap_or_else(|error| Outcome::Unknown(error.to_string()))
    }

    pub(super) async fn delete_range(&self, range: &KeyRange) -> Result<(), StoreError> {
        let connection = Arc::clone(&self.connection);
        let KeyRange { from, to } = range.clone();
        let call = async move {
            let options = DeleteOptions::new().with_range(to);
            let delete = async |mut client: etcd_client::KvClient| client.delete(from, Some(options)).await;
            connection.call(RANGE_MAX, Connection::kv, delete).await?;
            Ok(())
        };
        self.thread.call(call).await?
    }

    pub(super) async fn first_key_in_history(&self, from: &str) -> Result<Option<String>, StoreError> {
        let (connection, from) = (Arc::clone(&self.connection), from.to_owned());
        let call = async move {
            // The values may be another program's secrets. A sort order would make etcd load all of them.
            let options = GetOptions::new().with_from_key().with_keys_only().with_limit(1);
            let get = async |mut client: etcd_client::KvClient| client.get(from, Some(options)).await;
            match connection.call(RANGE_MAX, Connection::kv, get).await {
                Ok(response) => {
                    let first = response
                        .kvs()
                        .first()
                        .map(|found| found.key_str().map(str::to_owned));
                    let foreign = |_| StoreError::Refused("it has a key that is not text".to_owned());
                    first.transpose().map_err(foreign)
                }
                Err(failure) if failure.code() == Some(connection::PERMISSION_DENIED) => {
                    Err(StoreError::Refused(NO_LISTING.to_owned()))
                }
                Err(failure) => Err(failure.into()),
            }
        };
        self.thread.call(call).await?
    }

    pub(super) async fn forget_history(&self, before: Revision) -> Result<(), StoreError> {
        let connection = Arc::clone(&self.connection);
        let call = async move {
            let compact = async |mut client: etcd_client::KvClient| {
                client.compact(before.0, Some(CompactionOptions::new())).await
            };
            match connection.call(RANGE_MAX, Connection::kv, compact).await {
                Ok(_) => Ok(()),
                // another member has compacted further already
                Err(failure) if failure.code() == Some(connection::OUT_OF_RANGE) => Ok(()),
                Err(failure) if failure.code() == Some(connection::PERMISSION_DENIED) => {
                    Err(StoreError::Refused(NO_COMPACTION.to_owned()))
                }
                Err(failure) => Err(failure.into()),
            }
        };
        self.thread.call(call).await?
    }

    pub(super) async fn grant(&self, ttl: Duration) -> Result<Lease, StoreError> {
        let connection = Arc::clone(&self.connection);
        let seconds = i64::try_from(ttl.as_millis().div_ceil(1000)).unwrap_or(i64::MAX);
        let call = async move {
            let grant = async |mut client: etcd_client::LeaseClient| client.grant(seconds, None).await;
            let response = connection.call(CALL_MAX, Connection::lease, grant).await?;
            Ok(Lease {
                id: LeaseId(response.id()),
                ttl: Duration::from_secs(response.ttl().unsigned_abs()),
            })
        };
        self.thread.call(call).await?
    }

    pub(super) async fn keep_alive(&self, lease: LeaseId) -> Result<KeepAlive, StoreError> {
        let connection = Arc::clone(&self.connection);
        let call = async move {
            // Use a new stream each time: a long-lived one would need its own supervision.
            let keep = async |mut client: etcd_client::LeaseClient| client.keep_alive(lease.0).await;
            match connection.call(CALL_MAX, Connection::lease, keep).await {
                Ok(_) => Ok(KeepAlive::Alive),
                Err(Failure::Etcd(etcd_client::Error::LeaseKeepAliveError(_))) => Ok(KeepAlive::Lost),
                Err(failure) if failure.code() == Some(connection::NOT_FOUND) => Ok(KeepAlive::Lost),
                Err(failure) => Err(failure.into()),
            }
        };
        self.thread.call(call).await?
    }

    pub(super) fn revoke(&self, lease: LeaseId) {
        let connection = Arc::clone(&self.connection);
        let call = async move {
            let revoke = async |mut client: etcd_client::LeaseClient| client.revoke(lease.0).await;
            // if this fails, the lease expires by itself
            let _ = connection.call(CALL_MAX, Connection::lease, revoke).await;
        };
        let _ = self.thread.spawn(call);
    }

    pub(super) async fn watch(
        &self,
        range: &KeyRange,
        after: Revision,
    ) -> Result<mailbox::Receiver<WatchEvent>, StoreError> {
        let (events, receiver) = mailbox::channel(QUEUE_MAX);
        let (connection, range) = (Arc::clone(&self.connection), range.clone());
        self.thread.spawn(watch::run(connection, range, after, events))?;
        Ok(receiver)
    }
}

fn key_value(found: &etcd_client::KeyValue) -> Result<KeyValue, StoreError> {
    let foreign = |_| StoreError::Refused("one of our keys is not text".to_owned());
    Ok(KeyValue {
        key: found.key_str().map_err(foreign)?.to_owned(),
        value: found.value().to_vec(),
        version: Version(found.mod_revision()),
    })
}

fn version_after(step: &Step, revision: Option<Version>) -> Option<Version> {
    match step {
        Step::Put { .. } => revision,
        Step::Check { version, .. } => *version,
        Step::Delete { .. } => None,
    }
}

/// The outcome of a transaction after an error from etcd.
///
/// | etcd's error | the transaction |
/// |---|---|
/// | requested lease not found | was not applied: the lease has expired |
/// | database space exceeded | may have been applied: rejected before it was proposed, or applied while the quota was exceeded |
/// | request is too large | was not applied, and never will be |
/// | permission denied, user name is empty, authentication failed | was not applied: etcd rejects our writes |
/// | all others: no leader, timeouts, too many requests, an expired token | unknown |
fn outcome_of(failure: Failure) -> Outcome {
    let message = failure.to_string();
    match failure.code() {
        Some(connection::NOT_FOUND) if message.contains("lease") => Outcome::LeaseLost,
        Some(connection::RESOURCE_EXHAUSTED) if message.contains("space") => Outcome::NoSpace(message),
        Some(connection::INVALID_ARGUMENT) if message.contains("too large") => {
            Outcome::Rejected(Rejection::TooLarge)
        }
        // gRPC's own limit, which is 512 KiB above etcd's.
        Some(connection::RESOURCE_EXHAUSTED) if message.contains("larger than max") => {
            Outcome::Rejected(Rejection::TooLarge)
        }
        Some(connection::PERMISSION_DENIED) => Outcome::Rejected(Rejection::Denied(message)),
        // No user, or a wrong password: the transaction was not reached.
        Some(connection::INVALID_ARGUMENT) if message.contains("user") => {
            Outcome::Rejected(Rejection::Denied(message))
        }
        _ => Outcome::Unknown(message),
    }
}
