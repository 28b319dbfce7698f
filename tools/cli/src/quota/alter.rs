//! `ringlog quota set` and `remove`.

use clap::Args;
use operations::Parsed;
use operations::quota::parse_quota;

use super::entity::EntityArgs;
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Set {
    /// Bytes per second (also 10MB or 1GiB), percent of one core, or partitions or connections per second.
    #[arg(value_name = "QUOTA=VALUE", required = true, value_parser = Parsed::by(parse_quota))]
    quotas: Vec<Parsed<(String, f64)>>,
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Remove {
    #[arg(value_name = "QUOTA", required = true)]
    quotas: Vec<String>,
    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    target: Target,
}

request!(Set as flags => quota::Set { quotas, entity: flags.entity.entity() });
request!(Remove as flags => quota::Remove { quotas, entity: flags.entity.entity() });

impl Set {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let mut answer = self.target.ask(&request)?;
        let doubts = std::mem::take(&mut answer.warnings);
        self.target
            .print(answer, |count| format!("{}: {count} changed", request.entity));
        doubts.iter().for_each(|doubt| output::warn(doubt));
        Ok(())
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        self.target
            .show(&request, |count| format!("{}: {count} changed", request.entity))
    }
}
