//! `ringlog schema list`.

use clap::Args;

use crate::CliError;
use crate::output::View;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only subjects that begin with this text. Those of a context begin with :.CONTEXT:
    #[arg(value_name = "PREFIX")]
    prefix: Option<String>,
    /// Also list subjects that are soft-deleted.
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    target: Target,
}

request!(List => schema::List { prefix, deleted });

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let subjects = self.target.ask(&request)?.value;
        View::table(&request.table(&subjects), self.target.json).print();
        Ok(())
    }
}
