//! `ringlog consume`: prints the records of topics, with or without a consumer group.

mod decoding;
mod grouped;
mod printer;
mod standalone;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::IsTerminal;
use std::time::Duration;

use clap::{Args, ValueEnum};
use client::{AskError, Cluster, FetchConfig, Isolation, Reader, Topic};
use operations::Error;
use operations::records::{
    Case, FieldFilter, Filter, Matcher, OffsetTarget, Ranges, TextSearch, parse_offset_target, parse_start,
};
use operations::schema::{Decoder, Parts, Registry};
use regex::Regex;
use types::LeanSort;

use self::printer::{Form, Printer};
use crate::format::{Format, Unescaped, parse_escaped};
use crate::request::one_of;
use crate::source_topic::{self, IfMissing};
use crate::target::Target;
use crate::{CliError, output};

/// Print the records of topics, until Ctrl-C or a given end.
#[derive(Debug, Args)]
pub struct Consume {
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    /// Each TOPIC is a regular expression for whole names. It selects among the topics that exist at the start, except internal ones.
    #[arg(long, short)]
    regex: bool,
    /// Where to start in each partition: earliest, latest, an offset, the last N records (-10), an age (-90s, -15m, -1h, -7d), or a
    /// past time (2026-01-31T13:00+01:00, in UTC without a zone, or @ms since the epoch). With --group, this applies only to partitions
    /// without a committed offset.
    #[arg(long, short = 'o', value_name = "WHERE", default_value = "earliest", allow_hyphen_values = true, value_parser = parse_start)]
    from: OffsetTarget,
    /// Stop before this position, or at the current end if that comes first. It is written as for --from.
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true, value_parser = parse_offset_target)]
    until: Option<OffsetTarget>,
    /// Only these partitions.
    #[arg(long = "partition", short, value_name = "N", conflicts_with = "group")]
    partitions: Vec<i32>,
    /// Only records with this key. All partitions are searched, because producers differ in where they put a key. Takes the escapes
    /// of -K, or the key as the web console shows it.
    #[arg(long, value_name = "KEY", conflicts_with = "group")]
    key: Option<String>,
    /// Only records with this text in their key, their value, or the name or value of a header. Upper and lower case differ.
    #[arg(long, value_name = "TEXT", conflicts_with = "group")]
    contains: Option<String>,
    /// Like --contains, but as the web console searches: it ignores case and the spaces between JSON's tokens, and also looks at the
    /// JSON of records that name a schema of the registry.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["group", "contains"])]
    search: Option<String>,
    /// With --search, upper and lower case differ.
    #[arg(long, requires = "search")]
    match_case: bool,
    #[arg(long = "filter", value_name = "CONDITIONS", conflicts_with = "group", help = HELP_OF_FILTER)]
    filters: Vec<FieldFilter>,
    /// Only these offsets of these partitions, like 0:100-150,3:7-9. The second offset of each range is left out, as with --until.
    #[arg(long, value_name = "PARTITION:FROM-UNTIL,...", conflicts_with_all = ["from", "until", "partitions", "group"])]
    ranges: Option<Ranges>,
    /// read_committed (or committed) leaves out aborted transactions, and stops before an open one. read_uncommitted (or all) prints
    /// every record, and marks aborted ones in JSON and on a terminal. The default is read_uncommitted, except that JSON in a pipe or
    /// file waits up to five seconds for the outcome of an open transaction.
    #[arg(long, value_enum, value_name = "LEVEL")]
    isolation_level: Option<IsolationArg>,
    /// Join this consumer group: share its partitions, and commit the offsets of printed records.
    #[arg(long, short, value_name = "GROUP")]
    group: Option<String>,
    /// Stop after this number of records.
    #[arg(long, short = 'n', value_name = "N")]
    count: Option<u64>,
    /// Stop at the current end of the topic.
    #[arg(long, short = 'e')]
    to_end: bool,
    /// Also print the key, followed by this text. \t, \n, \r, \\ and \xNN are escapes.
    #[arg(long, short = 'K', value_name = "TEXT", value_parser = parse_escaped)]
    key_separator: Option<Unescaped>,
    #[arg(long, short, value_name = "FORMAT", conflicts_with_all = ["json", "key_separator"], value_parser = Format::parse, help = HELP_OF_FORMAT)]
    format: Option<Format>,
    /// Print keys and values that name a schema of the registry as JSON; --key and --contains then also look at that JSON. A record
    /// that cannot be decoded is printed as it is, with a warning, and the exit code at the end is 1.
    #[arg(long, short = 'd', value_parser = one_of::<Parts>(), value_name = "PARTS", num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    decode: Option<Parts>,
    /// The records have ids of this context of the registry. Each context counts its own ids [default: the context
    /// in which TOPIC-key or TOPIC-value has the id, or else the default context].
    #[arg(long, value_name = "NAME", requires = "decode")]
    schema_context: Option<String>,
    /// With --json, each record is one JSON object: topic, partition, offset, timestamp, key, value, headers.
    #[command(flatten)]
    target: Target,
    /// Whether --search or --filter uses the cluster's registry. They then see keys and values, whatever --decode prints.
    #[arg(skip)]
    decodes_to_match: Cell<bool>,
}

const HELP_OF_FILTER: &str = "Only records whose fields meet these conditions, like 'status=paid amount>100', in JSON or by a schema of \
    the registry. Operators: = and != (ignore case), == and !== (exact), < <= > >=, ~ and !~ (contains). Paths: customer.name, \
    items[0].sku, key, key.id, header.NAME, value. `or` separates alternatives. May be repeated";

const HELP_OF_FORMAT: &str = "Print each record like this, as kcat does: %t topic, %p partition, %o offset, %k key, %v or %s value, \
    %h headers, %T or %d timestamp, %K and %V (or %S) the lengths of key and value (-1 for null), %R that of the value in four bytes, \
    %% a percent sign. %k{hex}, %v{base64} and %T{iso} change the notation. Takes the escapes of -K; end it with \\n";

/// Kafka Streams commits a transaction every 100 ms. A much longer wait for a hanging one would look like a stuck command.
const TRANSACTION_WAIT: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy, ValueEnum)]
enum IsolationArg {
    #[value(name = "read_uncommitted", alias = "all")]
    Uncommitted,
    #[value(name = "read_committed", alias = "committed")]
    Committed,
}

impl Consume {
    pub fn run(self) -> Result<(), CliError> {
        // The reader of standard output can stop reading for ever, as a pager does.
        reactor::end_when_stuck();
        let separator = self.key_separator.as_ref().map(|separator| &separator.0[..]);
        let form = match self.target.json {
            true => Form::Json,
            false => Form::Text(self.format.clone().unwrap_or_else(|| Format::line(separator))),
        };
        let matcher = self.matcher();
        let outcome = self.target.run(async |cluster| {
            self.choose_decoding(&cluster).await?;
            let decoder = self.decoder();
            let filter = self.filter(&matcher, decoder.as_ref());
            let printer = Printer::new(form, filter, self.decode, self.count);
            let topics = self.topics(&cluster).await?;
            match &self.group {
                None => standalone::consume(&cluster, &self, &topics, printer).await,
                Some(group) => grouped::consume(&cluster, &self, &topics, group, printer).await,
            }
        });
        if let Some(warning) = matcher.warning() {
            output::warn(&warning);
        }
        outcome
    }

    /// Without schemas, a filter would silently find nothing in Avro and Protobuf. So it uses the registry if there is one.
    async fn choose_decoding(&self, cluster: &Cluster) -> Result<(), Error> {
        let wants_schemas = self.search.is_some() || !self.filters.is_empty();
        if self.decode.is_none() && !wants_schemas {
            return Ok(());
        }
        match Registry(cluster).require().await {
            Err(error) if self.decode.is_some() => return Err(error),
            Err(Error::Ask(AskError::NoRegistry(_))) => {}
            // If the registry fails, records without a schema can still be searched, and the others cause a warning.
            _ => self.decodes_to_match.set(wants_schemas),
        }
        Ok(())
    }

    fn isolation(&self) -> Isolation {
        match self.isolation_level {
            None | Some(IsolationArg::Uncommitted) => Isolation::ReadUncommitted,
            Some(IsolationArg::Committed) => Isolation::ReadCommitted,
        }
    }

    /// `produce --json` stops at an undecided record. Without a wait, nearly every new record of a transactional producer would be one.
    fn reader(&self) -> Reader {
        let reader = Reader::new(self.isolation(), FetchConfig::default());
        match self.target.json && self.isolation_level.is_none() && !std::io::stdout().is_terminal() {
            true => reader.waiting_for_transactions(TRANSACTION_WAIT),
            false => reader,
        }
    }

    fn decoder(&self) -> Option<Decoder> {
        let parts = self
            .decodes_to_match
            .get()
            .then_some(Parts::All)
            .or(self.decode)?;
        Some(Decoder::new(parts).in_context(self.schema_context.as_deref()))
    }

    fn matcher(&self) -> Matcher {
        let case = if self.match_case {
            Case::Match
        } else {
            Case::Ignore
        };
        let shown = self
            .search
            .as_deref()
            .map(|text| TextSearch::as_shown(text, case));
        let text = shown.or_else(|| self.contains.as_deref().map(TextSearch::exact));
        Matcher::new(self.key.as_deref(), text, self.filters.clone())
    }

    fn filter<'a>(&self, matcher: &'a Matcher, decoder: Option<&'a Decoder>) -> Filter<'a> {
        Filter {
            isolation: self.isolation(),
            matcher: Some(matcher),
            decoder,
        }
    }

    /// `None`: the command waits for new records for ever.
    fn end(&self) -> Option<OffsetTarget> {
        self.until.or(self.to_end.then_some(OffsetTarget::Latest))
    }

    /// Each topic once, however many arguments name it.
    async fn topics(&self, cluster: &Cluster) -> Result<Vec<Topic>, CliError> {
        let mut topics = Vec::new();
        let all = match self.regex {
            true => cluster.topics(None).await?,
            false => Vec::new(),
        };
        for name in &self.topics {
            match self.regex {
                true => topics.extend(matching(name, &all)?),
                false => topics.push(source_topic::find(cluster, name, IfMissing::Wait).await?),
            }
        }
        topics.lean_sort_by(|a, b| a.name.cmp(&b.name));
        topics.dedup_by(|a, b| a.name == b.name);
        Ok(topics)
    }

    /// Adds partitions of a topic to the reader. Those without a committed offset start at `--from`.
    async fn assign(
        &self,
        cluster: &Cluster,
        reader: &mut Reader,
        topic: &Topic,
        partitions: &[i32],
        committed: impl Fn(i32) -> Option<i64>,
    ) -> Result<(), AskError> {
        let matcher = self.matcher();
        // Counting all records needs no schema.
        let decoder = self.decoder().filter(|_| !matcher.takes_all());
        let filter = self.filter(&matcher, decoder.as_ref());
        let mut new = partitions.to_vec();
        new.retain(|partition| committed(*partition).is_none());
        let mut starts = self.from.offsets(cluster, topic, &new, filter).await?;
        starts.extend(
            partitions
                .iter()
                .filter_map(|partition| Some((*partition, committed(*partition)?))),
        );
        let ends = match self.end() {
            Some(end) => end.ends(cluster, topic, partitions, filter).await?,
            None => BTreeMap::new(),
        };
        for (partition, start) in starts {
            let end = ends.get(&partition).copied().unwrap_or(Reader::ENDLESS);
            reader.add(topic, partition, start..end);
        }
        Ok(())
    }
}

fn matching(pattern: &str, topics: &[Topic]) -> Result<Vec<Topic>, CliError> {
    let whole = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
    let whole = whole.map_err(|error| {
        // the lines before the last one draw the position
        let reason = error.to_string();
        let reason = reason
            .lines()
            .last()
            .unwrap_or_default()
            .trim_start_matches("error: ");
        CliError::Usage(format!("invalid regular expression {pattern}: {reason}"))
    })?;
    let matches = |topic: &&Topic| !topic.is_internal && whole.is_match(&topic.name);
    let found: Vec<Topic> = topics.iter().filter(matches).cloned().collect();
    match found.is_empty() {
        true => Err(CliError::Usage(format!(
            "no topic matches {pattern}; the expression must match the whole name, like orders-.*"
        ))),
        false => Ok(found),
    }
}
