//! `ringlog produce`: writes lines of standard input, or whole files, as records.
//!
//! [`lines`] reads the lines, [`form`] parses them, [`encoding`] applies schemas, [`pending`] collects the records, and [`sender`]
//! sends them. [`files`] reads the files.

mod encoding;
mod files;
mod form;
mod lines;
mod pending;
mod sender;
mod template;

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use client::{Acks, Cluster, NewTopic, Partitioner, Producer, Topic, TransactionOutcome};
use engine::batch::Codec;
use futures_util::future::{Either, select};
use operations::records::{Header, tombstone_warning};

use self::encoding::{Encoding, EncodingFlags};
use self::form::{Entry, Form, resembles_record};
use self::lines::{BYTE_ORDER_MARK, Chunk, Lines, is_blank};
use self::pending::{Collected, Pending};
use self::sender::{Sender, Stopped};
use self::template::Template;
use super::arguments::{AcksArg, parse_codec};
use super::confirm::Confirm;
use super::format::{Unescaped, parse_escaped};
use super::output::progress::{self, Throughput};
use super::target::{Target, on_reactor};
use super::{CliError, output, source_topic};

/// A longer line is sent after all lines before it, and before all lines after it. If the broker refuses it, the user can continue
/// there. Half of the default of `max.message.bytes`.
const LARGE_LINE_BYTES: usize = 512 << 10;
/// How long records wait for more records. Larger: fuller batches of a slow input. Smaller: records arrive
/// sooner.
const LINGER: Duration = Duration::from_millis(5);

/// Write the lines of standard input to a topic, one record per line, or files as one record each.
///
/// A missing topic is created with the broker's defaults, and the command says so.
///
/// Lines end with LF or CRLF. A byte order mark before the first one is ignored.
///
/// A line that cannot be written ends the command. The error names the line, and how many records were written.
#[derive(Debug, Args)]
#[command(mut_arg("json", |json| json.help(HELP_OF_JSON)))]
pub struct Produce {
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// Write the whole content of each file as the value of one record. `-` is standard input.
    #[arg(value_name = "FILE", conflicts_with_all = ["key_separator", "format"])]
    files: Vec<PathBuf>,
    /// The key of each record that has none of its own. Takes the escapes of -K.
    #[arg(long, short, value_name = "KEY", value_parser = parse_escaped)]
    key: Option<Unescaped>,
    /// The text before the first separator of a line is the record's key. A separator inside the quotes or brackets with which
    /// the line begins is an error. With this option, lines are always text, even with --json.
    /// \t, \r, \\ and \xNN are escapes.
    #[arg(long, short = 'K', value_name = "TEXT", value_parser = parse_escaped)]
    key_separator: Option<Unescaped>,
    #[arg(long, short, value_name = "FORMAT", conflicts_with = "key_separator", value_parser = Template::parse, help = HELP_OF_FORMAT)]
    format: Option<Template>,
    /// Add this header to each record; may be repeated. Without `=`, its value is null.
    #[arg(long = "header", short = 'H', value_name = "KEY=VALUE", value_parser = |pair: &str| Header::from_pair(pair.as_bytes()))]
    headers: Vec<Header>,
    /// Write empty values and empty keys as null. In a compacted topic, a null value deletes its key.
    #[arg(long, short = 'Z')]
    tombstones: bool,
    /// Write to this partition only. By default, the hash of the key selects the partition, and records
    /// without a key are spread over all partitions.
    #[arg(long, short, value_name = "N")]
    partition: Option<i32>,
    /// The hash that selects the partition of a key, by librdkafka's names. Java uses murmur2_random, librdkafka and kcat
    /// consistent_random, and Sarama fnv1a_random [default: `partitioner` in the profile, or murmur2_random].
    #[arg(long, value_name = "NAME", conflicts_with = "partition",
        value_parser = PossibleValuesParser::new(Partitioner::ALL.map(Partitioner::name)).try_map(|name| name.parse::<Partitioner>()))]
    partitioner: Option<Partitioner>,
    /// Select the partition by key for JSON records and for %p, too. By default, a JSON record keeps its partition if the topic
    /// has it.
    #[arg(long, conflicts_with = "partition")]
    repartition: bool,
    /// Also write the JSON records that are marked as aborted or undecided. By default, an aborted record is left out, and an undecided
    /// one ends the command.
    #[arg(long)]
    include_uncommitted: bool,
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
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    encoding: EncodingFlags,
}

const HELP_OF_JSON: &str = "Read records as `consume --json` prints them, if the first line that is not blank is one (only \
    `value` must be there), and text otherwise. JSON needs one document on each line. Print the number of records as JSON";

const HELP_OF_FORMAT: &str = "Read each line like this, even with --json: %k key, %v or %s value, %h headers (a=1,b=2), %p partition, \
    %T or %d timestamp, %% a percent sign; %t and %o are skipped. %k{hex}, %v{base64} and %T{iso} change the notation. Takes the \
    escapes of -K. A line that does not fit is an error";

impl Produce {
    pub fn run(mut self) -> Result<(), CliError> {
        let (config, file) = self.target.config_and_file()?;
        let partitioner = match self.partitioner {
            Some(partitioner) => partitioner,
            None => file.partitioner()?.unwrap_or_default(),
        };
        files::check(&self.files)?;
        let records =
            on_reactor(async { self.produce(&Cluster::connect(config).await?, partitioner).await })??;
        output::emit(
            self.target.json,
            || serde_json::json!({"records": records}),
            String::new,
        );
        Ok(())
    }

    async fn produce(&mut self, cluster: &Cluster, partitioner: Partitioner) -> Result<u64, CliError> {
        // first, so that a missing subject creates no topic
        let encoding = self.encoding.load(cluster, &self.topic).await?;
        let encoding = encoding.as_ref();
        self.encode_key(encoding)?;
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
        pending.partitioner = partitioner;
        if !self.files.is_empty() {
            return self
                .send_files(cluster, &topic, encoding, &mut pending, &producer)
                .await;
        }
        let mut lines = Lines::default();
        let form = self.form(&mut lines, encoding).await?;
        let sender = Sender::new(cluster, &producer);
        let mut throughput = Throughput::start(&std::io::stdin());
        let sent = self
            .send_lines(
                cluster,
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
        cluster: &Cluster,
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
        let mut has_skipped = false;
        let mut has_checked = false;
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
                match entry.uncommitted.filter(|_| !self.include_uncommitted) {
                    None => {}
                    Some(TransactionOutcome::Aborted) => {
                        if !std::mem::replace(&mut has_skipped, true) {
                            output::warn(&format!(
                                "records of aborted transactions are left out, first line {line_number}"
                            ));
                        }
                        continue;
                    }
                    // Skipping it would lose a record that commits later, and writing it would commit one that aborts.
                    Some(_) => {
                        let why = format!(
                            "line {line_number} belongs to a transaction that may be aborted: consume with --isolation-level \
                             read_committed, or write it anyway with --include-uncommitted"
                        );
                        sender.stop(line_number, CliError::Usage(why));
                        return Ok(());
                    }
                }
                // Only a warning, because a copy must keep any timestamp.
                if !has_doubted_time
                    && let Some(Err(doubt)) = entry.timestamp_ms.map(operations::bare_time::milliseconds)
                {
                    has_doubted_time = true;
                    output::warn(&format!(
                        "line {line_number} keeps a doubtful timestamp, by which retention works: {doubt}"
                    ));
                }
                if !has_checked && pending.places_tombstone(&entry) {
                    has_checked = true;
                    check_placement(cluster, topic, pending.partitioner).await;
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

    /// Sends one file after the other, so that a failure leaves no gap.
    async fn send_files(
        &self,
        cluster: &Cluster,
        topic: &Topic,
        encoding: Option<&Encoding>,
        pending: &mut Pending,
        producer: &Producer,
    ) -> Result<u64, CliError> {
        let mut has_checked = false;
        let mut send = async |path: &Path| -> Result<(), CliError> {
            let content = files::read(path).await?;
            let value = match encoding.is_some_and(Encoding::has_value) {
                true => content.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&content),
                false
                    if self.target.json
                        && content
                            .split(|byte| *byte == b'\n')
                            .next()
                            .is_some_and(resembles_record) =>
                {
                    let why = "it has records: pass it as standard input, or leave out --json to write it as one value";
                    return Err(CliError::Usage(why.to_owned()));
                }
                false => &content,
            };
            let entry = self
                .entry(topic, &Form::Text(None), encoding, value)
                .map_err(CliError::Usage)?;
            if !has_checked && pending.places_tombstone(&entry) {
                has_checked = true;
                check_placement(cluster, topic, pending.partitioner).await;
            }
            // An empty batch has room for any record.
            let _ = pending.add(&entry, 1);
            for (partition, batch) in pending.take_all() {
                producer.send(cluster, partition, batch.build()?).await?;
            }
            Ok(())
        };
        for (written, path) in (0..).zip(&self.files) {
            send(path).await.map_err(|error| CliError::Explained {
                text: format!(
                    "{}: {error}; {} written before it",
                    path.display(),
                    progress::records(written)
                ),
                cause: Box::new(error),
            })?;
        }
        producer.flush(cluster).await?;
        Ok(self.files.len() as u64)
    }

    /// Applies `--tombstones` and the key's schema to `--key`, once for all records.
    fn encode_key(&mut self, encoding: Option<&Encoding>) -> Result<(), CliError> {
        let key = self
            .key
            .take()
            .filter(|key| !(self.tombstones && key.0.is_empty()));
        let mut entry = Entry {
            key: key.map(|key| Cow::Owned(key.0)),
            value: None,
            ..Entry::text(None, &[])
        };
        if let Some(encoding) = encoding {
            encoding
                .encode(&mut entry)
                .map_err(|why| CliError::Usage(format!("--key gives no record: {why}")))?;
        }
        self.key = entry.key.map(|key| Unescaped(key.into_owned()));
        if self.key.is_none() && !self.files.is_empty() && encoding.is_some_and(Encoding::has_key) {
            return Err(CliError::Usage(
                "the files have no keys to encode: add --key".to_owned(),
            ));
        }
        Ok(())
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
        if let (None, Some(key)) = (&entry.key, &self.key) {
            entry.key = Some(Cow::Owned(key.0.clone()));
        }
        entry.headers.extend_from_slice(&self.headers);
        Ok(entry)
    }

    async fn form(&self, lines: &mut Lines, encoding: Option<&Encoding>) -> Result<Form, CliError> {
        if let Some(template) = &self.format {
            return Ok(Form::Fields(template.clone()));
        }
        let has_keys = self.target.json || self.key_separator.is_some() || self.key.is_some();
        if !has_keys && encoding.is_some_and(Encoding::has_key) {
            let advice =
                "the lines have no keys to encode: add -K, --format or --json, or give one with --key";
            return Err(CliError::Usage(advice.to_owned()));
        }
        if !self.target.json || self.key_separator.is_some() {
            return Ok(Form::Text(
                self.key_separator.clone().map(|separator| separator.0),
            ));
        }
        let first_line = lines.peek().await?.unwrap_or_default();
        Form::require_json_lines(&first_line)
            .map_err(|why| CliError::Usage(format!("{why}; to write the lines as text, leave out --json")))?;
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
    async fn topic(&self, cluster: &Cluster) -> Result<Topic, CliError> {
        let name = &self.topic;
        if !cluster.has_topic(name).await? {
            let meant = source_topic::misspelled(cluster, name).await;
            if let Some(meant) = &meant {
                self.confirm
                    .ask(cluster, &format!("There is a topic {meant}. Create topic {name}"))?;
            }
            cluster.ensure_topic(NewTopic::named(name)).await?;
            match meant {
                Some(meant) => output::warn(&format!("created topic {name}; did you mean {meant}?")),
                None => output::note(&format!("ringlog: created topic {name}")),
            }
        }
        Ok(cluster.led_topic(name).await?)
    }
}

async fn check_placement(cluster: &Cluster, topic: &Topic, partitioner: Partitioner) {
    if let Some(warning) = tombstone_warning(cluster, topic, partitioner).await {
        output::warn(&warning);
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
