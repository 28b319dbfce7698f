//! `ringlog config describe`.

use clap::Args;
use operations::configs::table;

use super::resource::ResourceArgs;
use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::source_topic::IfMissing;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Describe {
    #[command(flatten)]
    resource: ResourceArgs,
    /// Also show defaults.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    target: Target,
}

request!(Describe as flags => configs::Describe { resource: flags.resource.resource(), all });

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let answer = self
            .resource
            .run(&self.target, &request, &Confirm::GIVEN, IfMissing::Fail)?;
        self.target.print(answer, |configs| match configs.is_empty() {
            true => format!("{} has only default configs (--all shows them)", request.resource),
            false => table(configs).to_string(),
        });
        Ok(())
    }
}
