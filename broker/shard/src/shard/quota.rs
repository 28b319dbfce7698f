//! Counts what clients use of their quotas, with the sums of all shards.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

use metadata::client_quota::{Applied, QuotaKey, Rate};
use node::quotas::Account;

use super::{Shard, ShardId};

/// A client's quota, with the account that counts its use.
#[derive(Clone, Debug)]
pub struct Quota {
    pub account: Account,
    pub limit: f64,
}

impl Quota {
    pub fn new(key: QuotaKey, applied: Applied) -> Quota {
        Quota {
            account: (key, applied.entity),
            limit: applied.limit,
        }
    }
}

impl Shard {
    /// Changes what the client has used, and returns the sum of all shards.
    pub async fn use_quota(self: &Rc<Shard>, quota: &Quota, change: impl FnOnce(&mut Rate)) -> Rate {
        if let Some(report) = self.count(quota, change) {
            // A task of its own, because this one ends with its connection. Then the report would be lost.
            let (shard, account) = (self.clone(), quota.account.clone());
            let exchange = reactor::spawn(async move { shard.exchange(&account, report).await });
            let _ended = exchange.outcome().await;
        }
        self.quotas.ledger.borrow().used(&quota.account)
    }

    /// Changes what the client has used, without waiting for the other shards. Returns the sum as this shard
    /// knows it.
    pub fn use_quota_now(self: &Rc<Shard>, quota: &Quota, change: impl FnOnce(&mut Rate)) -> Rate {
        if let Some(report) = self.count(quota, change) {
            let (shard, account) = (self.clone(), quota.account.clone());
            reactor::spawn(async move { shard.exchange(&account, report).await }).detach();
        }
        self.quotas.ledger.borrow().used(&quota.account)
    }

    fn count(&self, quota: &Quota, change: impl FnOnce(&mut Rate)) -> Option<Rate> {
        let mut ledger = self.quotas.ledger.borrow_mut();
        ledger.record(reactor::now(), &quota.account, quota.limit, change)
    }

    /// Reports to the account's owner, and learns the sum of all shards.
    async fn exchange(self: &Rc<Shard>, account: &Account, report: Rate) {
        let reported = account.clone();
        let asked = self.on(self.owner_of(account), async move |shard: Rc<Shard>| {
            let mut ledger = shard.quotas.ledger.borrow_mut();
            ledger.collect(reactor::now(), &reported, &report)
        });
        // A shard that has ended counts no more: the broker stops.
        if let Ok(sum) = asked.await {
            self.quotas.ledger.borrow_mut().learn(account, sum);
        }
    }

    fn owner_of(&self, account: &Account) -> ShardId {
        let mut hasher = DefaultHasher::new(); // the same in every process
        account.1.hash(&mut hasher);
        ShardId((hasher.finish() % self.router.shard_count().max(1) as u64) as usize)
    }
}
