//! `ringlog group delete`.

use clap::Args;

use super::selection::Selection;
use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Delete {
    #[command(flatten)]
    selection: Selection,
    /// Also delete the internal topics of applications of Kafka Streams.
    #[arg(long)]
    delete_all_internal_topics: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Delete as flags => group::Delete { selection: flags.selection.request(), delete_all_internal_topics });

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .print(self.target.change(&self.request(), &self.confirm)?, |()| {
                String::new()
            });
        Ok(())
    }
}
