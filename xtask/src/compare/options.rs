//! The command line of `compare`.

use super::broker::{CACHE_BYTES_PER_SHARD, Contender};
use super::case::Disk;
use super::row::Row;
use super::suite::Suite;
use crate::shell::Done;
use std::path::PathBuf;
use std::time::Duration;

pub const USAGE: &str = "\
usage: cargo xtask compare [SET] [ROW]... [OPTION]...

sets of rows:
  summary             one broker, on both disks and at each durability (default; under 45 minutes)
  spread              6x15 100x15 retention 100x63 1000x2 (partitions x records a batch)
  shards              100x15 100x63 small, of ringlog alone with fsync and 1, 4 and 16 shards; the result is a chart
  replicas            100x15 100x63 light steady keys rolling, on three brokers with a cloud disk each (20 minutes)
  encodings           tls lz4 zstd, on the local disk (10 minutes)

`replicas` and `encodings` give each broker its default durability. Rows after these words select from their set.

rows of the summary:
  6x15 100x15 retention 100x63 1000x2 small light keys consumers backlog recover disk

  --quick             small data and short runs, to test the command; the figures mean nothing
  --rounds N          interleaved rounds, of which the table has the median (default 3)
  --minutes N         time limit: a row gets further rounds only while there is time for the first round of all
                      later rows (default 45 for the summary without --write, otherwise none)
  --disk DISK         local, cloud or both (default: that of the set, or both); cloud is a model of AWS's gp3 with XFS,
                      which needs root, xfsprogs and 8 GiB of memory (replicas: 12). The row recover runs only on the local disk
  --shards N          the shards of each ringlog, which share the broker's cores (default 4)
  --target BROKER     ringlog, kafka or both (default both)
  --against FILE      compare with this ringlog instead of Kafka; its column is `other`
  --against-set K=V   a property of that ringlog, e.g. ringlog.io.backend=epoll; without --against, it is the same build
  --set K=V           a property of every ringlog
  --data-dir DIR      data directories of the brokers (default: the folder for temporary files)
  --binary FILE       the ringlog for broker and load (default: a release build)
  --perf              profile the broker during the measurement, and count its system calls afterwards
  --write             replace these rows in docs/reference/performance.csv, and update the documents that show them

For root, the run limits the dirty pages of each disk to 64 MiB, which also slows other programs that write there.
All figures go to target/compare/compare.md. A ratio is ringlog's figure divided by the other broker's.";

/// The default, and the least for published figures.
pub const ROUNDS: usize = 3;
const SHARDS: usize = 4;
const SUMMARY_TIME_LIMIT: Duration = Duration::from_secs(45 * 60);

#[derive(Debug, Clone)]
pub struct Options {
    pub suite: Suite,
    pub rows: Vec<Row>,
    pub scale: Scale,
    pub rounds: usize,
    pub time_limit: Option<Duration>,
    /// The disks, in the order of their turns. Kafka is warmest on the last one, so that is the disk on which
    /// its core is the limit.
    pub disks: Vec<Disk>,
    pub contenders: Vec<Contender>,
    pub shards: usize,
    /// Properties of every ringlog.
    pub settings: Vec<String>,
    /// Program and further properties of [`Contender::Other`].
    pub other_binary: Option<PathBuf>,
    pub other_settings: Vec<String>,
    pub data_dir: PathBuf,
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
    /// The shortest warm-up. A JVM compiles code that runs often: Kafka became faster for 70 s, sometimes in steps.
    pub warm_min: Duration,
    /// The longest warm-up of a JVM. Each row then warms it further.
    pub warm_max: Duration,
    /// A turn has a part that is not measured, and then the measured one.
    pub turn_warm: Duration,
    pub turn: Duration,
    /// A rolling restart leaves each broker stopped for this time.
    pub downtime: Duration,
    /// Bytes that the topic of the row `retention` retains.
    pub kept_bytes: u64,
    /// Size of the backlog. ringlog's cache and the dirty pages must hold much less.
    pub backlog_bytes: u64,
    pub cloud_disk_mib: usize,
    /// Time of each measurement of `ringlog bench disk`.
    pub disk_each: Duration,
    /// Size of the log in the row `recover`.
    pub restart_bytes: u64,
    /// The most partitions of a topic.
    pub partitions: u32,
}

impl Scale {
    /// The part of a turn that is not measured. The row of keys fills Kafka's core, so its latency needs longer to settle.
    /// The topic of `steady` is new when its load begins, and Kafka's followers pause for a second if they fetch it too early.
    pub fn warm_of(&self, row: Row) -> Duration {
        match row {
            Row::Keys => 5 * self.turn_warm,
            Row::Steady => 3 * self.turn_warm,
            _ => self.turn_warm,
        }
    }

    /// `replicas` and `encodings` have few cases, so their turns can be longer.
    fn fit(&mut self, suite: Suite) {
        match suite {
            Suite::Summary | Suite::Shards => return,
            Suite::Replicas => (self.warm_max, self.cloud_disk_mib) = (Duration::from_secs(250), 4 << 10),
            Suite::Encodings => self.warm_max = Duration::from_secs(150),
        }
        self.turn = Duration::from_secs(10);
    }

    fn full() -> Scale {
        Scale {
            is_quick: false,
            warm_min: Duration::from_secs(70),
            warm_max: Duration::from_secs(210),
            turn_warm: Duration::from_secs(1),
            turn: Duration::from_secs(3),
            downtime: Duration::from_secs(5),
            kept_bytes: 500 << 20,
            backlog_bytes: 400_000_000,
            cloud_disk_mib: 8 << 10,
            disk_each: Duration::from_millis(500),
            restart_bytes: 500_000_000,
            partitions: 1_000,
        }
    }

    fn quick() -> Scale {
        Scale {
            is_quick: true,
            warm_min: Duration::ZERO,
            warm_max: Duration::from_secs(1),
            turn_warm: Duration::from_millis(200),
            turn: Duration::from_millis(500),
            downtime: Duration::from_millis(500),
            kept_bytes: 32 << 20,
            backlog_bytes: 50_000_000,
            cloud_disk_mib: 2 << 10,
            disk_each: Duration::from_millis(50),
            restart_bytes: 25_000_000,
            partitions: 100,
        }
    }
}

impl Options {
    pub fn parse(arguments: &[String]) -> Done<Options> {
        let mut options = Options {
            suite: Suite::Summary,
            rows: Vec::new(),
            scale: Scale::full(),
            rounds: 0,
            time_limit: None,
            disks: Vec::new(),
            contenders: vec![Contender::Ringlog, Contender::Kafka],
            shards: SHARDS,
            settings: Vec::new(),
            other_binary: None,
            other_settings: Vec::new(),
            data_dir: std::env::temp_dir(),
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
                "--rounds" => options.rounds = count(argument, &value()?, 100)?,
                "--shards" => options.shards = count(argument, &value()?, 64)?,
                "--minutes" => {
                    options.time_limit =
                        Some(Duration::from_secs(60) * count(argument, &value()?, 1000)? as u32)
                }
                "--disk" => {
                    options.disks = match value()?.as_str() {
                        "local" => vec![Disk::Local],
                        "cloud" => vec![Disk::Cloud],
                        "both" => vec![Disk::Cloud, Disk::Local],
                        other => return Err(format!("--disk {other}: expected local, cloud or both")),
                    }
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
                "--binary" => options.binary = Some(options.path(&value()?, "FILE")?),
                "--against" => options.other_binary = Some(options.path(&value()?, "FILE")?),
                "--against-set" => options.other_settings.push(property(value()?)?),
                "--set" => options.settings.push(property(value()?)?),
                "--perf" => options.perf = true,
                "--write" => options.write = true,
                "shards" | "replicas" | "encodings" if options.suite != Suite::Summary => {
                    return Err("name only one of `shards`, `replicas` and `encodings`".into());
                }
                "shards" => options.suite = Suite::Shards,
                "replicas" => options.suite = Suite::Replicas,
                "encodings" => options.suite = Suite::Encodings,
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
        if self.suite == Suite::Shards {
            if !self.rows.is_empty() || self.other_binary.is_some() || !self.other_settings.is_empty() {
                return Err("`shards` has its own rows, and measures one ringlog".into());
            }
            self.contenders = vec![Contender::Ringlog];
        }
        let all_rows = self.suite.rows();
        if let Some(row) = self.rows.iter().find(|row| !all_rows.contains(row)) {
            return Err(format!(
                "{}: this row belongs to another set\n\n{USAGE}",
                row.name()
            ));
        }
        if self.rows.is_empty() {
            self.rows.clone_from(&all_rows);
        }
        if self.disks.is_empty() {
            self.disks = self.suite.disks();
        }
        if self.suite.has_only_defaults() && self.disks.len() > 1 {
            return Err("`replicas` and `encodings` run on one kind of disk: leave out --disk both".into());
        }
        self.rows.sort();
        self.rows.dedup();
        if self.rows == Row::summary() && self.rounds == 0 && !self.perf && !self.write {
            self.time_limit.get_or_insert(SUMMARY_TIME_LIMIT);
        }
        if self.rounds == 0 {
            self.rounds = if self.scale.is_quick { 1 } else { ROUNDS };
        }
        if !self.scale.is_quick {
            self.scale.fit(self.suite);
            let cache_bytes = (self.shards * CACHE_BYTES_PER_SHARD) as u64;
            self.scale.backlog_bytes = self.scale.backlog_bytes.max(3 * cache_bytes);
        }
        if self.other_binary.is_some() || !self.other_settings.is_empty() {
            if self.contenders.len() == 1 {
                return Err("--against and --against-set compare two brokers: leave out --target".into());
            }
            self.contenders = vec![Contender::Ringlog, Contender::Other];
        }
        let has_contenders =
            self.suite == Suite::Shards || self.contenders == [Contender::Ringlog, Contender::Kafka];
        let has_defaults = self.settings.is_empty() && self.shards == SHARDS && self.rounds >= ROUNDS;
        let has_disks = self.disks.iter().all(|disk| self.suite.disks().contains(disk));
        if self.write && (!(has_contenders && has_defaults && has_disks) || self.scale.is_quick || self.perf)
        {
            return Err(
                "--write needs the brokers, settings and disks of a set in three rounds, without --quick and --perf".into(),
            );
        }
        if self.schedule().is_empty() {
            return Err("these rows run only on the local disk: leave out --disk cloud".into());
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

    /// Each row with each disk on which it runs.
    pub fn schedule(&self) -> Vec<(Disk, Row)> {
        let all = self
            .disks
            .iter()
            .flat_map(|disk| self.rows.iter().map(|row| (*disk, *row)));
        all.filter(|(disk, row)| *disk == Disk::Local || row.stage().is_some() || *row == Row::Disk)
            .collect()
    }

    /// The contender by whose figures those of ringlog are divided.
    pub fn rival(&self) -> Contender {
        match self.contenders.contains(&Contender::Other) {
            true => Contender::Other,
            false => Contender::Kafka,
        }
    }

    /// The brokers that a row measures.
    pub fn contenders_of(&self, row: Row) -> Vec<Contender> {
        let all = self.contenders.iter().copied();
        match row {
            Row::Disk => all.take(1).collect(),
            _ => all.collect(),
        }
    }
}

fn count(option: &str, text: &str, max: usize) -> Done<usize> {
    let count = text.parse().ok().filter(|count| (1..=max).contains(count));
    count.ok_or_else(|| format!("{option} {text}: expected 1 to {max}"))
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
            "--rounds 2 --write",
            "--shards 1 --write",
            "--set a=b --write",
            "--disk tape",
            "recover --disk cloud",
            "--minutes 0",
            "--shards 0",
            "shards small",
            "shards --quick --write",
            "rolling",
            "replicas tls",
            "replicas encodings",
            "replicas --disk both",
            "replicas --disk local --write",
            "encodings --target ringlog --write",
            "--against old --write",
            "--against old --target kafka",
            "--against-set epoll",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        let options = parse("small --target ringlog recover --rounds 5").expect("a good line");
        assert_eq!(options.rows, [Row::Small, Row::Recover]);
        assert_eq!(
            (options.rounds, options.contenders),
            (5, vec![Contender::Ringlog])
        );
        assert_eq!(parse("--write").expect("a good line").rows, Row::summary());
        assert_eq!(
            parse("replicas --write").expect("a good line").rows,
            Suite::Replicas.rows()
        );
        assert_eq!(
            parse("keys replicas").expect("a good line").schedule(),
            [(Disk::Cloud, Row::Keys)]
        );
        assert_eq!(parse("--quick").expect("a good line").rounds, 1);
    }

    #[test]
    fn only_the_default_rounds_of_the_summary_have_a_default_time_limit() {
        let is_limited = |line| parse(line).expect("a good line").time_limit.is_some();
        assert_eq!(
            ["", "summary --write", "--rounds 3", "small"].map(is_limited),
            [true, false, false, false]
        );
    }

    #[test]
    fn a_second_ringlog_replaces_kafka() {
        for line in ["--against builds/old", "--against-set ringlog.io.backend=epoll"] {
            let options = parse(line).expect("a good line");
            assert_eq!(
                options.contenders_of(Row::Small),
                [Contender::Ringlog, Contender::Other]
            );
            assert!(!options.line.contains("builds"));
        }
    }

    #[test]
    fn the_usage_names_every_row() {
        for row in [Suite::Summary, Suite::Replicas, Suite::Encodings]
            .into_iter()
            .flat_map(Suite::rows)
        {
            assert!(
                USAGE.split([' ', ',', '\n']).any(|word| word == row.name()),
                "{row:?}"
            );
        }
    }
}
