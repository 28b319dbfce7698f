//! `ringlog reassign`: reads the layout of the cluster, plans moves, shows the plan and executes it.

mod assignment;
mod execute;
mod file;
mod follow;
mod layout;
mod load;
mod observe;
mod ongoing;
mod plan;
mod show;
mod status;
mod throttle;

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::Cluster;
use config::Unit;
use serde_json::{Value, json};

use self::assignment::Assignment;
use self::layout::{Layout, Move};
use self::plan::{Goal, Plan, Scope};
use self::status::Status;
use crate::invocation::{Answer, Input, needs_terminal};
use crate::output::{self, Table};
use crate::target::Target;
use crate::{CliError, units};

const HIDDEN_TOPICS: &str = "this drain leaves out topics that you may not describe, so the broker may keep replicas: \
                             before you remove it, drain it as a user with DESCRIBE on all topics";

/// Move partitions between brokers, to balance bytes and traffic or to empty a broker.
///
/// Shows the plan, and asks before it executes it. Partitions keep their number of replicas, and stay in at
/// least as many racks.
#[derive(Debug, Args)]
pub struct Reassign {
    /// Only move all replicas off this broker; can be repeated.
    #[arg(long, value_name = "BROKER")]
    drain: Vec<i32>,
    /// Only move partitions of this topic; can be repeated.
    #[arg(long, value_name = "TOPIC")]
    topic: Vec<String>,
    /// Read the moves from a file, in the format of kafka-reassign-partitions, instead of planning them.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["drain", "topic"])]
    from: Option<PathBuf>,
    /// Write the plan to a file in that format, and the current assignment to FILE.rollback.
    #[arg(long, value_name = "FILE")]
    write: Option<PathBuf>,
    /// Execute the plan without asking.
    #[arg(long)]
    execute: bool,
    /// Limit for the moves on each broker, in bytes per second (also 50MB or 1GiB).
    #[arg(long, value_name = "BYTES", value_parser = parse_rate)]
    throttle: Option<u64>,
    /// Return when the moves have started. A throttle then stays until --verify finds all moves done.
    #[arg(long)]
    no_wait: bool,
    /// Show the load of each broker, the progress of all moves, and the throttles. Changes nothing.
    #[arg(long, conflicts_with_all = ["execute", "verify", "cancel", "drain", "topic", "from", "write"])]
    status: bool,
    /// Show the progress of all moves, or of those in --from. Removes throttles once all moves are done.
    #[arg(long, conflicts_with_all = ["execute", "cancel", "drain", "topic", "write"])]
    verify: bool,
    /// Cancel all current moves, or those in --from, and remove their throttles.
    #[arg(long, conflicts_with_all = ["execute", "drain", "topic", "write"])]
    cancel: bool,
    /// How far a broker's load may differ from an even share, in per cent.
    #[arg(long, value_name = "PERCENT", default_value_t = 10, value_parser = clap::value_parser!(u8).range(1..=100))]
    tolerance: u8,
    /// How long to measure the traffic of each partition. 0: balance by bytes alone.
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    sample: u64,
    #[command(flatten)]
    target: Target,
    #[arg(skip)]
    input: Input,
}

fn parse_rate(text: &str) -> Result<u64, String> {
    let rate = match units::convert(text, Unit::BytesPerSecond)? {
        Some(bytes) => u64::try_from(bytes).ok(),
        None => text.parse().ok(),
    };
    let rate = rate.filter(|rate| *rate > 0);
    rate.ok_or_else(|| "expected bytes per second above 0, such as 50MB".to_owned())
}

impl Reassign {
    pub fn run(self) -> Result<(), CliError> {
        let assignments = self.from.as_deref().map(file::read).transpose()?;
        let assignments = assignments.as_deref();
        if self.status {
            let status = self
                .target
                .run(async |cluster| Ok(Status::ask(&cluster).await?))?;
            output::emit(self.target.json, || status.json(), || status.text());
            return Ok(());
        }
        if self.verify {
            return self.print_verified(assignments);
        }
        if self.cancel {
            return self.print_cancelled(assignments);
        }
        let ((layout, plan), warning) = self.target.run(async |cluster| {
            Ok((
                self.plan(&cluster, assignments).await?,
                self.warning(&cluster).await?,
            ))
        })?;
        output::emit(
            self.target.json,
            || show::json(&layout, &plan, warning),
            || show::text(&layout, &plan),
        );
        if let Some(warning) = warning {
            output::warn(warning);
        }
        if let Some(path) = &self.write {
            file::write(path, &plan.moves)?;
        }
        if plan.moves.is_empty() || !self.is_confirmed()? {
            return Ok(());
        }
        self.execute(&plan.moves)
    }

    pub(crate) fn given(self, input: &Input) -> Reassign {
        let input = input.clone();
        Reassign { input, ..self }
    }

    async fn plan(
        &self,
        cluster: &Cluster,
        assignments: Option<&[Assignment]>,
    ) -> Result<(Layout, Plan), CliError> {
        if let Some(assignments) = assignments {
            return file::plan(cluster, assignments).await;
        }
        let layout = observe::layout(cluster, &self.topic, Duration::from_secs(self.sample)).await?;
        let goal = self.goal();
        // A plan for ten thousand partitions takes seconds, and the console's thread serves other users meanwhile.
        let planned =
            reactor::background_low_priority(move || plan::plan(&layout, &goal).map(|plan| (layout, plan)));
        planned.await.map_err(|error| CliError::Usage(error.to_string()))
    }

    /// A user who names no topic expects an empty broker after a drain.
    async fn warning(&self, cluster: &Cluster) -> Result<Option<&'static str>, CliError> {
        let is_whole_drain = !self.drain.is_empty() && self.topic.is_empty();
        let is_incomplete = is_whole_drain && observe::may_have_hidden_topics(cluster, &self.drain).await?;
        Ok(is_incomplete.then_some(HIDDEN_TOPICS))
    }

    fn goal(&self) -> Goal {
        Goal {
            drained: self.drain.iter().copied().collect(),
            tolerance: f64::from(self.tolerance) / 100.0,
            scope: if self.drain.is_empty() {
                Scope::Balance
            } else {
                Scope::Needed
            },
        }
    }

    /// Asks the user, if standard input is a terminal.
    fn is_confirmed(&self) -> Result<bool, CliError> {
        if self.execute {
            return Ok(true);
        }
        // do not ask about a plan that could not be printed
        output::result()?;
        if self.target.json || !std::io::stdin().is_terminal() {
            output::note("not executed; use --execute");
            return Ok(false);
        }
        output::status("Execute this plan? [y/N] ");
        let mut answer = String::new();
        std::io::stdin().read_line(&mut answer).map_err(CliError::Input)?;
        Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
    }

    fn execute(&self, moves: &[Move]) -> Result<(), CliError> {
        let failed = self.target.run(async |cluster| {
            let (begun, failures) = execute::begin(&cluster, moves, self.throttle).await?;
            failures.print();
            if !self.no_wait {
                follow::until_done(&cluster, &begun).await?;
                if self.throttle.is_some() {
                    throttle::clear(&cluster).await?;
                }
                execute::elect_preferred_leaders(&cluster, &begun).await?;
            }
            Ok(failures)
        })?;
        failed.counted()?;
        let word = if self.no_wait { "begun" } else { "done" };
        output::emit(
            self.target.json,
            || executed(moves, word),
            || format!("{} partitions: {word}", moves.len()),
        );
        Ok(())
    }

    fn print_verified(&self, assignments: Option<&[Assignment]>) -> Result<(), CliError> {
        let (table, is_over) = self
            .target
            .run(async |cluster| Ok(execute::verify(&cluster, assignments).await?))?;
        output::emit(
            self.target.json,
            || verified(&table, is_over),
            || match (table.is_empty(), is_over) {
                (true, _) => "no moves in progress; throttles are removed".to_owned(),
                (false, true) => format!("{table}\nall moves are complete; throttles are removed"),
                (false, false) => table.to_string(),
            },
        );
        Ok(())
    }

    fn print_cancelled(&self, assignments: Option<&[Assignment]>) -> Result<(), CliError> {
        let failures = self
            .target
            .run(async |cluster| Ok(execute::cancel(&cluster, assignments).await?))?;
        failures.print();
        let count = failures.counted()?;
        output::emit(
            self.target.json,
            || cancelled(count),
            || format!("{count} moves cancelled"),
        );
        Ok(())
    }
}

/// With `--execute`, the answer is the last line of `--json`. Only a terminal waits for the moves.
impl Answer for Reassign {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let assignments = match (&self.from, &self.input.0) {
            (None, _) => None,
            (Some(_), Some(text)) => Some(assignment::parse(text).map_err(CliError::Usage)?),
            (Some(_), None) => return Err(needs_terminal()),
        };
        let assignments = assignments.as_deref();
        if self.write.is_some() || (self.execute && !self.no_wait) {
            return Err(needs_terminal());
        }
        if self.status {
            return Ok(Status::ask(cluster).await?.json());
        }
        if self.verify {
            let (table, is_over) = execute::verify(cluster, assignments).await?;
            return Ok(verified(&table, is_over));
        }
        if self.cancel {
            return Ok(cancelled(
                execute::cancel(cluster, assignments).await?.explained()?,
            ));
        }
        let (layout, plan) = self.plan(cluster, assignments).await?;
        if plan.moves.is_empty() || !self.execute {
            return Ok(show::json(&layout, &plan, self.warning(cluster).await?));
        }
        let (_, failures) = execute::begin(cluster, &plan.moves, self.throttle).await?;
        failures.explained()?;
        Ok(executed(&plan.moves, "begun"))
    }
}

fn executed(moves: &[Move], state: &str) -> Value {
    json!({"partitions": moves.len(), "state": state})
}

fn verified(table: &Table, is_over: bool) -> Value {
    json!({"partitions": table.to_json(), "done": is_over})
}

fn cancelled(count: usize) -> Value {
    json!({"cancelled": count})
}
