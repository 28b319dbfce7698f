//! `ringlog topic delete`.

use clap::Args;

use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "TOPIC", required = true)]
    topics: Vec<String>,
    /// Succeed if a topic does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Delete => topic::Delete { topics, if_exists });

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .print(self.target.change(&self.request(), &self.confirm)?, |_| {
                String::new()
            });
        Ok(())
    }
}
