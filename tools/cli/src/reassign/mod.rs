//! `ringlog reassign`: reads the layout of the cluster, plans moves, shows the plan and executes it.

mod file;
mod follow;
mod show;

use std::io::IsTerminal;
use std::path::PathBuf;

use balancer::Move;
use clap::Args;
use client::{AskError, Cluster};
use operations::Parsed;
use operations::reassign::{
    Cancel, Failures, Placement, Proposal, Propose, Status, TOLERANCE_DEFAULT, Verify, begin,
    elect_preferred_leaders, executed, parse_rate, throttle,
};

use crate::request::{request, unless};
use crate::target::Target;
use crate::{CliError, output};

/// Move partitions between brokers, to balance them or to empty one, or change the replication factor of topics.
///
/// Shows the plan, and asks before it executes it. Without --replication-factor, partitions keep their number of replicas, and stay in
/// at least as many racks. Cordoned and decommissioned brokers get no new replicas. To remove a broker, use `ringlog cluster decommission`.
#[derive(Debug, Args)]
pub struct Reassign {
    /// Only move all replicas off this broker; can be repeated.
    #[arg(long, value_name = "BROKER")]
    drain: Vec<i32>,
    /// Only move partitions of this topic; can be repeated.
    #[arg(long, value_name = "TOPIC")]
    topic: Vec<String>,
    /// Only give the partitions of --topic this number of replicas, in as many racks as possible.
    #[arg(long, short = 'r', value_name = "N", requires = "topic", conflicts_with_all = ["from", "status", "verify", "cancel"], value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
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
    #[arg(long, value_name = "BYTES", value_parser = Parsed::by(parse_rate))]
    throttle: Option<Parsed<u64>>,
    /// Return when the moves have started. The cluster removes a throttle after them; on Kafka and earlier versions, --verify does.
    #[arg(long)]
    no_wait: bool,
    /// Show the load of each broker, the progress of all moves, the throttles, and the balancer. Changes nothing.
    #[arg(long, conflicts_with_all = ["execute", "verify", "cancel", "drain", "topic", "from", "write"])]
    status: bool,
    /// Show the progress of all moves, or of those in --from. Removes throttles once no move runs. The balancer's moves do not count.
    #[arg(long, conflicts_with_all = ["execute", "cancel", "drain", "topic", "write"])]
    verify: bool,
    /// Cancel all current moves, or those in --from, and remove their throttles. The balancer plans its own moves again.
    #[arg(long, conflicts_with_all = ["execute", "drain", "topic", "write"])]
    cancel: bool,
    /// How far a broker's load may differ from an even share, in per cent.
    #[arg(long, value_name = "PERCENT", default_value_t = TOLERANCE_DEFAULT, value_parser = clap::value_parser!(u8).range(1..=100))]
    tolerance: u8,
    /// How long to measure the traffic of each partition. 0: balance by bytes alone.
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    sample: u64,
    #[command(flatten)]
    target: Target,
}

request!(Reassign as flags => reassign::Propose {
    drain, topic, replication_factor, sample,
    from: None,
    tolerance: unless(flags.tolerance, TOLERANCE_DEFAULT),
});

impl Reassign {
    pub fn run(self) -> Result<(), CliError> {
        let from = self.from.as_deref().map(file::read).transpose()?;
        if self.status {
            return self.target.show(&Status {}, show::status);
        }
        if self.verify {
            let verified = self
                .target
                .print(self.target.ask(&Verify { from })?, show::verified);
            return check(verified.missed_count, verified.table.len());
        }
        if self.cancel {
            let answer = self.target.ask(&Cancel { from })?;
            print_failures(&answer.value);
            let failures = self.target.print(answer, |failures| {
                format!("{} moves cancelled", failures.total - failures.errors.len())
            });
            return check(failures.errors.len(), failures.total);
        }
        let answer = self.target.ask(&Propose {
            from,
            ..self.request()
        })?;
        let Proposal { plan, warning, .. } = self.target.print(answer, show::text);
        if let Some(warning) = warning {
            output::warn(&warning);
        }
        if let Some(path) = &self.write {
            file::write(path, &plan.moves)?;
        }
        if plan.moves.is_empty() || !self.is_confirmed()? {
            return Ok(());
        }
        self.execute(&plan.moves)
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
        let answer = self.target.run(async |cluster| {
            let (begun, refused) = begin(&cluster, moves, self.throttle.as_deref().copied()).await?;
            print_failures(&refused);
            if self.no_wait {
                if begun.leaves_throttle {
                    output::warn(
                        "this cluster keeps the throttle until `ringlog reassign --verify` finds all moves done",
                    );
                }
                return Ok(executed(&begun.moves, None, &refused));
            }
            let ended = self.finish(&cluster, &begun.moves).await;
            let ended = ended.map_err(|cause| CliError::Explained {
                text: format!(
                    "{cause}; the moves of {} partitions have begun, and `ringlog reassign --verify` shows whether they have ended",
                    begun.moves.len()
                ),
                cause: Box::new(cause.into()),
            })?;
            ended.iter().filter_map(Placement::failure).for_each(|line| output::note(&line));
            Ok(executed(&begun.moves, Some(&ended), &refused))
        })?;
        let word = if self.no_wait { "begun" } else { "done" };
        let count = self
            .target
            .print(answer, |count| format!("{count} partitions: {word}"));
        check(moves.len() - count, moves.len())
    }

    async fn finish(&self, cluster: &Cluster, moves: &[Move]) -> Result<Vec<Placement>, AskError> {
        let ended = follow::until_ended(cluster, moves).await?;
        if self.throttle.is_some() {
            throttle::clear_if_idle(cluster).await?;
        }
        let done = moves
            .iter()
            .zip(&ended)
            .filter(|(_, found)| found.failure().is_none());
        elect_preferred_leaders(cluster, &Vec::from_iter(done.map(|(moved, _)| moved.clone()))).await?;
        Ok(ended)
    }
}

fn print_failures(failures: &Failures) {
    for (_, error) in &failures.errors {
        output::note(&error.to_string());
    }
}

fn check(failed: usize, total: usize) -> Result<(), CliError> {
    match failed {
        0 => Ok(()),
        failed => Err(CliError::Some {
            failed,
            total,
            what: "partitions",
        }),
    }
}

#[cfg(test)]
mod tests {
    use operations::Always;
    use operations::reassign::Start;

    use super::*;
    use crate::request::tests::parse;

    /// Breaks in production: the command below a button of the console moves other partitions than the button.
    #[test]
    fn each_request_selects_its_mode() {
        let from = || Parsed {
            text: "plan.json".to_owned(),
            value: Vec::new(),
        };
        let start = Start {
            from: from(),
            execute: Always,
            no_wait: Always,
            throttle: Parsed::by(parse_rate)("1kB").ok(),
        };
        let flags: Reassign = parse(&start.to_string());
        assert!(flags.execute && flags.no_wait && flags.from == Some("plan.json".into()));
        assert_eq!(flags.throttle.as_deref(), Some(&1000));
        assert!(parse::<Reassign>(&Status {}.to_string()).status);
        let flags: Reassign = parse(&Verify { from: Some(from()) }.to_string());
        assert!(flags.verify && flags.from.is_some());
        let flags: Reassign = parse(&Cancel { from: Some(from()) }.to_string());
        assert!(flags.cancel && flags.from.is_some());
    }
}
