//! The command line of `compare`.

use super::row::Row;
use crate::shell::Done;
use std::path::PathBuf;
use std::time::Duration;

pub const USAGE: &str = "\
usage: cargo xtask compare [ROW]... [OPTION]...

rows (all of them if none is named):
  produce batches small latency consume behind cold neighbour partitions restart idle start
  groups transactions tls permissions ceiling

  --quick             small data and short runs, to test the command; the figures mean nothing
  --rounds N          interleaved rounds, of which the table has the median (default 3)
  --target BROKER     ringlog, kafka or both (default both)
  --data-dir DIR      data directories of the brokers (default: the folder for temporary files)
  --loop-image SIZE   measure each row also on a default ext4 of that size (e.g. 40G) in a file, loop-mounted (root)
  --binary FILE       the ringlog for broker and load (default: build the profile dist)
  --perf              profile the broker during the measurement, and count its system calls afterwards
  --write             write the tables into docs/PERFORMANCE.md, each into the section of its row";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Targets {
    Ringlog,
    Kafka,
    Both,
}

#[derive(Debug)]
pub struct Options {
    pub rows: Vec<Row>,
    pub scale: Scale,
    pub rounds: usize,
    pub targets: Targets,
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
            targets: Targets::Both,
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
                    options.targets = match value()?.as_str() {
                        "ringlog" => Targets::Ringlog,
                        "kafka" => Targets::Kafka,
                        "both" => Targets::Both,
                        other => return Err(format!("--target {other}: expected ringlog, kafka or both")),
                    }
                }
                "--data-dir" => options.data_dir = value()?.into(),
                "--loop-image" => options.loop_image = Some(value()?),
                "--binary" => {
                    let path = value()?;
                    options.line = options.line.replace(&path, "FILE"); // documents name no path of this machine
                    options.binary = Some(path.into());
                }
                "--perf" => options.perf = true,
                "--write" => options.write = true,
                name => match Row::named(name) {
                    Some(row) => options.rows.push(row),
                    None => return Err(format!("{name}: no such row or option\n\n{USAGE}")),
                },
            }
        }
        if options.rows.is_empty() {
            options.rows = Row::ALL.to_vec();
        }
        if options.rounds == 0 {
            options.rounds = if options.scale.is_quick { 1 } else { 3 };
        }
        if options.write && options.scale.is_quick {
            return Err("--write needs a run without --quick".into());
        }
        Ok(options)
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
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        let options = parse("small --target ringlog restart --rounds 5").expect("a good line");
        assert_eq!(options.rows, [Row::Small, Row::Restart]);
        assert_eq!((options.rounds, options.targets), (5, Targets::Ringlog));
        assert_eq!(parse("").expect("an empty line").rows.len(), Row::ALL.len());
        assert_eq!(parse("--quick").expect("a good line").rounds, 1);
    }
}
