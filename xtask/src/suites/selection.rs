//! Installs the needs of the wanted suites, and leaves out those suites that this machine cannot run.

use std::process::Command;

use super::list::{Group, Suite};
use crate::shell::{self, Done};
use crate::{build, install};

/// Suites that run a test program of the crates, and its target. A variable with the target's name has its path.
const TEST_PROGRAMS: [(&str, &str); 2] = [
    ("conformance", "conformance"),
    ("simulations", "cluster_simulation"),
];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Pace {
    Quick,
    Thorough,
    Long,
}

pub struct Selection {
    suites: Vec<Suite>,
    pace: Pace,
    /// A line for each suite that cannot run, with the reason.
    pub skipped: Vec<String>,
}

impl Selection {
    /// Fails if no suite can run, and with `CI=true` if any cannot.
    pub fn install(words: &[&str], pace: Pace) -> Done<Selection> {
        let mut selection = Selection::of(words, pace)?;
        selection.skip_users_of(&install::unmet(&selection.needs())?);
        selection.check()?;
        selection.print_skipped();
        let mut failed = selection.needs();
        failed.retain(|need| {
            install::into_cache(need)
                .inspect_err(|why| eprintln!("{why}"))
                .is_err()
        });
        selection.skip_users_of(&failed);
        selection.check().map(|()| selection)
    }

    pub fn print_skipped(&self) {
        self.skipped.iter().for_each(|line| eprintln!("SKIPPED {line}"));
    }

    /// The harness for the suites of a group, or for all. This builds the programs that they run.
    pub fn harness(&self, group: Option<Group>, broker: build::Broker) -> Done<Command> {
        let suites = self
            .suites
            .iter()
            .filter(|suite| group.is_none_or(|group| suite.group == group));
        let names: Vec<&str> = suites.map(|suite| suite.name).collect();
        let mut harness = shell::program("python3");
        harness.arg("tests/harness/run.py").args(&names);
        harness.arg(format!("--pace={:?}", self.pace).to_lowercase());
        // In the group `sensitive`, one of the four is `simulations`, which yields to the others.
        harness.args(group.map(|_| "--beside=4"));
        harness.env("RINGLOG_TEST_XTASK", build::xtask());
        if std::env::var_os("RINGLOG_TEST_TARGET").is_none_or(|target| target != "kafka") {
            harness.env("RINGLOG_TEST_BINARY", build::tested_broker(broker)?);
            for (_, target) in TEST_PROGRAMS.iter().filter(|(suite, _)| names.contains(suite)) {
                harness.env(
                    format!("RINGLOG_TEST_{}", target.to_uppercase()),
                    build::test_program(target)?,
                );
            }
        }
        Ok(harness)
    }

    fn of(words: &[&str], pace: Pace) -> Done<Selection> {
        let mut suites = Suite::named(words)?;
        for suite in &mut suites {
            suite.needs.push("harness");
            if pace != Pace::Quick {
                suite.needs.append(&mut suite.thorough_needs);
            }
        }
        Ok(Selection {
            suites,
            pace,
            skipped: Vec::new(),
        })
    }

    fn check(&self) -> Done {
        match self.suites.is_empty() || (shell::is_ci() && !self.skipped.is_empty()) {
            true => Err(format!(
                "these suites cannot run here:\n{}",
                self.skipped.join("\n")
            )),
            false => Ok(()),
        }
    }

    fn needs(&self) -> Vec<&'static str> {
        let mut needs: Vec<&str> = self
            .suites
            .iter()
            .flat_map(|suite| &suite.needs)
            .copied()
            .collect();
        needs.sort_unstable();
        needs.dedup();
        needs
    }

    fn skip_users_of(&mut self, unmet: &[&str]) {
        self.suites.retain(|suite| {
            let lacking: Vec<&str> = suite
                .needs
                .iter()
                .copied()
                .filter(|need| unmet.contains(need))
                .collect();
            if !lacking.is_empty() {
                self.skipped
                    .push(format!("{}: needs {}", suite.name, lacking.join(", ")));
            }
            lacking.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a user must install Java and a browser for a test with kcat.
    #[test]
    fn only_the_needs_of_the_selected_cases_count() {
        let needs = |word, pace| Selection::of(&[word], pace).expect("a suite").needs();
        assert_eq!(needs("clients/kcat", Pace::Quick), ["harness", "kcat"]);
        assert!(!needs("tiered", Pace::Quick).contains(&"minio"));
        assert!(needs("tiered", Pace::Long).contains(&"minio"));
    }

    #[test]
    fn a_missing_program_skips_only_its_users() {
        let mut selection = Selection::of(&["clients/kcat", "clients/go"], Pace::Quick).expect("suites");
        selection.skip_users_of(&["go"]);
        assert_eq!(selection.skipped, ["clients/go: needs go"]);
        assert_eq!(selection.needs(), ["harness", "kcat"]);
    }
}
