//! The stages of a long command: each is announced and timed, and a failed one does not hide the next.

use std::time::{Duration, Instant};

use crate::shell::{self, Done};

#[derive(Default)]
pub struct Stages {
    ended: Vec<Stage>,
}

struct Stage {
    name: String,
    took: Duration,
    failure: Option<String>,
}

impl Stages {
    /// Runs a stage. Returns its result, or nothing if it has failed.
    pub fn run<T>(&mut self, name: &str, work: impl FnOnce() -> Done<T>) -> Option<T> {
        shell::step(name);
        let began = Instant::now();
        let done = work();
        let failure = done.as_ref().err().cloned();
        if let Some(why) = &failure {
            eprintln!("{name}: {why}");
        }
        self.ended.push(Stage {
            name: name.to_owned(),
            took: began.elapsed(),
            failure,
        });
        done.ok()
    }

    pub fn failed_count(&self) -> usize {
        self.ended.iter().filter(|stage| stage.failure.is_some()).count()
    }

    /// Prints the time of each stage. The error names every stage that has failed.
    pub fn finish(self) -> Done {
        eprintln!();
        for Stage { name, took, failure } in &self.ended {
            let verdict = if failure.is_some() { "FAILED" } else { "ok" };
            eprintln!("{:6} s  {verdict:6}  {name}", took.as_secs());
        }
        let total: Duration = self.ended.iter().map(|stage| stage.took).sum();
        eprintln!("{:6} s  in all", total.as_secs());
        let failures = self
            .ended
            .into_iter()
            .filter_map(|stage| Some(format!("{}: {}", stage.name, stage.failure?)));
        shell::all_of(failures.map(Err))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a green last stage would make a run pass.
    #[test]
    fn a_failed_stage_fails_the_run_and_the_next_one_still_runs() {
        let mut stages = Stages::default();
        assert_eq!(stages.run("first", || Err::<u8, _>("broken".to_owned())), None);
        assert_eq!(stages.run("second", || Ok(2)), Some(2));
        assert_eq!(stages.failed_count(), 1);
        assert_eq!(stages.finish(), Err("first: broken".to_owned()));
    }
}
