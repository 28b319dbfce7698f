//! `ringlog schema list`.

use std::collections::BTreeMap;

use client::Cluster;
use serde_json::json;

use super::entry::{Deleted, items, number, text};
use super::registry::{Registry, escaped};
use crate::{Answer, Error, OPERAND, Table, request};

/// Entries in one answer, each with its schema. Larger: fewer requests. Smaller: less memory.
const PAGE_ENTRIES: usize = 250;

request! {
    #[derive(Default)]
    pub struct List: "schema list" -> Vec<Subject> {
        prefix: Option<String> => OPERAND,
        deleted: bool => "deleted",
    }
}

/// A subject with its latest version.
pub struct Subject {
    pub name: String,
    pub format: String,
    pub version: i32,
    pub id: i32,
    is_deleted: bool,
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<Subject>>, Error> {
        let registry = Registry(cluster);
        let live = self.latest(registry, Deleted::Hidden).await?;
        let mut all = BTreeMap::new();
        if self.deleted {
            all = self.latest(registry, Deleted::Included).await?;
        }
        all.extend(live);
        let subjects = Vec::from_iter(all.into_values());
        Ok(Answer::new(self.table(&subjects).to_json(), subjects))
    }

    pub fn table(&self, subjects: &[Subject]) -> Table {
        let mut columns = vec!["SUBJECT", "FORMAT", "VERSION", "ID"];
        columns.extend(self.deleted.then_some("DELETED"));
        let mut table = Table::new(columns);
        for Subject {
            name,
            format,
            version,
            id,
            is_deleted,
        } in subjects
        {
            table.row([
                json!(name),
                json!(format),
                json!(version),
                json!(id),
                json!(is_deleted),
            ]);
        }
        table
    }

    async fn latest(
        &self,
        registry: Registry<'_>,
        deleted: Deleted,
    ) -> Result<BTreeMap<String, Subject>, Error> {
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
                let subject = Subject {
                    name: text(&entry["subject"]).to_owned(),
                    format: entry["schemaType"].as_str().unwrap_or("AVRO").to_owned(),
                    version: number(&entry["version"]),
                    id: number(&entry["id"]),
                    // The caller replaces the subjects that are also live.
                    is_deleted: deleted == Deleted::Included,
                };
                latest.insert(subject.name.clone(), subject);
            }
            if items(&page).len() < PAGE_ENTRIES {
                return Ok(latest);
            }
            offset += PAGE_ENTRIES;
        }
    }
}
