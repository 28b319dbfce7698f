//! Divides the limit of the record cache between the shards, according to their needs.
//!
//! Each shard owns a reserve. The rest of the limit is a pool, from which a shard borrows as much as its cache holds. So it can always
//! grow by a reserve before it must ask again. If the pool is short, the largest borrowers get equal parts (max-min fairness).
//!
//! A loan grows only by memory that the other shards have freed. So the caches stay within the limit while memory changes hands.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use reactor::sync::lock;

use crate::thresholds;

/// The reserves take this part of the limit. A reserve must last for the second that an idle borrower needs to free memory.
const PART_FOR_RESERVES: u64 = 8;
/// The smallest reserve. With less, a cache does not use its arena. A limit below this size for each shard
/// has no pool.
const RESERVE_BYTES_MIN: u64 = 32 << 20;
const RESERVE_BYTES_MIN_SIMULATED: u64 = 64 << 10;
/// A growing cache renews its loan this often before it would have used up its reserve.
const RENEWALS_PER_RESERVE: u64 = 8;

/// The memory for the record caches of all shards.
#[derive(Debug)]
pub struct CacheBudget {
    limit: Arc<AtomicU64>,
    attainable: Arc<AtomicU64>,
    shard_count: u64,
    /// A shard takes this lock twice a second, and after some MiB of records.
    accounts: Mutex<Vec<Account>>,
}

/// The memory of one shard's cache.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    /// Memory with records.
    pub(super) used_bytes: u64,
    /// Memory with records, plus the free regions.
    pub(super) held_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Account {
    usage: Usage,
    loan_bytes: u64,
    /// The part of the pool that the other shards should leave to this one.
    needed_bytes: u64,
}

/// One shard's part of the budget.
#[derive(Debug)]
pub(super) struct Allowance {
    budget: Arc<CacheBudget>,
    account: usize,
    loan_bytes: Cell<u64>,
    attainable_bytes: Cell<u64>,
}

impl CacheBudget {
    /// A budget of `limit` bytes, which would rise to `attainable` if the caches filled up. Both may change at any time.
    pub fn new(limit: Arc<AtomicU64>, attainable: Arc<AtomicU64>, shard_count: usize) -> Arc<CacheBudget> {
        Arc::new(CacheBudget {
            limit,
            attainable,
            shard_count: shard_count.max(1) as u64,
            accounts: Mutex::default(),
        })
    }

    /// Splits `total` into the reserve of each shard, and the pool.
    fn split(&self, total: &AtomicU64) -> (u64, u64) {
        let equal_part = total.load(Ordering::Relaxed) / self.shard_count;
        let least = thresholds::pick(RESERVE_BYTES_MIN, RESERVE_BYTES_MIN_SIMULATED);
        let reserve = (equal_part / PART_FOR_RESERVES).max(least).min(equal_part);
        (reserve, (equal_part - reserve) * self.shard_count)
    }
}

impl Allowance {
    pub(super) fn new(budget: Arc<CacheBudget>) -> Allowance {
        let account = {
            let mut accounts = lock(&budget.accounts);
            accounts.push(Account::default());
            accounts.len() - 1
        };
        let allowance = Allowance {
            budget,
            account,
            loan_bytes: Cell::default(),
            attainable_bytes: Cell::default(),
        };
        allowance.renew(Usage::default());
        allowance
    }

    pub(super) fn shard_count(&self) -> u64 {
        self.budget.shard_count
    }

    /// The bytes that the shard gets if all shards fill their caches.
    pub(super) fn equal_part_bytes(&self) -> u64 {
        self.budget.limit.load(Ordering::Relaxed) / self.budget.shard_count
    }

    /// The limit of the shard until the next renewal.
    pub(super) fn bytes(&self) -> u64 {
        self.budget.split(&self.budget.limit).0 + self.loan_bytes.get()
    }

    /// The limit that the shard would reach if its cache went on growing.
    pub(super) fn attainable_bytes(&self) -> u64 {
        self.attainable_bytes.get().max(self.bytes())
    }

    /// The growth after which a cache must call [`Self::renew`].
    pub(super) fn renewal_bytes() -> u64 {
        thresholds::pick(RESERVE_BYTES_MIN, RESERVE_BYTES_MIN_SIMULATED) / RENEWALS_PER_RESERVE
    }

    /// Reports the shard's usage, and adapts its loan.
    pub(super) fn renew(&self, usage: Usage) {
        let budget = &self.budget;
        let (reserve, pool) = budget.split(&budget.limit);
        let mut accounts = lock(&budget.accounts);
        accounts[self.account] = Account::default();
        let occupied = |other: &Account| {
            other
                .loan_bytes
                .max(other.usage.held_bytes.saturating_sub(reserve))
        };
        let free = pool.saturating_sub(accounts.iter().map(occupied).sum());
        let mut needs: Vec<u64> = accounts.iter().map(|other| other.needed_bytes).collect();
        needs.sort_unstable();
        // After the limit has fallen, nothing is free. The first shard that notices must not bear the whole loss.
        let available = free.max(self.loan_bytes.get());
        let loan_bytes = usage.held_bytes.min(fair_part(pool, &needs)).min(available);
        // A cache that is about to drop records asks for its equal part. Otherwise it would gain only one reserve a second.
        let needed_bytes = match usage.used_bytes > loan_bytes + reserve / 2 {
            true => usage.used_bytes.max(pool / budget.shard_count),
            false => usage.used_bytes,
        };
        accounts[self.account] = Account {
            usage,
            loan_bytes,
            needed_bytes,
        };
        drop(accounts);
        self.loan_bytes.set(loan_bytes);
        let (reserve, pool) = budget.split(&budget.attainable);
        self.attainable_bytes.set(reserve + fair_part(pool, &needs));
    }
}

/// The most that a shard may borrow from `pool`, beside others with these ascending `needs`.
fn fair_part(mut pool: u64, needs: &[u64]) -> u64 {
    let mut borrower_count = needs.len() as u64 + 1;
    for need in needs {
        if *need > pool / borrower_count {
            break;
        }
        pool -= need;
        borrower_count -= 1;
    }
    pool / borrower_count
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: u64 = 40 << 30;
    /// Enough for the loans to settle: they change by at most a reserve in each turn.
    const TURNS: usize = 4000;

    /// The first `busy_count` caches take all that they may. Returns the most that all caches have held together.
    fn fill(shards: &[Allowance], held: &mut [u64], busy_count: usize) -> u64 {
        let mut most = 0;
        for index in (0..busy_count).cycle().take(TURNS) {
            held[index] = shards[index].bytes();
            shards[index].renew(Usage {
                used_bytes: held[index],
                held_bytes: held[index],
            });
            most = most.max(held.iter().sum());
        }
        most
    }

    /// Breaks in production: a lagging consumer reads the disk while most of the cache is empty, or the caches exceed the memory.
    #[test]
    fn busy_shards_share_what_the_others_leave() {
        for shard_count in [4, 40] {
            let limit = Arc::new(AtomicU64::new(LIMIT));
            let budget = CacheBudget::new(limit.clone(), limit.clone(), shard_count);
            let shards: Vec<_> = (0..shard_count).map(|_| Allowance::new(budget.clone())).collect();
            let mut held = vec![0; shard_count];
            assert!(shards[0].attainable_bytes() > LIMIT / 8 * 7);
            for busy_count in [1, 2, shard_count] {
                assert!(fill(&shards, &mut held, busy_count) <= LIMIT);
                let part = LIMIT / 8 / shard_count as u64 + LIMIT / 8 * 7 / busy_count as u64;
                assert_eq!(held[..busy_count], vec![part; busy_count]);
            }
            limit.store(LIMIT / 2, Ordering::Relaxed);
            fill(&shards, &mut held, 1);
            assert_eq!(held[0], LIMIT / 2 / shard_count as u64);
        }
    }

    /// Breaks in production: the backlog of a stopped consumer displaces the records of live readers on another shard for seconds.
    #[test]
    fn one_renewal_of_a_borrower_frees_an_equal_part() {
        let limit = Arc::new(AtomicU64::new(LIMIT));
        let budget = CacheBudget::new(limit.clone(), limit, 4);
        let (shards, mut held) = ([(); 2].map(|()| Allowance::new(budget.clone())), [0; 2]);
        fill(&shards, &mut held, 1);
        fill(&shards[1..], &mut held[1..], 1);
        shards[0].renew(Usage {
            used_bytes: held[0],
            held_bytes: held[0],
        });
        assert_eq!(held[0] - shards[0].bytes() + held[1], LIMIT / 4);
    }
}
