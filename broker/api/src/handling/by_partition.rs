//! Handles requests that name topics and partition indexes, with one result per partition, in order.

use std::rc::Rc;

use kafka_protocol::messages::TopicName;
use metadata::image::TopicImage;
use node::access::RequestContext;
use shard::{Shard, ShardGone, TimeSlice, scatter};
use types::{ErrorCode, TopicIdPartition};

use super::locate;

/// A shard answers for so many closed logs in about one time slice.
const STEP_PARTITIONS: usize = 256;

/// Topics in the order of the request, each with its partition indexes and results.
pub type Results<T> = Vec<(TopicName, Vec<(i32, Result<T, ErrorCode>)>)>;

/// The replicas that answer a request.
#[derive(Clone, Copy)]
pub enum AnsweredBy {
    Leader,
    AnyReplica,
}

impl AnsweredBy {
    fn locate(self, shard: &Shard, topic: &TopicImage, index: i32) -> Result<TopicIdPartition, ErrorCode> {
        match self {
            AnsweredBy::Leader => locate::led_here(shard, topic, index),
            AnsweredBy::AnyReplica => locate::replicated_here(shard, topic, index),
        }
    }
}

/// The results for a client that may do none of it.
pub fn refuse<P, T>(
    topics: Vec<(TopicName, Vec<P>)>,
    index: impl Fn(&P) -> i32,
    code: ErrorCode,
) -> Results<T> {
    let topics = topics.into_iter().map(|(name, partitions)| {
        let partitions = partitions.iter();
        let refused = partitions.map(|partition| (index(partition), Err(code)));
        (name, refused.collect())
    });
    topics.collect()
}

/// Runs `work` for each partition on the shard that owns it. `ask` splits a requested partition into its index and the argument of
/// `work`, or rejects that argument.
///
/// The errors have Kafka's order: a denied topic, a rejected argument, and then a partition that does not exist or that this broker does
/// not answer for. `work` does not run after any of them.
pub async fn run<P, A, T, W, Fut>(
    shard: &Rc<Shard>,
    context: &RequestContext,
    answered_by: AnsweredBy,
    topics: Vec<(TopicName, Vec<P>)>,
    ask: impl Fn(&P) -> (i32, Result<A, ErrorCode>),
    work: W,
) -> Result<Results<T>, ShardGone>
where
    A: Send + 'static,
    T: Send + 'static,
    W: Fn(Rc<Shard>, TopicIdPartition, A) -> Fut + Copy + Send + 'static,
    Fut: Future<Output = Result<T, ErrorCode>> + 'static,
{
    run_at_most(usize::MAX, shard, context, answered_by, topics, ask, work).await
}

/// Like [`run`], for requests that may name all partitions of a broker: other clients are served between the steps. A step
/// begins when the last one has ended, so `work` must not wait for a timeout.
pub async fn run_in_steps<P, A, T, W, Fut>(
    shard: &Rc<Shard>,
    context: &RequestContext,
    answered_by: AnsweredBy,
    topics: Vec<(TopicName, Vec<P>)>,
    ask: impl Fn(&P) -> (i32, Result<A, ErrorCode>),
    work: W,
) -> Result<Results<T>, ShardGone>
where
    A: Send + 'static,
    T: Send + 'static,
    W: Fn(Rc<Shard>, TopicIdPartition, A) -> Fut + Copy + Send + 'static,
    Fut: Future<Output = Result<T, ErrorCode>> + 'static,
{
    run_at_most(STEP_PARTITIONS, shard, context, answered_by, topics, ask, work).await
}

async fn run_at_most<P, A, T, W, Fut>(
    step_partitions: usize,
    shard: &Rc<Shard>,
    context: &RequestContext,
    answered_by: AnsweredBy,
    topics: Vec<(TopicName, Vec<P>)>,
    ask: impl Fn(&P) -> (i32, Result<A, ErrorCode>),
    work: W,
) -> Result<Results<T>, ShardGone>
where
    A: Send + 'static,
    T: Send + 'static,
    W: Fn(Rc<Shard>, TopicIdPartition, A) -> Fut + Copy + Send + 'static,
    Fut: Future<Output = Result<T, ErrorCode>> + 'static,
{
    let mut slice = TimeSlice::begin();
    let image = shard.image();
    let mut items = Vec::new();
    let mut slots = Vec::with_capacity(topics.len());
    for (name, partitions) in topics {
        slice.pause_if_over().await;
        let topic = locate::by_name(context, &image, &name);
        let mut of_topic = Vec::with_capacity(partitions.len());
        for (index, asked) in partitions.iter().map(&ask) {
            let slot = match (topic, asked) {
                (Err(code @ ErrorCode::TopicAuthorizationFailed), _) | (_, Err(code)) | (Err(code), _) => {
                    Err(code)
                }
                (Ok(topic), Ok(asked)) => answered_by.locate(shard, topic, index).map(|key| {
                    items.push((key, asked));
                    items.len() - 1
                }),
            };
            of_topic.push((index, slot));
        }
        slots.push((name, of_topic));
    }
    let mut done: Vec<Option<Result<T, ErrorCode>>> = Vec::with_capacity(items.len());
    let mut items = items.into_iter();
    while items.len() > 0 {
        slice.pause_if_over().await;
        let step = items.by_ref().take(step_partitions).collect();
        done.extend(scatter(shard, step, work).await?.into_iter().map(Some));
    }
    let mut fill = |slot: Result<usize, ErrorCode>| {
        slot.and_then(|position| {
            done[position]
                .take()
                .unwrap_or(Err(ErrorCode::UnknownServerError))
        })
    };
    let topics = slots.into_iter().map(|(name, slots)| {
        let results = slots
            .into_iter()
            .map(|(index, slot)| (index, fill(slot)))
            .collect();
        (name, results)
    });
    Ok(topics.collect())
}
