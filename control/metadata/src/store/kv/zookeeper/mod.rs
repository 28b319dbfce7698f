//! ZooKeeper. The contract in ZooKeeper's terms:
//!
//! | contract | ZooKeeper |
//! |---|---|
//! | transaction | multi: check, create, setData and delete with versions |
//! | version | the znode's data version; starts at 0 again when a znode is created again |
//! | lease | the session; its keys are ephemeral znodes. To take one over, it is deleted and created again |
//! | watch | a persistent recursive watch; it reports that something changed, but not what |
//! | range | the children of a znode, read one by one |
//! | unknown | connection lost, session expired or no answer during a multi |
//!
//! A sync before each read brings the server up to its leader's committed state. But a deposed leader answers a sync, too, until it
//! notices. So a confirmed read follows a multi, which only a majority can answer.
//!
//! The client is our own: `zookeeper-client` takes neither our rules for certificates nor our provider of cryptography.

mod connection;
pub mod digest_md5;
mod multi;
pub mod protocol;
mod secret;
mod session;
mod watch;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reactor::mailbox;

use super::tokio_thread::TokioThread;
use super::{
    Found, KeepAlive, KeyRange, KeyValue, Lease, LeaseId, Limits, Order, Outcome, Rejection, Revision, Step,
    StoreCertificates, StoreError, Transaction, Version, WatchEvent,
};
use config::Endpoint;
use protocol::{ANY_VERSION, Code, Malformed, Request};
pub use secret::SecretAccess;
use session::{Client, Session};

/// `jute.maxbuffer` limits a whole request to 1 MiB. ZooKeeper disconnects clients that send more, without an
/// error.
pub(super) const LIMITS: Limits = Limits {
    steps: 1000,
    value_bytes: REQUEST_BYTES_MAX,
    lease_min: Duration::from_secs(1),
};

/// Leaves space for the paths, ACLs and headers of some steps.
const REQUEST_BYTES_MAX: usize = 1020 << 10;
/// Concurrent deletions.
const PIPELINE: usize = 100;

/// ZooKeeper's addresses, and our identity.
#[derive(Clone, Default)]
pub struct ZooKeeperConfig {
    pub endpoints: Vec<Endpoint>,
    pub tls: Option<Arc<dyn StoreCertificates>>,
    /// Name and password for the digest scheme.
    pub user: Option<(String, String)>,
    /// Name and password for SASL DIGEST-MD5.
    pub sasl_user: Option<(String, String)>,
    /// Only the identities of this client can access the znodes that it creates.
    pub protects_znodes: bool,
    pub secret_access: SecretAccess,
}

/// Omits the passwords.
impl std::fmt::Debug for ZooKeeperConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ZooKeeperConfig")
            .field("endpoints", &self.endpoints)
            .field("tls", &self.tls.is_some())
            .finish_non_exhaustive()
    }
}

#[derive(Clone)]
pub struct ZooKeeperStore {
    thread: TokioThread,
    session: Arc<Session>,
}

impl ZooKeeperStore {
    /// Starts the client without connecting. `lease` is the session timeout.
    pub fn start(config: ZooKeeperConfig, lease: Duration) -> io::Result<ZooKeeperStore> {
        Ok(ZooKeeperStore {
            thread: TokioThread::start("zookeeper")?,
            session: Arc::new(Session::new(config, lease)),
        })
    }

    pub(super) async fn get(&self, key: &str) -> Result<Option<KeyValue>, StoreError> {
        self.get_after(Request::sync(key), key).await
    }

    /// The majority also decides a multi that fails, so it does not matter whether the key exists.
    pub(super) async fn get_confirmed(&self, key: &str) -> Result<Option<KeyValue>, StoreError> {
        let barrier = Request::multi(&[Request::check(key, ANY_VERSION)]);
        self.get_after(barrier, key).await
    }

    async fn get_after(&self, barrier: Request, key: &str) -> Result<Option<KeyValue>, StoreError> {
        let (session, key) = (Arc::clone(&self.session), key.to_owned());
        let call = async move {
            let client = session.client().await?;
            let found = read_after(&client, barrier, Request::get_data(&key)).await?;
            // Each start reads the secret, so this also closes that of an earlier release.
            if found.is_ok() && secret::is_secret(&key) {
                secret::adjust(&client, &key).await?;
            }
            key_value(key, found)
        };
        self.thread.call(call).await?
    }

    pub(super) async fn range(
        &self,
        range: &KeyRange,
        order: Order,
        limit: usize,
    ) -> Result<Found, StoreError> {
        let (session, range) = (Arc::clone(&self.session), range.clone());
        let call = async move {
            let client = session.client().await?;
            let mut keys = children(&client, &range).await?;
            if order == Order::Descending {
                keys.reverse();
            }
            keys.truncate(limit);
            let mut reads = Vec::with_capacity(keys.len());
            for key in keys {
                reads.push((client.send(Request::get_data(&key)).await, key));
            }
            let mut entries = Vec::with_capacity(reads.len());
            for (read, key) in reads {
                entries.extend(key_value(key, read.reply().await?)?);
            }
            Ok(Found {
                entries,
                revision: Revision(0),
            })
        };
        self.thread.call(call).await?
    }

    pub(super) async fn transact(&self, transaction: &Transaction) -> Outcome {
        let (session, steps) = (Arc::clone(&self.session), transaction.steps.clone());
        let value_bytes = |step: &Step| match step {
            Step::Put { value, .. } => value.len(),
            Step::Check { .. } | Step::Delete { .. } => 0,
        };
        if steps.iter().map(value_bytes).sum::<usize>() > REQUEST_BYTES_MAX {
            return Outcome::Rejected(Rejection::TooLarge);
        }
        let call = async move { multi::run(&session.client().await?, &steps).await };
        match self.thread.call(call).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(StoreError::Refused(why))) => Outcome::Rejected(Rejection::Denied(why)),
            Ok(Err(error)) | Err(error) => Outcome::Unknown(error.to_string()),
        }
    }

    pub(super) async fn delete_range(&self, range: &KeyRange) -> Result<(), StoreError> {
        let (session, range) = (Arc::clone(&self.session), range.clone());
        let call = async move {
            let client = session.client().await?;
            let keys = children(&client, &range).await?;
            for some in keys.chunks(PIPELINE) {
                let mut deletions = Vec::with_capacity(some.len());
                for key in some {
                    deletions.push(client.send(Request::delete(key, ANY_VERSION)).await);
                }
                for deletion in deletions {
                    if_exists(deletion.reply().await?)?;
                }
            }
            Ok(())
        };
        self.thread.call(call).await?
    }

    /// The session is the lease. If the last session has ended, this starts a new one; its timeout was set at
    /// the start.
    pub(super) async fn grant(&self, _ttl: Duration) -> Result<Lease, StoreError> {
        let session = Arc::clone(&self.session);
        let call = async move { Ok(session.client().await?.lease) };
        self.thread.call(call).await?
    }

    /// The client keeps its session alive by itself.
    pub(super) async fn keep_alive(&self, lease: LeaseId) -> Result<KeepAlive, StoreError> {
        self.session.check(lease)
    }

    pub(super) fn revoke(&self, lease: LeaseId) {
        let session = Arc::clone(&self.session);
        let _ = self.thread.spawn(async move { session.close(lease).await });
    }

    pub(super) async fn watch(
        &self,
        range: &KeyRange,
        _after: Revision,
    ) -> Result<mailbox::Receiver<WatchEvent>, StoreError> {
        // One waiting event is enough: all are equal.
        let (events, receiver) = mailbox::channel(1);
        let (session, range) = (Arc::clone(&self.session), range.clone());
        self.thread.spawn(watch::run(session, range, events))?;
        Ok(receiver)
    }
}

/// The part of a key before its last `/`.
fn folder_of(key: &str) -> &str {
    key.rsplit_once('/')
        .map_or("/", |(folder, _)| if folder.is_empty() { "/" } else { folder })
}

/// Sends both requests before it waits for their replies.
async fn read_after(
    client: &Client,
    barrier: Request,
    read: Request,
) -> Result<Result<Bytes, Code>, StoreError> {
    let (barrier, read) = (client.send(barrier).await, client.send(read).await);
    if_exists(barrier.reply().await?)?;
    read.reply().await
}

/// The keys of the range, ascending.
async fn children(client: &Client, range: &KeyRange) -> Result<Vec<String>, StoreError> {
    let folder = folder_of(&range.from);
    let listed = read_after(client, Request::sync(folder), Request::get_children(folder)).await?;
    let names = if_exists(listed)?.map(protocol::children).transpose()?;
    let above = if folder == "/" { "" } else { folder };
    let keys = names.into_iter().flatten().map(|name| format!("{above}/{name}"));
    let mut keys: Vec<String> = keys.filter(|key| range.contains(key)).collect();
    keys.sort();
    Ok(keys)
}

fn key_value(key: String, found: Result<Bytes, Code>) -> Result<Option<KeyValue>, StoreError> {
    let found = if_exists(found)?.map(protocol::data).transpose()?;
    Ok(found.map(|(value, version)| KeyValue {
        key,
        value: value.to_vec(),
        version: Version(version.into()),
    }))
}

fn if_exists(reply: Result<Bytes, Code>) -> Result<Option<Bytes>, Code> {
    match reply {
        Err(Code::NO_NODE) => Ok(None),
        reply => reply.map(Some),
    }
}

impl From<Code> for StoreError {
    fn from(code: Code) -> StoreError {
        match code.is_final() {
            true => StoreError::Refused(code.to_string()),
            false => StoreError::Unavailable(code.to_string()),
        }
    }
}

impl From<Malformed> for StoreError {
    fn from(error: Malformed) -> StoreError {
        StoreError::Unavailable(error.to_string())
    }
}
