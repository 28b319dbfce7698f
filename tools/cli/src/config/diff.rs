//! `ringlog config diff`.

use clap::Args;
use config::SettingValue;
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
        let differences = comparison.differences.iter();
        let rows =
            Vec::from_iter(differences.flat_map(|all| all.values.iter().map(move |one| (&all.setting, one))));
        let as_json = || {
            let objects = rows.iter().map(|(setting, one)| {
                let mut object = json!(one);
                object["setting"] = json!(setting);
                object
            });
            objects.collect()
        };
        let text = || match rows.is_empty() {
            true => "the brokers agree".to_owned(),
            false => table(&rows).to_string(),
        };
        output::emit(self.target.json, as_json, text);
        for broker in comparison.unknown_brokers {
            output::warn(&format!(
                "broker {broker} is not compared: it runs an earlier version"
            ));
        }
        Ok(())
    }
}

/// Has a column for dedicated controllers only if one of them is compared.
fn table(rows: &[(&String, &SettingValue)]) -> Table {
    let has_controllers = rows.iter().any(|(_, one)| !one.controllers.is_empty());
    let mut table = match has_controllers {
        true => Table::new(["SETTING", "BROKERS", "CONTROLLERS", "VALUE"]),
        false => Table::new(["SETTING", "BROKERS", "VALUE"]),
    };
    for (setting, one) in rows {
        let (setting, brokers, value) = (
            json!(setting),
            json!(one.brokers_without_controllers()),
            json!(one.value),
        );
        match has_controllers {
            true => table.row([setting, brokers, json!(one.controllers), value]),
            false => table.row([setting, brokers, value]),
        }
    }
    table
}
