//! `ringlog transaction list`.

use std::time::Duration;

use clap::{Args, ValueEnum};
use operations::duration::parse_duration;
use operations::transaction::States;
use operations::{Context, Operation, Parsed};

use crate::CliError;
use crate::group::list::names;
use crate::output::{View, Watch};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only transactions in one of these states.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only transactions that began longer ago than this, like 30s or 5m.
    #[arg(long, value_name = "DURATION", value_parser = Parsed::by(parse_duration))]
    older_than: Option<Parsed<Duration>>,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

/// In Kafka's spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
enum State {
    Empty,
    Ongoing,
    PrepareCommit,
    PrepareAbort,
    PrepareEpochFence,
    CompleteCommit,
    CompleteAbort,
}

request!(List as flags => transaction::List { states: States(names(&flags.states)), older_than });

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target.run(async |cluster| {
            let context = Context::unattended(&cluster);
            let look = async || Ok(View::table(&request.run(context).await?.value, self.target.json));
            self.watch.run(look).await
        })
    }
}
