//! The command line of `compare`.

use super::broker::Contender;
use super::row::Row;
use crate::shell::Done;
use std::path::PathBuf;
use std::time::Duration;

pub const USAGE: &str = "\
usage: cargo xtask compare [ROW]... [OPTION]...

sets of rows:
  summary             the rows of README.md and docs/reference/performance.md (default; under 35 minutes)
  spread              6x63 6x15 6x1000 100x63 100x15 1000x2 (partitions x records a batch)
  all                 every row (some two hours)

rows of the summary:
  6x63 6x15 6x1000 lz4 6x63-tls perf-test 100x63 100x15 100-paced beside 1000x2 1000-paced
  6x63-new 100x63-new page-cache small latency light consume first-read returning
  sustained (needs root) ram-disk replicas recover disk
other rows:
  produce batches behind cold neighbour partitions restart idle start
  groups transactions tls permissions ceiling

  --quick             small data and short runs, to test the command; the figures mean nothing
  --rounds N          interleaved rounds, of which the table has the median (default 3; without this option,
                      the summary begins no second or third round after 30 minutes)
  --target BROKER     ringlog, kafka or both (default both)
  --against FILE      compare with this ringlog instead of Kafka; its column is `other`
  --against-set K=V   a property of that ringlog, e.g. ringlog.io.backend=epoll; without --against, it is the same build
  --set K=V           a property of every ringlog
  --data-dir DIR      data directories of the brokers (default: the folder for temporary files)
  --loop-image SIZE   measure each row also on a default ext4 of that size (e.g. 40G) in a file, loop-mounted (root)
  --binary FILE       the ringlog for broker and load (default: build the profile dist)
  --perf              profile the broker during the measurement, and count its system calls afterwards
  --write             write the summary into docs/reference/performance.md and README.md

All figures go to target/compare/compare.md. A ratio is ringlog's figure divided by the other broker's.";

/// Leaves five of the summary's 35 minutes for the first rounds of its last rows.
const SUMMARY_LATE_AFTER: Duration = Duration::from_secs(30 * 60);

#[derive(Debug)]
pub struct Options {
    pub rows: Vec<Row>,
    pub scale: Scale,
    pub rounds: usize,
    /// After this time, the remaining rows get one round only.
    pub late_after: Option<Duration>,
    pub contenders: Vec<Contender>,
    /// Properties of every ringlog.
    pub settings: Vec<String>,
    /// Program and further properties of [`Contender::Other`].
    pub other_binary: Option<PathBuf>,
    pub other_settings: Vec<String>,
    pub data_dir: PathBuf,
    pub loop_image: Option<String>,
    pub binary: Option<PathBuf>,
    pub perf: bool,
    pub write: bool,
    /// The command line as typed, for the report.
    pub line: String,
}

/// Amounts of data, and durations.
#[derive(Debug, Clone)]
pub struct Scale {
    pub is_quick: bool,
    /// The warm-up repeats its load for this long, until the figures of the last windows agree.
    pub warm_window: Duration,
    /// The shortest warm-up. A JVM compiles code that runs often: Kafka 4.3.1 became faster for 70 s, sometimes in steps.
    pub warm_min: Duration,
    pub warm_max: Duration,
    pub measured: Duration,
    /// The longest warm-up of a JVM that takes turns. Each row then warms it further.
    pub shared_warm_max: Duration,
    /// A turn has a part that is not measured, and then the measured one.
    pub turn_warm: Duration,
    pub turn: Duration,
    /// Bytes that a topic of spread batches retains.
    pub kept_bytes: u64,
    /// Amount of data in the row `consume`. A backlog has half of it.
    pub recent_bytes: u64,
    /// Records of a run of `kafka-producer-perf-test`.
    pub perf_test_records: u64,
    /// Time of each measurement of `ringlog bench disk`.
    pub disk_each: Duration,
    /// Pause after deletions, until the disk is idle.
    pub settle: Duration,
    /// Pause before each broker, until the host has taken free memory back.
    pub memory_settles: Duration,
    /// Amount of data that consumers read.
    pub read_bytes: u64,
    /// How far the consumer of the row `behind` starts behind the producers.
    pub lag: Duration,
    /// Sizes of the logs in the restart row.
    pub restart_bytes: [u64; 2],
    pub partitions: u32,
    pub idle_partitions: u32,
    pub group_members: u32,
}

impl Scale {
    fn full() -> Scale {
        Scale {
            is_quick: false,
            warm_window: Duration::from_secs(5),
            warm_min: Duration::from_secs(70),
            warm_max: Duration::from_secs(120),
            measured: Duration::from_secs(10),
            shared_warm_max: Duration::from_secs(90),
            turn_warm: Duration::from_secs(1),
            turn: Duration::from_secs(4),
            kept_bytes: 2 << 30,
            recent_bytes: 2_000_000_000,
            perf_test_records: 300_000,
            disk_each: Duration::from_millis(500),
            settle: Duration::from_secs(5),
            memory_settles: Duration::from_secs(60),
            read_bytes: 5_000_000_000,
            lag: Duration::from_secs(60),
            restart_bytes: [1_000_000_000, 10_000_000_000],
            partitions: 1_000,
            idle_partitions: 9_999, // Kafka creates a topic and its partitions with at most 10,000 metadata records
            group_members: 1_000,
        }
    }

    fn quick() -> Scale {
        Scale {
            is_quick: true,
            warm_window: Duration::from_millis(500),
            warm_min: Duration::ZERO,
            warm_max: Duration::from_secs(3),
            measured: Duration::from_secs(2),
            shared_warm_max: Duration::ZERO,
            turn_warm: Duration::from_millis(200),
            turn: Duration::from_millis(500),
            kept_bytes: 32 << 20,
            recent_bytes: 100_000_000,
            perf_test_records: 20_000,
            disk_each: Duration::from_millis(50),
            settle: Duration::from_millis(500),
            memory_settles: Duration::ZERO,
            read_bytes: 200_000_000,
            lag: Duration::from_secs(3),
            restart_bytes: [50_000_000, 200_000_000],
            partitions: 100,
            idle_partitions: 200,
            group_members: 50,
        }
    }
}

impl Options {
    pub fn parse(arguments: &[String]) -> Done<Options> {
        let mut options = Options {
            rows: Vec::new(),
            scale: Scale::full(),
            rounds: 0,
            late_after: None,
            contenders: vec![Contender::Ringlog, Contender::Kafka],
            settings: Vec::new(),
            other_binary: None,
            other_settings: Vec::new(),
            data_dir: std::env::temp_dir(),
            loop_image: None,
            binary: None,
            perf: false,
            write: false,
            line: ["cargo xtask compare"]
                .into_iter()
                .chain(arguments.iter().map(String::as_str))
                .collect::<Vec<_>>()
                .join(" "),
        };
        let mut left = arguments.iter();
        while let Some(argument) = left.next() {
            let mut value = || {
                let missing = || format!("{argument} needs a value\n\n{USAGE}");
                left.next().cloned().ok_or_else(missing)
            };
            match argument.as_str() {
                "help" | "--help" => return Err(USAGE.to_owned()),
                "--quick" => options.scale = Scale::quick(),
                "--rounds" => {
                    let text = value()?;
                    let rounds = text.parse().ok().filter(|rounds| (1..=100).contains(rounds));
                    options.rounds = rounds.ok_or_else(|| format!("--rounds {text}: expected 1 to 100"))?;
                }
                "--target" => {
                    options.contenders = match value()?.as_str() {
                        "ringlog" => vec![Contender::Ringlog],
                        "kafka" => vec![Contender::Kafka],
                        "both" => vec![Contender::Ringlog, Contender::Kafka],
                        other => return Err(format!("--target {other}: expected ringlog, kafka or both")),
                    }
                }
                "--data-dir" => options.data_dir = options.path(&value()?, "DIR")?,
                "--loop-image" => options.loop_image = Some(value()?),
                "--binary" => options.binary = Some(options.path(&value()?, "FILE")?),
                "--against" => options.other_binary = Some(options.path(&value()?, "FILE")?),
                "--against-set" => options.other_settings.push(property(value()?)?),
                "--set" => options.settings.push(property(value()?)?),
                "--perf" => options.perf = true,
                "--write" => options.write = true,
                name => match Row::named(name) {
                    Some(rows) => options.rows.extend(rows),
                    None => return Err(format!("{name}: no such row or option\n\n{USAGE}")),
                },
            }
        }
        options.completed()
    }

    /// Adds the defaults that depend on other options, and rejects contradictions.
    fn completed(mut self) -> Done<Options> {
        if self.rows.is_empty() {
            self.rows = Row::summary();
        }
        let bases: Vec<Row> = self.rows.iter().filter_map(|row| row.paced_by()).collect();
        self.rows.extend(bases);
        self.rows.sort();
        self.rows.dedup();
        if self.rounds == 0 {
            let is_plain_summary = self.rows == Row::summary() && !self.perf && self.loop_image.is_none();
            self.late_after = is_plain_summary.then_some(SUMMARY_LATE_AFTER);
            self.rounds = if self.scale.is_quick { 1 } else { 3 };
        }
        if self.other_binary.is_some() || !self.other_settings.is_empty() {
            if self.contenders.len() == 1 {
                return Err("--against and --against-set compare two brokers: leave out --target".into());
            }
            self.contenders = vec![Contender::Ringlog, Contender::Other];
        }
        let is_summary = Row::summary().iter().all(|row| self.rows.contains(row))
            && self.contenders == [Contender::Ringlog, Contender::Kafka];
        if self.write && (!is_summary || self.scale.is_quick || self.perf || self.loop_image.is_some()) {
            return Err("--write needs the whole summary with ringlog and Kafka, without --quick, --perf and --loop-image".into());
        }
        Ok(self)
    }

    /// Makes a path absolute, because programs run in the repository's root. Documents name no path of this machine, so the line
    /// gets a placeholder.
    fn path(&mut self, path: &str, placeholder: &str) -> Done<PathBuf> {
        let words = self
            .line
            .split(' ')
            .map(|word| if word == path { placeholder } else { word });
        self.line = words.collect::<Vec<_>>().join(" ");
        std::path::absolute(path).map_err(|why| format!("{path}: {why}"))
    }

    /// The brokers that a row measures.
    pub fn contenders_of(&self, row: Row) -> Vec<Contender> {
        let all = self.contenders.iter().copied();
        match row {
            Row::Ceiling => vec![Contender::Ceiling],
            Row::Disk => all.take(1).collect(),
            Row::Replicas | Row::Behind | Row::Permissions => all.filter(|who| who.is_ringlog()).collect(),
            _ => all.collect(),
        }
    }
}

fn property(text: String) -> Done<String> {
    match text.contains('=') {
        true => Ok(text),
        false => Err(format!("invalid property \"{text}\": expected KEY=VALUE")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Done<Options> {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Options::parse(&words)
    }

    /// If a misspelt option were ignored, the run would measure something else for an hour.
    #[test]
    fn unknown_options_are_rejected() {
        for wrong in [
            "--fast",
            "produse",
            "--rounds",
            "--rounds 0",
            "--target rabbit",
            "--quick --write",
            "small --write",
            "--against old --write",
            "--against old --target kafka",
            "--against-set epoll",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        let options = parse("small --target ringlog restart --rounds 5").expect("a good line");
        assert_eq!(options.rows, [Row::Small, Row::Restart]);
        assert_eq!(
            (options.rounds, options.contenders),
            (5, vec![Contender::Ringlog])
        );
        assert_eq!(parse("--write").expect("a good line").rows, Row::summary());
        assert_eq!(parse("--quick").expect("a good line").rounds, 1);
    }

    #[test]
    fn only_the_default_rounds_of_the_summary_have_a_time_limit() {
        let is_limited = |line| parse(line).expect("a good line").late_after.is_some();
        assert_eq!(
            ["", "summary --write", "--rounds 3", "all"].map(is_limited),
            [true, true, false, false]
        );
    }

    /// A paced row has no rate without the row at full speed.
    #[test]
    fn rows_are_completed_and_ordered() {
        let options = parse("small 1000-paced small").expect("a good line");
        assert_eq!(options.rows, [Row::Spread1000x2, Row::Paced1000, Row::Small]);
    }

    #[test]
    fn a_second_ringlog_replaces_kafka() {
        for line in ["--against builds/old", "--against-set ringlog.io.backend=epoll"] {
            let options = parse(line).expect("a good line");
            assert_eq!(
                options.contenders_of(Row::Behind),
                [Contender::Ringlog, Contender::Other]
            );
            assert!(!options.line.contains("builds"));
        }
    }

    #[test]
    fn the_usage_names_every_row() {
        for row in Row::named("all").expect("a set") {
            assert!(USAGE.split_whitespace().any(|word| word == row.name()), "{row:?}");
        }
    }
}
