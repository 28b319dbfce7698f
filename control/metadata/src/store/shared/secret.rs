//! The store keeps the secret of the cluster ([`ClusterSecret`](crate::store::ClusterSecret)): who may read the store may
//! write the metadata anyway.

use super::keys::Keys;
use super::log::{Shared, StoreBackoff};
use super::open::{read, read_range};
use super::outage::no_space;
use super::value::{self, Registration};
use crate::store::error::OpenError;
use crate::store::kv::{KeyValue, Order, Outcome, Rejection, Step, Store, StoreError, Transaction};
use crate::store::meta_log::Member;

/// More brokers than a cluster has.
const BROKERS_MAX: usize = 10_000;

/// Reads the secret for `member`. Makes it if there is none: the cluster is new, or of an earlier version.
pub(super) async fn learn(store: &Store, keys: &Keys, member: &Member) -> Result<(), OpenError> {
    let key = keys.secret();
    let mut backoff = StoreBackoff::default();
    while !member.secret.is_learned() {
        if let Some(found) = read(store, &key).await? {
            let secret = value::decode_secret(&found.value).map_err(|what| OpenError::Value {
                key: key.clone(),
                what,
            })?;
            member.secret.learn(secret);
            continue;
        }
        let step = Step::Put {
            key: key.clone(),
            version: None,
            value: value::encode_secret(&reactor::random_bytes()),
            lease: None,
        };
        // The next read shows the result, whatever the answer was.
        match store.transact(&Transaction { steps: vec![step] }).await {
            Outcome::Done(_) | Outcome::Refused | Outcome::LeaseLost => {}
            Outcome::Unknown(why) => backoff.pause(&why).await,
            Outcome::NoSpace(why) => backoff.pause(&no_space(store.name(), &why)).await,
            Outcome::Rejected(Rejection::Denied(why)) => {
                return Err(OpenError::Store(StoreError::Refused(why)));
            }
            Outcome::Rejected(rejection) => backoff.pause(&format!("{rejection:?}")).await,
        }
    }
    Ok(())
}

/// Requires the secret if every registered broker knows it. Waits for the store: the control listener opens afterwards.
pub(super) async fn require_if_known(store: &Store, keys: &Keys, member: &Member) -> Result<(), OpenError> {
    let registered = read_range(store, &keys.brokers(), BROKERS_MAX).await?;
    member.secret.require(do_all_know(&registered));
    Ok(())
}

fn do_all_know(registered: &[KeyValue]) -> bool {
    // ZooKeeper's folders have no value.
    let mut brokers = registered.iter().filter(|found| !found.value.is_empty());
    brokers.all(|found| Registration::decode(&found.value).is_ok_and(|broker| broker.knows_secret))
}

impl Shared {
    /// Looks again who knows the secret.
    pub(super) async fn look_who_knows_secret(&self) {
        let brokers = self.keys.brokers();
        if let Ok(found) = self.store.range(&brokers, Order::Ascending, BROKERS_MAX).await {
            self.member.secret.require(do_all_know(&found.entries));
        }
    }
}
