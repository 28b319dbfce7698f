//! Runs the suites of `tests/` through their harness, and gives other tests the harness's time limit.

use std::fmt;
use std::path::Path;
use std::process::Command;

use crate::build;
use crate::shell::{self, Done};

/// The lists of `tests/harness/run.py`.
#[derive(Clone, Copy)]
pub enum Group {
    /// Suites whose clusters have sessions of one second. No compiler may run beside them.
    Sensitive,
    Steady,
}

impl Group {
    pub fn arguments(self) -> [&'static str; 2] {
        match self {
            Group::Sensitive => ["--group", "sensitive"],
            Group::Steady => ["--group", "steady"],
        }
    }
}

/// Tests of the crates or a simulation that take longer hang. A slow machine needs a third of this.
const HANGS_SECONDS: &str = "2400";

/// The harness, for this broker unless `RINGLOG_TEST_BINARY` names another one.
pub fn command(broker: &Path) -> Command {
    let mut suites = shell::program("python3");
    suites.arg("tests/harness/run.py");
    suites.env("RINGLOG_TEST_XTASK", build::xtask());
    if std::env::var_os("RINGLOG_TEST_BINARY").is_none() {
        suites.env("RINGLOG_TEST_BINARY", broker);
    }
    suites
}

/// The same command, which is ended with the stacks of all its threads if it hangs.
pub fn watched(name: &str, command: &Command) -> Command {
    shell::wrapped(
        &["python3", "tests/harness/evidence.py", name, HANGS_SECONDS],
        command,
    )
}

/// Numbers of cases. As text they are the line that readers look for at the end of a log.
#[derive(Debug, Default, PartialEq)]
pub struct Counts {
    pub passed: usize,
    pub failed: usize,
    pub skipped: usize,
}

impl Counts {
    /// Runs the harness and adds its counts.
    pub fn run(&mut self, suites: &mut Command) -> Done {
        let mut last_line = String::new();
        let done = shell::run_by_line(suites, |line| line.clone_into(&mut last_line));
        self.add(&last_line);
        done
    }

    fn add(&mut self, line: &str) {
        for (count, word) in line.split(", ").filter_map(|part| part.split_once(' ')) {
            match (count.parse::<usize>(), word) {
                (Ok(count), "passed") => self.passed += count,
                (Ok(count), "failed") => self.failed += count,
                (Ok(count), "skipped") => self.skipped += count,
                _ => {}
            }
        }
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} passed, {} failed", self.passed, self.failed)?;
        match self.skipped {
            0 => Ok(()),
            skipped => write!(f, ", {skipped} skipped"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise the last line of a run could hide the failures of its first suites.
    #[test]
    fn the_counts_of_several_runs_add_up() {
        let mut counts = Counts::default();
        counts.add("551 passed, 0 failed");
        assert_eq!(counts.to_string(), "551 passed, 0 failed");
        counts.add("Killed");
        counts.add("9 passed, 1 failed, 2 skipped");
        assert_eq!(counts.to_string(), "560 passed, 1 failed, 2 skipped");
    }
}
