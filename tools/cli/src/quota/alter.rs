//! `ringlog quota set` and `remove`.

use clap::Args;
use operations::Parsed;
use operations::number::changed;
use operations::quota::{parse_quota, quota_names};

use super::entity::EntityArgs;
use crate::arguments::parse_pair;
use crate::request::request;
use crate::spelling::nearest;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Set {
    /// Bytes per second (also 10MB or 1GiB), percent of one core, or partitions or connections per second.
    #[arg(value_name = "QUOTA=VALUE", required = true, value_parser = Parsed::by(parse_named_quota))]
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
        self.entity.require()?;
        warn_of_unknown(self.quotas.iter().map(|quota| &quota.0));
        let request = self.request();
        let mut answer = self.target.ask(&request)?;
        let doubts = std::mem::take(&mut answer.warnings);
        self.target.print(answer, |count| {
            format!("{}: {}", request.entity, changed(*count, self.quotas.len()))
        });
        doubts.iter().for_each(|doubt| output::warn(doubt));
        Ok(())
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        self.entity.require()?;
        warn_of_unknown(self.quotas.iter());
        let request = self.request();
        self.target.show(&request, |count| {
            format!("{}: {}", request.entity, changed(*count, self.quotas.len()))
        })
    }
}

/// The name decides which units the value may have, so a misspelled name explains a rejected value.
fn parse_named_quota(pair: &str) -> Result<(String, f64), String> {
    let (name, _) = parse_pair(pair)?;
    parse_quota(pair).map_err(|error| check_name(&name).err().unwrap_or(error))
}

/// Only the broker may refuse a name, because a newer one can have further quotas.
fn warn_of_unknown<'a>(names: impl Iterator<Item = &'a String>) {
    for doubt in names.filter_map(|name| check_name(name).err()) {
        output::warn(&doubt);
    }
}

fn check_name(name: &str) -> Result<(), String> {
    match nearest(name, quota_names().into_iter()) {
        Some(meant) if meant == name => Ok(()),
        Some(meant) => Err(format!("unknown quota {name}; did you mean {meant}?")),
        None => Err(format!(
            "unknown quota {name}: expected one of {}",
            quota_names().join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the error blames a correct size, and not the name before it.
    #[test]
    fn a_misspelled_quota_gets_its_right_name() {
        let parsed = parse_named_quota("producer_byte_rate=1MB");
        assert_eq!(parsed, Ok(("producer_byte_rate".to_owned(), 1e6)));
        assert_eq!(
            parse_named_quota("producer-byte-rate=1MB").unwrap_err(),
            "unknown quota producer-byte-rate; did you mean producer_byte_rate?"
        );
        let unknown = parse_named_quota("bandwidth=1MB").unwrap_err();
        assert!(
            unknown.contains("expected one of producer_byte_rate, "),
            "{unknown}"
        );
    }
}
