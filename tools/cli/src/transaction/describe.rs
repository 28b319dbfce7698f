//! `ringlog transaction describe`.

use clap::Args;
use serde_json::json;

use crate::CliError;
use crate::output::{Table, View, time};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Describe {
    #[arg(value_name = "TRANSACTIONAL_ID", required = true)]
    ids: Vec<String>,
    #[command(flatten)]
    target: Target,
}

impl Describe {
    pub fn run(self) -> Result<(), CliError> {
        let mut table = Table::new([
            "TRANSACTIONAL ID",
            "COORDINATOR",
            "PRODUCER ID",
            "EPOCH",
            "STATE",
            "TIMEOUT MS",
            "STARTED",
            "OPEN MS",
            "PARTITIONS",
        ]);
        self.target.run(async |cluster| {
            for id in &self.ids {
                let found = cluster.transaction(id).await?;
                let open_since = found.start_ms.filter(|_| found.is_ongoing());
                let partitions = found
                    .partitions
                    .iter()
                    .map(|(topic, index)| format!("{topic}-{index}"));
                table.row([
                    json!(found.transactional_id),
                    json!(found.coordinator),
                    json!(found.producer_id),
                    json!(found.producer_epoch),
                    json!(found.state),
                    json!(found.timeout_ms),
                    json!(found.start_ms.map(time::format)),
                    json!(open_since.map(|start_ms| (reactor::wall_ms() - start_ms).max(0))),
                    json!(partitions.collect::<Vec<_>>()),
                ]);
            }
            Ok(())
        })?;
        View::table(&table, self.target.json).print();
        Ok(())
    }
}
