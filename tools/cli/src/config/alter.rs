//! `ringlog config set` and `unset`: change configs of one resource.

use clap::Args;
use client::Resource;
use operations::number::changed;

use super::resource::ResourceArgs;
use crate::arguments::parse_pair;
use crate::confirm::Confirm;
use crate::request::request;
use crate::source_topic::IfMissing;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Set {
    /// Times and sizes may have a unit: ms, s, m, h, d, w; kB, MB, GB, TB (powers of 1,000); KiB, MiB, GiB, TiB.
    #[arg(value_name = "KEY=VALUE", required = true, value_parser = parse_pair)]
    configs: Vec<(String, String)>,
    #[command(flatten)]
    resource: ResourceArgs,
    /// Only check whether the change would be accepted.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Unset {
    #[arg(value_name = "KEY", required = true)]
    configs: Vec<String>,
    #[command(flatten)]
    resource: ResourceArgs,
    /// Only check whether the change would be accepted.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Set as flags => configs::Set { configs, resource: flags.resource.resource(), dry_run });
request!(Unset as flags => configs::Unset { configs, resource: flags.resource.resource(), dry_run });

impl Set {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        if self.confirm.asks() && !self.dry_run {
            request.spell_out_units();
        }
        request.plain()?.notes.iter().for_each(|note| output::note(note));
        let answer = self
            .resource
            .run(&self.target, &request, &self.confirm, IfMissing::Wait)?;
        self.target.print(answer, |count| {
            summary(&request.resource, *count, self.configs.len(), self.dry_run)
        });
        Ok(())
    }
}

impl Unset {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        let answer = self
            .resource
            .run(&self.target, &request, &self.confirm, IfMissing::Wait)?;
        self.target.print(answer, |count| {
            summary(&request.resource, *count, self.configs.len(), self.dry_run)
        });
        Ok(())
    }
}

fn summary(resource: &Resource, count: usize, total: usize, dry_run: bool) -> String {
    match dry_run {
        true => format!("{resource}: {total} changes would be accepted"),
        false => format!("{resource}: {}", changed(count, total)),
    }
}
