//! `ringlog produce`: writes lines of standard input as records.
//!
//! [`lines`] reads the lines, [`form`] parses them, and [`pending`] collects the records until they are sent.

mod form;
mod lines;
mod pending;

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use client::NewTopic;
use client::{Acks, AskError, Cluster, Producer, Topic};
use engine::batch::{BatchBuilder, Codec};
use futures_util::future::{Either, join, select, try_join_all};

use self::form::Form;
use self::lines::{Chunk, Lines, is_blank};
use self::pending::Pending;
use super::arguments::{AcksArg, parse_codec};
use super::output::Progress;
use super::target::Target;
use super::{CliError, output};

/// How long records wait for more records. Larger: fuller batches of a slow input. Smaller: records arrive
/// sooner.
const LINGER: Duration = Duration::from_millis(5);

/// Write the lines of standard input to a topic, one record per line.
///
/// Lines end with LF or CRLF. A byte order mark before the first one is ignored.
///
/// `ringlog consume A --to-end --json | ringlog produce B --json` copies a topic with its keys, values,
/// headers and timestamps.
#[derive(Debug, Args)]
#[command(mut_arg("json", |json| json.help(HELP_OF_JSON)))]
pub struct Produce {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// The text before the first separator of a line is the record's key. With this option, lines are always
    /// text, even with --json.
    #[arg(long, short = 'K', value_name = "TEXT")]
    key_separator: Option<String>,
    /// Write to this partition only. By default, the hash of the key selects the partition, and records
    /// without a key are spread over all partitions.
    #[arg(long, short, value_name = "N")]
    partition: Option<i32>,
    /// Select the partition by key for JSON records, too. By default, they keep their partition if the topic
    /// has it.
    #[arg(long, conflicts_with = "partition")]
    repartition: bool,
    /// none, gzip, snappy, lz4 or zstd.
    #[arg(long, short = 'z', value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    compression: Codec,
    /// Wait for the acknowledgement of 0 (no broker), 1 (the leader) or all in-sync replicas.
    #[arg(long, value_enum, allow_hyphen_values = true, default_value = "all")]
    acks: AcksArg,
    /// Maximum size of a batch. A batch is sent when it is full, or when the input pauses. Larger batches are
    /// faster, but the broker rejects batches above the topic's max.message.bytes.
    #[arg(long, value_name = "BYTES", default_value_t = 512 << 10, value_parser = clap::value_parser!(u32).range(1..))]
    batch_bytes: u32,
    /// Send without a producer id. A batch that is retried after a lost response can then be stored twice.
    #[arg(long)]
    not_idempotent: bool,
    #[command(flatten)]
    target: Target,
}

const HELP_OF_JSON: &str = "Read records as `consume --json` prints them, if the first line that is not blank is one (only \
    `value` must be there), and text otherwise. Print the number of records as JSON";

impl Produce {
    pub fn run(self) -> Result<(), CliError> {
        let records = self.target.run(async |cluster| self.produce(&cluster).await)?;
        output::emit(
            self.target.json,
            || serde_json::json!({"records": records}),
            String::new,
        );
        Ok(())
    }

    async fn produce(&self, cluster: &Cluster) -> Result<u64, CliError> {
        let topic = self.topic(cluster).await?;
        if let Some(partition) = self.partition {
            topic.partition(partition)?;
        }
        let partitions: Vec<i32> = match self.partition {
            Some(partition) => vec![partition],
            None => topic.partitions.iter().map(|partition| partition.index).collect(),
        };
        let acks = Acks::from(self.acks);
        // like Kafka's clients, use idempotence only with acks=all
        let producer = match acks {
            Acks::All if !self.not_idempotent => Producer::idempotent(cluster, topic).await?,
            _ => Producer::plain(topic, acks),
        };
        let mut pending = Pending::new(partitions, self.compression, self.batch_bytes as usize)
            .starting_at(reactor::random_u64());
        let mut lines = Lines::default();
        let form = self.form(&mut lines).await?;
        let mut may_be_misread = self.target.json && form == Form::Text(None);
        let mut progress = Progress::start(&std::io::stdin());
        let (mut records, mut line_number) = (0, 0_u64);
        loop {
            let chunk = next_chunk(&mut lines, cluster, &producer, &mut pending).await?;
            if chunk.is_end {
                break;
            }
            for line in chunk.lines() {
                line_number += 1;
                if matches!(form, Form::Json { .. }) && is_blank(line) {
                    continue;
                }
                if may_be_misread && matches!(line.trim_ascii_start().first(), Some(b'{' | b'[')) {
                    may_be_misread = false;
                    output::warn(&format!(
                        "line {line_number} looks like JSON, but each line is written as the text of a value: the first one is \
                         not a record like {{\"key\":\"k\",\"value\":\"v\"}}"
                    ));
                }
                records += 1;
                let entry = form.read(line).map_err(|why| {
                    CliError::Usage(format!("line {line_number} of the input is not a record: {why}"))
                });
                let entry = entry?;
                while !pending.add(&entry) {
                    send(cluster, &producer, pending.take_full()).await?;
                }
                progress.add(1, line.len() as u64);
            }
        }
        send(cluster, &producer, pending.take_all()).await?;
        producer.flush(cluster).await?;
        progress.finish();
        Ok(records)
    }

    async fn form(&self, lines: &mut Lines) -> Result<Form, CliError> {
        if !self.target.json || self.key_separator.is_some() {
            return Ok(Form::Text(self.key_separator.clone()));
        }
        let first_line = lines.peek().await?.unwrap_or_default();
        Form::detect(&first_line, !self.repartition).map_err(|why| {
            CliError::Usage(format!(
                "the first record of the input is invalid: {why}; to write the lines as text, leave out --json"
            ))
        })
    }

    /// Creates the topic, with the broker's defaults, if it does not exist, as Kafka's console producer does.
    async fn topic(&self, cluster: &Cluster) -> Result<Topic, AskError> {
        cluster.ensure_topic(NewTopic::named(&self.topic)).await?;
        cluster.led_topic(&self.topic).await
    }
}

/// Reads the next lines. If none come within [`LINGER`], sends the records that are waiting.
async fn next_chunk(
    lines: &mut Lines,
    cluster: &Cluster,
    producer: &Producer,
    pending: &mut Pending,
) -> Result<Chunk, CliError> {
    let reading = pin!(lines.read());
    if pending.batches.is_empty() {
        return reading.await;
    }
    match select(reading, pin!(reactor::sleep(LINGER))).await {
        Either::Left((chunk, _)) => chunk,
        Either::Right((_, reading)) => {
            let (chunk, sent) = join(reading, send(cluster, producer, pending.take_all())).await;
            sent?;
            chunk
        }
    }
}

/// Sends batches of different partitions at the same time.
async fn send(
    cluster: &Cluster,
    producer: &Producer,
    batches: Vec<(i32, BatchBuilder)>,
) -> Result<(), AskError> {
    let sends = batches
        .into_iter()
        .map(|(partition, batch)| producer.send(cluster, partition, batch));
    try_join_all(sends).await.map(|_| ())
}
