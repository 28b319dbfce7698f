//! `ringlog bench first-ack`: measures the time until a broker acknowledges a record. The broker may not even
//! run yet.

use std::time::Duration;

use bytes::BytesMut;
use clap::Args;
use cli::arguments::parse_pair;
use cli::target::{Target, on_reactor};
use cli::{CliError, output};
use client::{Acks, AskError, ClientConfig, Cluster, NewTopic, Topic};
use kafka_protocol::messages::ProduceRequest;
use net::frame::next_frame;
use reactor::{Instant, SendChunk};
use serde_json::json;
use types::ErrorCode;

use super::leaders::{Connection, LinkError};
use super::payload::{Origin, Payload};
use super::producer::Due;
use super::producer::wire::{self, Frames, read_answer};

/// Pause between two tries, which is also the precision of the result.
const PAUSE: Duration = Duration::from_millis(1);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// Retries after every error, until the record is acknowledged or --timeout-ms is over.
#[derive(Debug, Args)]
pub struct FirstAck {
    #[command(flatten)]
    target: Target,
    /// The topic. It is created with --partitions if it does not exist. The record goes to its last
    /// partition.
    #[arg(long, value_name = "TOPIC", default_value = "ringlog-bench")]
    topic: String,
    /// Number of partitions, if the topic is created.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: i32,
    /// A config, if the topic is created; can be repeated.
    #[arg(long = "topic-config", value_name = "KEY=VALUE", value_parser = parse_pair)]
    topic_configs: Vec<(String, String)>,
}

/// The time at which each step was complete.
struct Steps {
    begun: Instant,
    connected: Instant,
    led: Instant,
    acknowledged: Instant,
    acknowledged_wall_ms: i64,
}

impl FirstAck {
    pub fn run(self) -> Result<(), CliError> {
        let steps = on_reactor(self.measure())??;
        let seconds = |step: Instant| step.saturating_since(steps.begun).as_nanos() as f64 / 1e9;
        output::emit(
            self.target.json,
            || {
                json!({
                    "connected_s": seconds(steps.connected),
                    "led_s": seconds(steps.led),
                    "acknowledged_s": seconds(steps.acknowledged),
                    "acknowledged_unix_ms": steps.acknowledged_wall_ms,
                })
            },
            || {
                format!(
                    "connected after {:.3} s, topic led after {:.3} s, acknowledged after {:.3} s",
                    seconds(steps.connected),
                    seconds(steps.led),
                    seconds(steps.acknowledged)
                )
            },
        );
        Ok(())
    }

    async fn measure(&self) -> Result<Steps, CliError> {
        let load = Payload::of_text(1, 1024, engine::batch::Codec::None);
        let begun = reactor::now();
        let deadline = begun + Duration::from_millis(self.target.timeout_ms);
        let config = ClientConfig {
            retry_timeout: Duration::ZERO, // the client's pauses between tries would be part of the result
            ..crate::properties::client_config(&self.target, |_| Ok(()))?
        };
        let cluster = retry_until(deadline, async || Ok(Cluster::connect(config.clone()).await?)).await?;
        let connected = reactor::now();
        let topic = retry_until(deadline, async || Ok(self.topic_with_leaders(&cluster).await?)).await?;
        let led = reactor::now();
        retry_until(deadline, async || produce(&cluster, &topic, &load).await).await?;
        Ok(Steps {
            begun,
            connected,
            led,
            acknowledged: reactor::now(),
            acknowledged_wall_ms: reactor::wall_ms(),
        })
    }

    async fn topic_with_leaders(&self, cluster: &Cluster) -> Result<Topic, AskError> {
        let topic = match cluster.topic(&self.topic).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                let configs = &self.topic_configs;
                let topic = NewTopic {
                    partitions: self.partitions,
                    configs,
                    ..NewTopic::named(&self.topic)
                };
                cluster.create_topic(topic).await?;
                cluster.topic(&self.topic).await?
            }
            topic => topic?,
        };
        match topic.partitions.iter().find(|partition| partition.leader < 0) {
            None => Ok(topic),
            Some(partition) => Err(AskError::NoLeader {
                topic: topic.name.clone(),
                partition: partition.index,
            }),
        }
    }
}

/// Retries until the attempt succeeds. After the deadline, returns the last error.
async fn retry_until<T>(
    deadline: Instant,
    mut attempt: impl AsyncFnMut() -> Result<T, CliError>,
) -> Result<T, CliError> {
    loop {
        match attempt().await {
            Err(error) if reactor::now() >= deadline => return Err(error),
            Err(_) => reactor::sleep(PAUSE).await,
            done => return done,
        }
    }
}

async fn produce(cluster: &Cluster, topic: &Topic, load: &Payload) -> Result<(), CliError> {
    let Some(last) = topic.partitions.last() else {
        return Err(CliError::Usage(format!("topic {} has no partitions", topic.name)));
    };
    let connection = Connection::open::<ProduceRequest>(cluster, last.leader, wire::VERSIONS.1).await?;
    let batch = load.batch(
        &[Due::unkeyed(reactor::now(), 1)],
        Origin::default(),
        reactor::wall_ms(),
    )?;
    let mut frames = Frames::new(connection.version, &topic.name, Acks::All);
    frames.write(0, vec![(last.index, batch)]);
    let error = ask(&connection, frames.take())
        .await
        .map_err(|error| CliError::Usage(error.to_string()))?;
    match error {
        ErrorCode::None => Ok(()),
        error => Err(CliError::Usage(format!("not acknowledged: {error}"))),
    }
}

async fn ask(connection: &Connection, pieces: Vec<SendChunk>) -> Result<ErrorCode, LinkError> {
    let transport = &connection.transport;
    transport.send(pieces).await?;
    let mut received = BytesMut::new();
    loop {
        if transport.recv(&mut received).await? == 0 {
            return Err(LinkError::Closed);
        }
        if let Some(frame) = next_frame(&mut received, ANSWER_BYTES_MAX)? {
            let refused = read_answer(connection.version, &frame)?.refused;
            return Ok(refused.into_values().next().unwrap_or(ErrorCode::None));
        }
    }
}
