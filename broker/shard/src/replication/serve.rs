//! Fetch requests of followers, on the leader's side.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::protocol::StrBytes;
use net::connection::Reply;
use net::fetch::{EpochEndOffset, FetchPartitionResponse, FetchRequest, FetchResponse, FetchTopicResponse};
use reactor::join_all;
use types::{BrokerId, ErrorCode, PartitionId, TopicIdPartition};

use super::followed_partitions::{Answers, Changes, FetcherName, Position, WatermarkPolicy};
use super::session::Session;
use crate::shard::{Shard, ShardId};

/// Earlier versions name partitions by topic name instead of topic id.
const VERSION_MIN: i16 = 13;
const NEW_SESSION: i32 = 0;
/// Every shard keeps a follower's client id, also after its connection has ended. Those of brokers have about 40 bytes.
const CLIENT_ID_BYTES_MAX: usize = 255;

/// Header fields of the fetch.
pub struct FollowerCall {
    pub version: i16,
    pub correlation_id: i32,
    pub client_id: StrBytes,
}

/// Answers a follower when there is data for it, or at the latest after the fetch's `max.wait.ms`.
pub async fn answer(shard: Rc<Shard>, call: FollowerCall, request: FetchRequest) -> Reply {
    let response = match fetch(&shard, &call, request).await {
        Ok(response) => response,
        Err(error) => empty(error, 0),
    };
    Reply::Frame(response.into_pieces(call.version, call.correlation_id))
}

fn empty(error: ErrorCode, session_id: i32) -> FetchResponse {
    FetchResponse {
        throttle_time_ms: 0,
        error,
        session_id,
        topics: Vec::new(),
        node_endpoints: Vec::new(),
    }
}

async fn fetch(
    shard: &Rc<Shard>,
    call: &FollowerCall,
    request: FetchRequest,
) -> Result<FetchResponse, ErrorCode> {
    if call.version < VERSION_MIN {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let name = FetcherName {
        replica: request.replica_id,
        client: call.client_id.to_string(),
    };
    let now = reactor::now();
    let epoch = request.session_epoch;
    let session = if epoch == NEW_SESSION {
        begin(shard, name, request.replica_epoch).await?
    } else {
        shard
            .replication
            .sessions
            .resume(now, &name, request.session_id, epoch)?
    };
    let max_bytes = u32::try_from(request.max_bytes).unwrap_or(0);
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let mut deadline = now + max_wait;
    let ask = Ask {
        shard,
        session: &session,
        max_bytes,
    };
    let mut answers = ask.all(split(shard, &request), Stage::Arrived).await?;
    while answers.is_empty() {
        let now = reactor::now();
        deadline = deadline.min(now + session.wait_max(now, max_wait));
        let left = deadline.saturating_since(now);
        let may_wait = !left.is_zero() && !session.is_superseded(epoch);
        if !may_wait
            || reactor::timeout(left, session.signals.ready.wait())
                .await
                .is_err()
        {
            answers = ask.all(Parts::new(), Stage::TimedOut).await?;
            break;
        }
        answers = ask.all(Parts::new(), Stage::Woken).await?;
    }
    Ok(respond(session.id, answers))
}

/// Begins a session. On every shard it replaces this fetcher's previous one.
async fn begin(shard: &Rc<Shard>, name: FetcherName, broker_epoch: i64) -> Result<Rc<Session>, ErrorCode> {
    if shard.image().broker(BrokerId(name.replica)).is_none() {
        return Err(ErrorCode::BrokerIdNotRegistered); // an unknown broker, or one that is about to register
    }
    if name.client.len() > CLIENT_ID_BYTES_MAX {
        return Err(ErrorCode::InvalidRequest);
    }
    let sessions = &shard.replication.sessions;
    let own_shard = (shard.id().0, shard.router.shard_count());
    let session = sessions.begin(reactor::now(), name, reactor::random_u64(), own_shard);
    let (name, id, signals) = (session.name.clone(), session.id, session.signals.clone());
    let begun = shard.everywhere(move |shard: Rc<Shard>| async move {
        let own = shard.id().0;
        let sends_watermarks_at_once = shard.node.config.replication.is_rack_aware;
        let followers = &shard.replication.followers;
        followers.begin(own, &name, id, broker_epoch, signals, sends_watermarks_at_once);
    });
    begun.await.map_err(|_| ErrorCode::UnknownServerError)?;
    Ok(session)
}

/// The shards to ask, with their parts of a fetch.
type Parts = BTreeMap<usize, Changes>;

/// How far a fetch has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Arrived,
    Woken,
    TimedOut,
}

/// Splits the request by the shard that owns the partitions.
fn split(shard: &Shard, request: &FetchRequest) -> Parts {
    let mut parts = Parts::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let key = TopicIdPartition::new(topic.topic_id, PartitionId(partition.index));
            let position = Position {
                leader_epoch: partition.current_leader_epoch,
                offset: partition.fetch_offset,
                last_epoch: partition.last_fetched_epoch,
                log_start: partition.log_start_offset,
                max_bytes: partition.partition_max_bytes,
            };
            parts
                .entry(shard.owner(&key).0)
                .or_default()
                .named
                .push((key, position));
        }
    }
    for topic in &request.forgotten_topics {
        for index in &topic.partitions {
            let key = TopicIdPartition::new(topic.topic_id, PartitionId(*index));
            parts.entry(shard.owner(&key).0).or_default().forgotten.push(key);
        }
    }
    parts
}

struct Ask<'a> {
    shard: &'a Rc<Shard>,
    session: &'a Rc<Session>,
    max_bytes: u32,
}

impl Ask<'_> {
    /// Sends each shard its part, and collects their answers. A shard without a part is asked only if it has news.
    async fn all(&self, mut parts: Parts, stage: Stage) -> Result<Answers, ErrorCode> {
        let mut add = |index| _ = parts.entry(index).or_default();
        self.session.signals.ready.take(1, &mut add);
        if stage == Stage::TimedOut {
            self.session.signals.watermarks.take(0, add);
        }
        let max_bytes = self.share_of(parts.len());
        let asked = parts
            .into_iter()
            .map(|(index, changes)| self.ask(index, changes, max_bytes, stage));
        join(join_all(asked).await)
    }

    /// Each shard's share of the bytes in the response.
    fn share_of(&self, shards: usize) -> u32 {
        let shards = u32::try_from(shards.max(1)).unwrap_or(u32::MAX);
        self.max_bytes.div_ceil(shards)
    }

    fn ask(
        &self,
        index: usize,
        changes: Changes,
        max_bytes: u32,
        stage: Stage,
    ) -> impl Future<Output = Result<Answers, ErrorCode>> + use<> {
        let (name, id): (Arc<FetcherName>, i32) = (self.session.name.clone(), self.session.id);
        let asked = self.shard.on(ShardId(index), move |shard: Rc<Shard>| async move {
            let followed = shard
                .replication
                .followers
                .get(&name, id)
                .ok_or(ErrorCode::FetchSessionIdNotFound)?;
            Ok(match stage {
                Stage::Arrived => followed.fetch(&shard, changes, max_bytes),
                Stage::Woken => followed.collect(&shard, max_bytes, WatermarkPolicy::WithRecords),
                Stage::TimedOut => followed.collect(&shard, max_bytes, WatermarkPolicy::Always),
            })
        });
        async move { asked.await.unwrap_or(Err(ErrorCode::UnknownServerError)) }
    }
}

fn join(results: Vec<Result<Answers, ErrorCode>>) -> Result<Answers, ErrorCode> {
    let mut answers = Answers::new();
    for result in results {
        let more = result?;
        if answers.is_empty() {
            answers = more;
        } else {
            answers.extend(more);
        }
    }
    Ok(answers)
}

fn respond(session_id: i32, answers: Answers) -> FetchResponse {
    let mut response = empty(ErrorCode::None, session_id);
    for (key, read, tier) in answers {
        let partition = FetchPartitionResponse {
            high_watermark: read.high_watermark,
            last_stable_offset: read.last_stable_offset,
            log_start_offset: read.log_start_offset,
            diverging_epoch: read
                .diverging
                .map(|(epoch, end_offset)| EpochEndOffset { epoch, end_offset }),
            remote_tier: tier.map(|tier| tier.encode()),
            growth_bytes: read.growth_bytes,
            purge: read.purge,
            records: read.records,
            ..FetchPartitionResponse::failed(key.partition.0, read.code)
        };
        match response.topics.last_mut() {
            Some(topic) if topic.topic_id == key.topic_id => topic.partitions.push(partition),
            _ => response.topics.push(FetchTopicResponse {
                name: StrBytes::new(),
                topic_id: key.topic_id,
                partitions: vec![partition],
            }),
        }
    }
    response
}
