//! `ringlog reassign`: reads the layout of the cluster, plans moves, shows the plan and executes it.

mod assignment;
mod follow;
mod layout;
mod load;
mod observe;
mod ongoing;
mod plan;
mod show;
mod throttle;

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use client::{AskError, Cluster};
use config::decode_text;
use serde_json::json;

use self::assignment::Assignment;
use self::layout::{Layout, Move};
use self::ongoing::{Key, Outcomes};
use self::plan::{Goal, Plan, Scope};
use super::CliError;
use super::output;
use super::target::Target;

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
    /// Limit for the moves on each broker, in bytes per second.
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u64).range(1..))]
    throttle: Option<u64>,
    /// Return when the moves have started. A throttle then stays until --verify finds all moves done.
    #[arg(long)]
    no_wait: bool,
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
}

impl Reassign {
    pub fn run(self) -> Result<(), CliError> {
        if self.verify {
            return self.verify();
        }
        if self.cancel {
            return self.cancel();
        }
        let (layout, plan) = match &self.from {
            Some(file) => {
                let assignments = read(file)?;
                self.target
                    .run(async |cluster| plan_from_file(&cluster, &assignments).await)?
            }
            None => self.target.run(async |cluster| {
                let layout = observe::layout(&cluster, &self.topic, Duration::from_secs(self.sample)).await?;
                let plan =
                    plan::plan(&layout, &self.goal()).map_err(|error| CliError::Usage(error.to_string()))?;
                Ok((layout, plan))
            })?,
        };
        output::emit(
            self.target.json,
            || show::json(&layout, &plan),
            || show::text(&layout, &plan),
        );
        if let Some(file) = &self.write {
            write_files(file, &plan.moves)?;
        }
        if plan.moves.is_empty() || !self.is_confirmed()? {
            return Ok(());
        }
        self.execute(&plan.moves)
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
            if let Some(rate) = self.throttle {
                throttle::set(&cluster, moves, rate).await?;
            }
            let assignments: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
            let outcomes = ongoing::start(&cluster, &assignments).await?;
            let begun: BTreeSet<Key> = succeeded(&outcomes);
            let failed = print_failures(outcomes);
            let begun: Vec<Move> = moves
                .iter()
                .filter(|moved| begun.contains(&(moved.topic.clone(), moved.index)))
                .cloned()
                .collect();
            if !self.no_wait {
                follow::until_done(&cluster, &begun).await?;
                if self.throttle.is_some() {
                    throttle::clear(&cluster).await?;
                }
                elect_preferred_leaders(&cluster, &begun).await?;
            }
            Ok(failed)
        })?;
        finish(failed, moves.len())?;
        let word = if self.no_wait { "begun" } else { "done" };
        output::emit(
            self.target.json,
            || json!({"partitions": moves.len(), "state": word}),
            || format!("{} partitions: {word}", moves.len()),
        );
        Ok(())
    }

    fn verify(self) -> Result<(), CliError> {
        let assignments = self.from.as_deref().map(read).transpose()?;
        let (table, is_over) = self.target.run(async |cluster| {
            let ongoing = ongoing::ongoing(&cluster, None).await?;
            let table = match &assignments {
                None => show::ongoing(&ongoing),
                Some(assignments) => show::states(assignments, &follow::states(&cluster, assignments).await?),
            };
            if ongoing.is_empty() {
                throttle::clear(&cluster).await?;
            }
            Ok((table, ongoing.is_empty()))
        })?;
        output::emit(
            self.target.json,
            || json!({"partitions": table.to_json(), "done": is_over}),
            || match (table.is_empty(), is_over) {
                (true, _) => "no moves in progress; throttles are removed".to_owned(),
                (false, true) => format!("{table}\nall moves are complete; throttles are removed"),
                (false, false) => table.to_string(),
            },
        );
        Ok(())
    }

    fn cancel(self) -> Result<(), CliError> {
        let assignments = self.from.as_deref().map(read).transpose()?;
        let (cancelled, failed) = self.target.run(async |cluster| {
            let ongoing = ongoing::ongoing(&cluster, None).await?;
            let is_named = |key: &Key| match &assignments {
                None => true,
                Some(named) => named
                    .iter()
                    .any(|one| one.topic == key.0 && one.partition == key.1),
            };
            let keys: Vec<Key> = ongoing.into_keys().filter(is_named).collect();
            let failed = print_failures(ongoing::cancel(&cluster, &keys).await?);
            if ongoing::ongoing(&cluster, None).await?.is_empty() {
                throttle::clear(&cluster).await?;
            }
            Ok((keys.len(), failed))
        })?;
        finish(failed, cancelled)?;
        output::emit(
            self.target.json,
            || json!({"cancelled": cancelled}),
            || format!("{cancelled} moves cancelled"),
        );
        Ok(())
    }
}

fn read(file: &Path) -> Result<Vec<Assignment>, CliError> {
    let content = std::fs::read(file).map_err(|source| CliError::File {
        path: file.to_owned(),
        source,
    })?;
    let wrong = |what| CliError::Usage(format!("{}: {what}", file.display()));
    let text = decode_text(&content).map_err(|error| wrong(error.to_string()))?;
    assignment::parse(&text).map_err(wrong)
}

/// Writes the plan, and the current assignment for a rollback.
fn write_files(file: &Path, moves: &[Move]) -> Result<(), CliError> {
    let there: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
    let back = moves.iter().map(|moved| Assignment {
        replicas: moved.from.clone(),
        ..Assignment::from(moved)
    });
    let mut rollback = file.as_os_str().to_owned();
    rollback.push(".rollback");
    let files = [(file.to_owned(), there), (rollback.into(), back.collect())];
    for (path, assignments) in files {
        let text = format!("{}\n", assignment::write(&assignments));
        std::fs::write(&path, text).map_err(|source| CliError::Write { path, source })?;
    }
    Ok(())
}

/// The plan of a file: every partition whose replicas differ from the file.
async fn plan_from_file(cluster: &Cluster, assignments: &[Assignment]) -> Result<(Layout, Plan), CliError> {
    let layout = observe::layout(cluster, &[], Duration::ZERO).await?;
    let wanted: BTreeMap<(&str, i32), &Vec<i32>> = assignments
        .iter()
        .map(|one| ((one.topic.as_str(), one.partition), &one.replicas))
        .collect();
    let plan = plan::for_replicas(&layout, &wanted).map_err(|error| CliError::Usage(error.to_string()))?;
    Ok((layout, plan))
}

/// Elects the preferred leaders of the moved partitions now, instead of waiting for the controller's next
/// check.
async fn elect_preferred_leaders(cluster: &Cluster, moves: &[Move]) -> Result<(), AskError> {
    let mut leaders: BTreeMap<Key, i32> = BTreeMap::new();
    for topic in cluster.topics(None).await? {
        let name = topic.name;
        let partitions = topic.partitions.into_iter();
        leaders.extend(partitions.map(|partition| ((name.clone(), partition.index), partition.leader)));
    }
    let keys: Vec<Key> = moves
        .iter()
        .map(|moved| ((moved.topic.clone(), moved.index), moved.to.first().copied()))
        .filter(|(key, preferred)| leaders.get(key).copied() != *preferred)
        .map(|(key, _)| key)
        .collect();
    match keys.is_empty() {
        true => Ok(()),
        false => ongoing::elect_preferred(cluster, &keys).await,
    }
}

fn succeeded(outcomes: &Outcomes) -> BTreeSet<Key> {
    let succeeded = outcomes.iter().filter(|(_, result)| result.is_ok());
    succeeded.map(|(key, _)| key.clone()).collect()
}

/// Prints a line per failure and returns their number.
fn print_failures(outcomes: Outcomes) -> usize {
    let failures = outcomes.into_iter().filter_map(|(_, result)| result.err());
    failures.inspect(|error| output::note(&error.to_string())).count()
}

fn finish(failed: usize, total: usize) -> Result<(), CliError> {
    match failed {
        0 => Ok(()),
        failed => Err(CliError::Some {
            failed,
            total,
            what: "partitions",
        }),
    }
}

impl crate::invocation::Answer for Reassign {}
