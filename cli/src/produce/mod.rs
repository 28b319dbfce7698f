//! `ringlog produce`: writes lines of standard input as records.
//!
//! [`lines`] reads the lines, [`form`] parses them, [`encoding`] applies schemas, [`pending`] collects the records, and [`sender`]
//! sends them.

mod encoding;
mod form;
mod lines;
mod pending;
mod sender;
mod template;

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use client::{Acks, AskError, Cluster, NewTopic, Producer, Topic};
use engine::batch::Codec;
use futures_util::future::{Either, select};
use operations::records::Header;

use self::encoding::{Encoding, EncodingFlags};
use self::form::{Entry, Form};
use self::lines::{Chunk, Lines, is_blank};
use self::pending::{Collected, Pending};
use self::sender::{Sender, Stopped};
use self::template::Template;
use super::arguments::{AcksArg, parse_codec};
use super::format::{Unescaped, parse_escaped};
use super::output::progress::Throughput;
use super::target::Target;
use super::{CliError, output};

/// A longer line is sent after all lines before it, and before all lines after it. If the broker refuses it, the user can continue
/// there. Half of the default of `max.message.bytes`.
const LARGE_LINE_BYTES: usize = 512 << 10;
/// How long records wait for more records. Larger: fuller batches of a slow input. Smaller: records arrive
/// sooner.
const LINGER: Duration = Duration::from_millis(5);

/// Write the lines of standard input to a topic, one record per line.
///
/// Lines end with LF or CRLF. A byte order mark before the first one is ignored.
///
/// A line that cannot be written ends the command. The error names the line, and how many records were written.
#[derive(Debug, Args)]
#[command(mut_arg("json", |json| json.help(HELP_OF_JSON)))]
pub struct Produce {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// The text before the first separator of a line is the record's key. With this option, lines are always
    /// text, even with --json. \t, \r, \\ and \xNN are escapes.
    #[arg(long, short = 'K', value_name = "TEXT", value_parser = parse_escaped)]
    key_separator: Option<Unescaped>,
    #[arg(long, short, value_name = "FORMAT", conflicts_with = "key_separator", value_parser = Template::parse, help = HELP_OF_FORMAT)]
    format: Option<Template>,
    /// Add this header to each record; may be repeated. Without `=`, its value is null.
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE")]
    headers: Vec<String>,
    /// Write empty values and empty keys as null. In a compacted topic, a null value deletes its key.
    #[arg(long, short = 'Z')]
    tombstones: bool,
    /// Write to this partition only. By default, the hash of the key selects the partition, and records
    /// without a key are spread over all partitions.
    #[arg(long, short, value_name = "N")]
    partition: Option<i32>,
    /// Select the partition by key for JSON records and for %p, too. By default, a JSON record keeps its partition if the topic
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
    /// faster. One above the topic's max.message.bytes is sent again in parts.
    #[arg(long, value_name = "BYTES", default_value_t = 512 << 10, value_parser = clap::value_parser!(u32).range(1..))]
    batch_bytes: u32,
    /// Send without a producer id. A batch that is retried after a lost response can then be stored twice.
    #[arg(long)]
    not_idempotent: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    encoding: EncodingFlags,
}

const HELP_OF_JSON: &str = "Read records as `consume --json` prints them, if the first line that is not blank is one (only \
    `value` must be there), and text otherwise. Print the number of records as JSON";

const HELP_OF_FORMAT: &str = "Read each line like this, even with --json: %k key, %v or %s value, %h headers (a=1,b=2), %p partition, \
    %T or %d timestamp, %% a percent sign; %t and %o are skipped. %k{hex}, %v{base64} and %T{iso} change the notation. Takes the \
    escapes of -K. A line that does not fit is an error";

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
        // first, so that a missing subject creates no topic
        let encoding = self.encoding.load(cluster, &self.topic).await?;
        let encoding = encoding.as_ref();
        let topic = self.topic(cluster).await?;
        if let Some(partition) = self.partition {
            topic.partition(partition)?;
        }
        let partitions: Vec<i32> = match self.partition {
            Some(partition) => vec![partition],
            None => topic.indexes(),
        };
        let acks = Acks::from(self.acks);
        // like Kafka's clients, use idempotence only with acks=all
        let producer = match acks {
            Acks::All if !self.not_idempotent => Producer::idempotent(cluster, topic.clone()).await?,
            _ => Producer::plain(topic.clone(), acks),
        };
        producer.connect(cluster).await;
        let mut pending = Pending::new(partitions, self.compression, self.batch_bytes as usize)
            .starting_at(reactor::random_u64());
        let mut lines = Lines::default();
        let form = self.form(&mut lines, encoding).await?;
        let sender = Sender::new(cluster, &producer);
        let mut throughput = Throughput::start(&std::io::stdin());
        let sent = self
            .send_lines(
                &topic,
                &form,
                encoding,
                lines,
                &mut pending,
                &sender,
                &mut throughput,
            )
            .await;
        if sent.is_ok() {
            // the sender keeps a failure
            let _ = sender.send(pending.take_all()).await;
        }
        let flushed = producer.flush(cluster).await;
        let records = sender.finish(pending.batches.values().map(Collected::first_line).min())?;
        flushed?;
        throughput.finish();
        Ok(records)
    }

    /// Reads until the input ends or has an invalid line. The last records stay in `pending`.
    async fn send_lines(
        &self,
        topic: &Topic,
        form: &Form,
        encoding: Option<&Encoding>,
        mut lines: Lines,
        pending: &mut Pending,
        sender: &Sender<'_>,
        throughput: &mut Throughput,
    ) -> Result<(), Stopped> {
        let mut may_be_misread = self.target.json && *form == Form::Text(None) && encoding.is_none();
        // With --tombstones, an empty line may be a record.
        let skips_blanks =
            *form == Form::Json || (encoding.is_some_and(Encoding::has_value) && !self.tombstones);
        let mut line_number = 0_u64;
        let mut has_doubted_time = false;
        loop {
            let chunk = match next_chunk(&mut lines, sender, pending).await? {
                Ok(chunk) if chunk.is_end => return Ok(()),
                Ok(chunk) => chunk,
                Err(error) => {
                    let (text, cause) = (format!("line {}: {error}", line_number + 1), Box::new(error));
                    sender.stop(line_number + 1, CliError::Explained { text, cause });
                    return Ok(());
                }
            };
            for line in chunk.lines() {
                line_number += 1;
                if skips_blanks && is_blank(line) {
                    continue;
                }
                if may_be_misread && matches!(line.trim_ascii_start().first(), Some(b'{' | b'[')) {
                    may_be_misread = false;
                    output::warn(&format!(
                        "line {line_number} looks like JSON, but each line is written as the text of a value: the first one is \
                         not a record like {{\"key\":\"k\",\"value\":\"v\"}}"
                    ));
                }
                let entry = match self.entry(topic, form, encoding, line) {
                    Ok(entry) => entry,
                    Err(why) => {
                        let why = format!("line {line_number} of the input is not a record: {why}");
                        sender.stop(line_number, CliError::Usage(why));
                        return Ok(());
                    }
                };
                // Only a warning, because a copy must keep any timestamp.
                if !has_doubted_time
                    && let Some(Err(doubt)) = entry.timestamp_ms.map(operations::bare_time::milliseconds)
                {
                    has_doubted_time = true;
                    output::warn(&format!(
                        "line {line_number} keeps a doubtful timestamp, by which retention works: {doubt}"
                    ));
                }
                let is_large = line.len() > LARGE_LINE_BYTES;
                if is_large {
                    sender.send(pending.take_all()).await?;
                }
                while !pending.add(&entry, line_number) {
                    sender.send(pending.take_full()).await?;
                }
                if is_large {
                    sender.send(pending.take_all()).await?;
                }
                throughput.add(line.len());
            }
        }
    }

    /// The record of a line, with what the flags add.
    fn entry<'a>(
        &self,
        topic: &Topic,
        form: &Form,
        encoding: Option<&Encoding>,
        line: &'a [u8],
    ) -> Result<Entry<'a>, String> {
        let mut entry = match (form, encoding) {
            (Form::Json, Some(encoding)) => encoding.read_record(line)?,
            _ => form.read(line)?,
        };
        if self.repartition || self.partition.is_some() {
            entry.partition = None;
        }
        if let (Form::Fields(_), Some(partition)) = (form, entry.partition) {
            topic.partition(partition).map_err(|error| error.to_string())?;
        }
        if self.tombstones {
            entry.key.take_if(|key| key.is_empty());
            entry.value.take_if(|value| value.is_empty());
        }
        if let Some(encoding) = encoding.filter(|_| *form != Form::Json) {
            encoding.encode(&mut entry)?;
        }
        let headers = self.headers.iter().map(|pair| Header::from_pair(pair.as_bytes()));
        entry.headers.extend(headers);
        Ok(entry)
    }

    async fn form(&self, lines: &mut Lines, encoding: Option<&Encoding>) -> Result<Form, CliError> {
        if let Some(template) = &self.format {
            return Ok(Form::Fields(template.clone()));
        }
        if !self.target.json && self.key_separator.is_none() && encoding.is_some_and(Encoding::has_key) {
            let advice = "the lines have no keys to encode: add -K, --format or --json";
            return Err(CliError::Usage(advice.to_owned()));
        }
        if !self.target.json || self.key_separator.is_some() {
            return Ok(Form::Text(
                self.key_separator.clone().map(|separator| separator.0),
            ));
        }
        let first_line = lines.peek().await?.unwrap_or_default();
        match encoding {
            Some(_) if Encoding::is_record(&first_line) => return Ok(Form::Json),
            Some(_) => return Ok(Form::Text(None)),
            None => {}
        }
        Form::detect(&first_line).map_err(|why| {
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
    sender: &Sender<'_>,
    pending: &mut Pending,
) -> Result<Result<Chunk, CliError>, Stopped> {
    let reading = pin!(lines.read());
    if pending.batches.is_empty() {
        return Ok(reading.await);
    }
    match select(reading, pin!(reactor::sleep(LINGER))).await {
        Either::Left((chunk, _)) => Ok(chunk),
        Either::Right((_, reading)) => {
            // the read goes on meanwhile, on its own thread
            sender.send(pending.take_all()).await?;
            Ok(reading.await)
        }
    }
}
