//! `ringlog schema list`.

use std::collections::BTreeMap;

use clap::Args;
use serde_json::json;

use super::entry::{Deleted, items, number, text};
use super::registry::{Registry, escaped};
use crate::CliError;
use crate::output::{Table, View};
use crate::target::Target;

/// Entries in one answer, each with its schema. Larger: fewer requests. Smaller: less memory.
const PAGE_ENTRIES: usize = 250;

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

/// The format, the version and the id.
type Latest = (String, i32, i32);

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let table = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster)).await)?;
        View::table(&table, self.target.json).print();
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>) -> Result<Table, CliError> {
        let live = self.latest(registry, Deleted::Hidden).await?;
        let mut columns = vec!["SUBJECT", "FORMAT", "VERSION", "ID"];
        let mut all = BTreeMap::new();
        if self.deleted {
            columns.push("DELETED");
            all = self.latest(registry, Deleted::Included).await?;
        }
        all.extend(live.clone());
        let mut table = Table::new(columns);
        for (subject, (format, version, id)) in all {
            let is_deleted = !live.contains_key(&subject);
            table.row([
                json!(subject),
                json!(format),
                json!(version),
                json!(id),
                json!(is_deleted),
            ]);
        }
        Ok(table)
    }

    async fn latest(
        &self,
        registry: Registry<'_>,
        deleted: Deleted,
    ) -> Result<BTreeMap<String, Latest>, CliError> {
        let prefix = escaped(self.prefix.as_deref().unwrap_or(":*:"));
        let target = format!(
            "/schemas?latestOnly=true&subjectPrefix={prefix}&{}",
            deleted.query()
        );
        let (mut latest, mut offset) = (BTreeMap::new(), 0);
        loop {
            let page = registry
                .get(&format!("{target}&offset={offset}&limit={PAGE_ENTRIES}"))
                .await?;
            for entry in items(&page) {
                let format = entry["schemaType"].as_str().unwrap_or("AVRO").to_owned();
                let facts = (format, number(&entry["version"]), number(&entry["id"]));
                latest.insert(text(&entry["subject"]).to_owned(), facts);
            }
            if items(&page).len() < PAGE_ENTRIES {
                return Ok(latest);
            }
            offset += PAGE_ENTRIES;
        }
    }
}
