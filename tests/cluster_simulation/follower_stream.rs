//! A leader keeps the rules of a stream in states that real followers seldom reach (ADR 21). A client sends the follower's fetches.

use std::time::Duration;

use kafka_protocol::protocol::StrBytes;
use net::fetch::{
    REPLICA_FETCH_VERSION, ReplicaFetch, ReplicaFetchPartition, ReplicaFetchResponse, StreamPart, to_i32,
};
use net::frame_receiver::FrameReceiver;
use net::header::RequestHeader;
use net::transport::Transport;
use reactor::SendChunk;
use reactor::sim::seeds::Violation;
use types::{ErrorCode, PartitionId, TopicIdPartition};

use crate::access::{Leaders, TOPIC};
use crate::cluster::Cluster;
use crate::late_fetch::FETCH_VERSION;
use crate::member::MemberAccess;
use crate::plan::Plan;
use crate::producer::{Acks, Producer};
use crate::scenario::Scenario;
use crate::steps;

/// The records together exceed the buffers of a simulated connection.
const RECORDS: i64 = 6;
const PADDING_BYTES: usize = 60_000;
const RESPONSE_BYTES_MAX: i32 = 1 << 20;
const WAIT: Duration = Duration::from_millis(500);
/// A leader gives up a fetch before this time, if its follower reads nothing.
const UNREAD_FOR: Duration = Duration::from_secs(32);

pub struct FollowerStream;

impl Scenario for FollowerStream {
    const SEEDS: u64 = 2;
    const NAME: &'static str = "follower-stream";

    fn plan(_: u64) -> Plan {
        Plan::quiet(2, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_assigned_topic(cluster, TOPIC, &[[0, 1]])?;
        let end = steps::run(cluster, "the records are written", async |access| {
            let mut producer = Producer::new(0, Acks::All, Duration::ZERO, access.clone());
            producer.padding_bytes = PADDING_BYTES;
            for _ in 0..RECORDS {
                producer.write(0, 1).await;
            }
            let leaders = access.leaders(&Leaders::default()).await.expect("the topic");
            let (_, epoch) = leaders.of(0).expect("a leader");
            // Breaks in production: a client confirms records in the name of a follower that lacks them.
            let posing = leaders.fetch(0, epoch, RECORDS).with_replica_id(2.into());
            let client = access.client(0).await.expect("the leader");
            let refused = client.call_at(FETCH_VERSION, &posing).await.expect("an answer");
            assert_eq!(
                refused.responses[0].partitions[0].error_code,
                ErrorCode::TopicAuthorizationFailed.code()
            );
            ReplicaFetchPartition {
                partition: TopicIdPartition::new(leaders.topic_id, PartitionId(0)),
                leader_epoch: epoch,
                fetch_offset: RECORDS,
                last_fetched_epoch: epoch,
                log_start_offset: 0,
                max_bytes: RESPONSE_BYTES_MAX,
            }
        })?;
        let leader = MemberAccess::to(cluster, 0);
        let clients = [
            cluster.start_client("diverged", a_diverged_log_gets_no_watermark(leader, end)),
            cluster.start_client("reporting", reports_do_not_postpone_the_response(leader)),
            cluster.start_client("deaf", unread_responses_are_bounded(leader, end)),
        ];
        steps::step(cluster, UNREAD_FOR)?;
        for client in clients {
            steps::wait_for(cluster, client, "the follower has its responses")?;
        }
        Ok(())
    }
}

/// Breaks in production: a follower takes its diverged records for committed ones, and its consumers read them.
async fn a_diverged_log_gets_no_watermark(leader: MemberAccess, end: ReplicaFetchPartition) {
    for (fetch_offset, expected) in [(RECORDS, Some(RECORDS)), (RECORDS + 1, None)] {
        let mut follower = Follower::connect(leader, "diverged").await;
        // With a closed window, the leader sends only watermarks, and so does not send the diverging epoch.
        follower
            .send(WAIT, &[ReplicaFetchPartition { fetch_offset, ..end }])
            .await;
        let response = follower.receive().await;
        let high_watermark = response
            .partitions
            .first()
            .map(|partition| partition.high_watermark);
        assert_eq!(
            high_watermark, expected,
            "the high watermark for the offset {fetch_offset}"
        );
    }
}

/// Breaks in production: each report restarts the leader's wait, and the follower takes the silence for a broken link.
async fn reports_do_not_postpone_the_response(leader: MemberAccess) {
    let mut follower = Follower::connect(leader, "reporting").await;
    for _ in 0..4 {
        follower.send(WAIT, &[]).await;
        if reactor::timeout(WAIT / 2, follower.receive()).await.is_ok() {
            return;
        }
    }
    panic!("no response within twice the wait of the first fetch");
}

/// Breaks in production: a follower that fetches and never reads fills the leader's memory, or keeps its connection for ever.
async fn unread_responses_are_bounded(leader: MemberAccess, end: ReplicaFetchPartition) {
    let mut follower = Follower::connect(leader, "deaf").await;
    let start = ReplicaFetchPartition {
        fetch_offset: 0,
        last_fetched_epoch: -1,
        ..end
    };
    follower.fetch.stream_limit = Some(u64::MAX);
    follower.send(WAIT, &[start]).await;
    reactor::sleep(WAIT).await;
    for _ in 0..100 {
        follower.send(Duration::ZERO, &[]).await;
    }
    reactor::sleep(UNREAD_FOR).await;
    for _ in 0..10 {
        if follower.receive().await.error == ErrorCode::RequestTimedOut {
            return;
        }
    }
    panic!("the leader has kept a response for each fetch");
}

/// A stream of the second broker. Its window is closed at first.
struct Follower {
    transport: Transport,
    frames: FrameReceiver,
    header: RequestHeader,
    fetch: ReplicaFetch,
}

impl Follower {
    async fn connect(leader: MemberAccess, name: &str) -> Follower {
        let transport = leader.connect().await;
        let mut follower = Follower {
            frames: FrameReceiver::new(transport.clone(), RESPONSE_BYTES_MAX as usize),
            transport,
            header: RequestHeader {
                api_key: 1,
                api_version: REPLICA_FETCH_VERSION,
                correlation_id: 0,
                // The positions of a repair do not replace those of the real follower.
                client_id: StrBytes::from_string(format!("{name}-repair")),
            },
            fetch: ReplicaFetch {
                replica_id: 2,
                broker_epoch: -1,
                max_wait_ms: 0,
                min_bytes: 1,
                max_bytes: RESPONSE_BYTES_MAX,
                session_id: 0,
                session_epoch: 0,
                stream_limit: Some(0),
            },
        };
        follower.send(Duration::ZERO, &[]).await;
        let opened = follower.receive().await;
        assert_eq!(
            (opened.error, opened.stream_part),
            (ErrorCode::None, Some(StreamPart::Last))
        );
        follower.fetch.session_id = opened.session_id;
        follower
    }

    async fn send(&mut self, wait: Duration, named: &[ReplicaFetchPartition]) {
        self.fetch.max_wait_ms = to_i32(wait.as_millis());
        let frame = self.fetch.to_frame(&self.header, named, &[]);
        self.transport
            .send(vec![SendChunk::Bytes(frame)])
            .await
            .expect("sent");
        self.header.correlation_id += 1;
        self.fetch.session_epoch += 1;
    }

    async fn receive(&mut self) -> ReplicaFetchResponse {
        let frame = self.frames.receive().await.expect("a frame");
        ReplicaFetchResponse::parse(frame).expect("a response")
    }
}
