//! `cargo xtask cluster`: three brokers on one machine, side by side with three-node Apache Kafka.
//!
//! tests/cluster/measure.py measures. It shares clusters, stores and clients with the drills of tests/cluster, so one load measures the
//! interruption and proves that no record was lost.

use crate::build;
use crate::install;
use crate::shell::{self, Done};
use std::path::PathBuf;

const USAGE: &str = "\
usage: cargo xtask cluster [ROW]... [OPTION]...

rows (all of them if none is named):
  gaps bandwidth small partitions

  --rounds N      interleaved rounds, of which the table has the median (default 3)
  --target LIST   of etcd, quorum, zookeeper, kafka (default: all of them)
  --quick         short runs and one round, to test the command; the figures mean nothing
  --binary FILE   the ringlog to measure (default: a release build)

The tables go to target/compare/cluster.md. A ratio is the figure of ringlog divided by that of Kafka.";

pub fn run(arguments: &[String]) -> Done {
    let mut binary = None;
    let mut passed = Vec::new();
    let mut left = arguments.iter();
    while let Some(argument) = left.next() {
        match argument.as_str() {
            "help" | "--help" => return Err(USAGE.to_owned()),
            "--binary" => {
                let path = left.next().ok_or("--binary needs a file")?;
                binary = Some(PathBuf::from(path));
            }
            "--rounds" | "--target" => {
                let value = left
                    .next()
                    .ok_or_else(|| format!("{argument} needs a value\n\n{USAGE}"))?;
                passed.extend([argument.clone(), value.clone()]);
            }
            "gaps" | "bandwidth" | "small" | "partitions" | "--quick" => {
                passed.push(argument.clone());
            }
            other => return Err(format!("{other}: no such row or option\n\n{USAGE}")),
        }
    }
    install::require(&["etcd", "zookeeper", "java", "python", "python-drills", "ip"])?;
    let binary = match binary {
        Some(binary) => binary
            .canonicalize()
            .map_err(|why| format!("{}: {why}", binary.display()))?,
        None => build::release_broker()?,
    };
    shell::step("measuring clusters");
    shell::run(
        shell::program("python3")
            .arg("tests/cluster/measure.py")
            .args(passed)
            .env("RINGLOG_TEST_BINARY", binary),
    )
}
