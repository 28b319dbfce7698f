//! Runs work for many partitions on the shards that own them, and returns the results in the order of the
//! request.

use std::future::Future;
use std::hash::Hasher;
use std::rc::Rc;

use futures_util::future::Either;
use types::TopicIdPartition;

use super::Shard;
use super::join::join_bundled;
use super::router::{ShardGone, ShardId};

/// Hashes partition keys. Topic ids are random and clients cannot choose them, so little mixing is enough.
/// The hash is the same in every process: a simulated shard visits its partitions in the same order for the
/// same seed.
#[derive(Default)]
pub struct KeyHasher(u64);

impl KeyHasher {
    fn mix(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(29) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }
}

impl Hasher for KeyHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.mix(u64::from_le_bytes(*word));
        }
        for byte in rest {
            self.mix(u64::from(*byte));
        }
    }

    fn write_i32(&mut self, number: i32) {
        self.mix(u64::from(number.cast_unsigned()));
    }

    fn write_usize(&mut self, number: usize) {
        self.mix(number as u64);
    }

    fn finish(&self) -> u64 {
        self.0 ^ (self.0 >> 32)
    }
}

/// Runs `work` for every item on the shard that owns its partition.
///
/// The first poll sends all tasks and starts the local items in order. So the work before the first wait of
/// `work` happens in the order of calls; Produce relies on this. Results are in the order of `items`.
pub async fn scatter<I, T, W, Fut>(
    shard: &Rc<Shard>,
    mut items: Vec<(TopicIdPartition, I)>,
    work: W,
) -> Result<Vec<T>, ShardGone>
where
    I: Send + 'static,
    T: Send + 'static,
    W: Fn(Rc<Shard>, TopicIdPartition, I) -> Fut + Copy + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    // One item needs no join. The join is boxed, because each request copies this future.
    let is_single = items.len() == 1;
    match items.pop_if(|_| is_single) {
        Some((key, item)) => Ok(vec![on_owner(shard, key, item, work).await?]),
        None => Box::pin(join_all_owners(shard, items, work)).await,
    }
}

async fn join_all_owners<I, T, W, Fut>(
    shard: &Rc<Shard>,
    items: Vec<(TopicIdPartition, I)>,
    work: W,
) -> Result<Vec<T>, ShardGone>
where
    I: Send + 'static,
    T: Send + 'static,
    W: Fn(Rc<Shard>, TopicIdPartition, I) -> Fut + Copy + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let run = move |shard: Rc<Shard>, items: Vec<(TopicIdPartition, I)>| {
        let start = move |(key, item)| work(shard.clone(), key, item);
        join_bundled(items.into_iter().map(start))
    };
    let own = shard.router.own();
    if items.iter().all(|(key, _)| shard.owner(key) == own) {
        return Ok(run(shard.clone(), items).await);
    }
    let mut split = Vec::new();
    split.resize_with(shard.router.shard_count(), Vec::new);
    let mut owners = Vec::with_capacity(items.len());
    for (key, item) in items {
        let owner = shard.owner(&key);
        owners.push(owner);
        split[owner.0].push((key, item));
    }
    let here = std::mem::take(&mut split[own.0]);
    let mut sent = Vec::with_capacity(split.len());
    for (owner, items) in split.into_iter().enumerate() {
        let work = (!items.is_empty()).then_some(move |shard| run(shard, items));
        sent.push(work.map(|work| send(shard, ShardId(owner), work)));
    }
    // The other shards work meanwhile, so it costs nothing to wait for one after the other.
    let done_here = run(shard.clone(), here).await;
    let mut done = Vec::with_capacity(sent.len());
    for results in sent {
        done.push(match results {
            Some(results) => results.await?.into_iter(),
            None => Vec::new().into_iter(),
        });
    }
    done[own.0] = done_here.into_iter();
    let mut results = Vec::with_capacity(owners.len());
    for owner in owners {
        results.push(done[owner.0].next().ok_or(ShardGone)?);
    }
    Ok(results)
}

/// [`scatter`] for one item, without its lists.
pub async fn on_owner<I, T, W, Fut>(
    shard: &Rc<Shard>,
    key: TopicIdPartition,
    item: I,
    work: W,
) -> Result<T, ShardGone>
where
    I: Send + 'static,
    T: Send + 'static,
    W: FnOnce(Rc<Shard>, TopicIdPartition, I) -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let owner = shard.owner(&key);
    if owner == shard.router.own() {
        return Ok(work(shard.clone(), key, item).await);
    }
    send(shard, owner, move |shard| work(shard, key, item)).await
}

/// Sends `work` to another shard now. The time that it takes there counts for the client's quota.
fn send<T, W, Fut>(
    shard: &Shard,
    to: ShardId,
    work: W,
) -> impl Future<Output = Result<T, ShardGone>> + use<T, W, Fut>
where
    T: Send + 'static,
    W: FnOnce(Rc<Shard>) -> Fut + Send + 'static,
    Fut: Future<Output = T> + 'static,
{
    let working = shard.quotas.working();
    shard.router.send(to, move |shard: Rc<Shard>| match working {
        None => Either::Left(work(shard)),
        Some(working) => Either::Right(working.measure(shard.quotas.clone(), work(shard))),
    })
}
