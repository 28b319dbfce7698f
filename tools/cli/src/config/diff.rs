//! `ringlog config diff`.

use clap::Args;
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Diff {
    #[command(flatten)]
    target: Target,
}

impl Diff {
    pub fn run(self) -> Result<(), CliError> {
        let comparison = self
            .target
            .run(async |cluster| Ok(cluster.compare_settings().await?))?;
        let mut table = Table::new(["SETTING", "BROKERS", "VALUE"]);
        for difference in &comparison.differences {
            for one in &difference.values {
                table.row([json!(difference.setting), json!(one.brokers), json!(one.value)]);
            }
        }
        let text = || match table.is_empty() {
            true => "the brokers agree".to_owned(),
            false => table.to_string(),
        };
        output::emit(self.target.json, || table.to_json(), text);
        for broker in comparison.unknown_brokers {
            output::warn(&format!(
                "broker {broker} is not compared: it runs an earlier version"
            ));
        }
        Ok(())
    }
}
