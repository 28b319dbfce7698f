//! `ringlog group list`.

use clap::{Args, ValueEnum};

use crate::CliError;
use crate::output::Table;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only groups in one of these states.
    #[arg(
        long = "state",
        value_name = "STATE",
        value_delimiter = ',',
        ignore_case = true
    )]
    states: Vec<State>,
    /// Only groups of these types.
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',', ignore_case = true)]
    types: Vec<Type>,
    #[command(flatten)]
    target: Target,
}

/// States of classic groups and of Kafka's newer types, in Kafka's spelling.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "PascalCase")]
pub enum State {
    Empty,
    PreparingRebalance,
    CompletingRebalance,
    Stable,
    Dead,
    Assigning,
    Reconciling,
    NotReady,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Type {
    Classic,
    Consumer,
    Share,
    Streams,
}

/// The values in the spelling of the command line, which is Kafka's.
pub fn names(values: &[impl ValueEnum]) -> Vec<String> {
    let values = values.iter().filter_map(ValueEnum::to_possible_value);
    values.map(|value| value.get_name().to_owned()).collect()
}

request!(List as flags => group::List { states: names(&flags.states), types: names(&flags.types) });

impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), Table::to_string)
    }
}
