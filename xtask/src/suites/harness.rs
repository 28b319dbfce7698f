//! Runs the suites of `tests/` through their harness, and gives other tests the harness's time limit.

use std::fmt;
use std::process::Command;

use crate::shell::{self, Done};

/// Tests of the crates or a simulation that take longer hang. A slow machine needs a third of this.
const HANGS_SECONDS: &str = "2400";

/// A failure may quote a whole page or log. Its summary must leave room for the others.
const FAILURE_CHARS_MAX: usize = 400;

/// A copy of `command` that is ended if it hangs, after the stacks of all its threads are saved.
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
    /// Runs the harness and adds its counts. The error names the failed cases, because a CI service may keep only the end of the output.
    pub fn run(&mut self, suites: &mut Command) -> Done {
        let (mut last_line, mut failures) = (String::new(), String::new());
        let done = shell::run_by_line(suites, |line| {
            failures.extend(failure_in(line));
            line.clone_into(&mut last_line);
        });
        self.add(&last_line);
        done.map_err(|why| why + &failures)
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

/// The line of the error for a line of the harness's report, if that names a failed case.
fn failure_in(line: &str) -> Option<String> {
    line.starts_with("FAILED ")
        .then(|| format!("\n{line:.FAILURE_CHARS_MAX$}"))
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

    /// Breaks in production: the last line of a run could hide the failures of its first suites.
    #[test]
    fn the_counts_of_several_runs_add_up() {
        let mut counts = Counts::default();
        counts.add("551 passed, 0 failed");
        assert_eq!(counts.to_string(), "551 passed, 0 failed");
        counts.add("Killed");
        counts.add("9 passed, 1 failed, 2 skipped");
        assert_eq!(counts.to_string(), "560 passed, 1 failed, 2 skipped");
    }

    /// Breaks in production: the end of a log says that cases have failed, but not which.
    #[test]
    fn failed_cases_are_kept_and_shortened() {
        assert_eq!(failure_in("kcat: ok a FAILED login"), None);
        assert_eq!(failure_in("FAILED a: why").as_deref(), Some("\nFAILED a: why"));
        let long = |count| format!("FAILED {}", "é".repeat(count));
        assert_eq!(failure_in(&long(999)), Some(format!("\n{}", long(393))));
    }
}
