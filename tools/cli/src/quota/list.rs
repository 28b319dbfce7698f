//! `ringlog quota list`.

use clap::Args;
use operations::quota::table;

use super::entity::EntityArgs;
use crate::CliError;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

request!(List as flags => quota::List { entity: flags.entity.entity() });

impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .show(&self.request(), |quotas| match quotas.is_empty() {
                true => "no quotas".to_owned(),
                false => table(quotas).to_string(),
            })
    }
}
