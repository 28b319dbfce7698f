//! `ringlog topic list-deleted` and `ringlog topic purge`.

use clap::Args;

use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct ListDeleted {
    /// Show only the deleted topics of this name.
    #[arg(value_name = "TOPIC")]
    topic: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Purge {
    /// The name of the deleted topic. A topic that exists under this name is not affected.
    #[arg(value_name = "TOPIC")]
    topic: String,
    /// The id from `ringlog topic list-deleted`, if several deleted topics have the name. Can be repeated.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    topic_id: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(ListDeleted => topic::ListDeleted { topic });
request!(Purge => topic::Purge { topic, topic_id });

impl ListDeleted {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), ToString::to_string)
    }
}

impl Purge {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.change(&self.request(), &self.confirm)?;
        self.target.print(answer, |()| String::new());
        Ok(())
    }
}
