//! `ringlog schema show`.

use client::Cluster;
use schemas::frame::SchemaKey;
use serde_json::{Value, json};

use super::entry::{Deleted, Entry, Reference, Version, items, number, text};
use super::registry::{Registry, escaped};
use crate::{Answer, Error, OPERAND, Parsed, request};

request! {
    #[derive(Default)]
    pub struct Show: "schema show" -> Shown {
        /// With an id, it selects the context.
        subject: Option<String> => OPERAND,
        /// `None`: the latest version.
        number: Option<Version> => OPERAND,
        id: Option<Parsed<SchemaKey>> => "id",
        deleted: bool => "deleted",
    }
}

pub struct Shown {
    pub entry: Entry,
    /// `None`: the default context has no schema with this guid.
    pub id: Option<i32>,
    /// All versions of the subject, if the request names one.
    pub versions: Vec<i32>,
    /// The compatibility level of that subject.
    pub level: Option<String>,
    /// The subjects and versions that have the schema, if the request names an id.
    pub subjects: Vec<(String, i32)>,
}

pub fn parse_key(text: &str) -> Result<SchemaKey, &'static str> {
    let guid = || uuid::Uuid::try_parse(text).map(|guid| SchemaKey::Guid(guid.into_bytes()));
    let key = text.parse().map(SchemaKey::Id).or_else(|_| guid());
    key.map_err(|_| "expected a number or a guid")
}

impl Show {
    pub fn latest(subject: &str) -> Show {
        Show {
            subject: Some(subject.to_owned()),
            ..Show::default()
        }
    }

    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Shown>, Error> {
        let registry = Registry(cluster);
        let subject = self.subject.as_deref().unwrap_or_default();
        if let Some(key) = &self.id {
            return by_key(registry, key.value, subject).await;
        }
        let deleted = if self.deleted {
            Deleted::Included
        } else {
            Deleted::Hidden
        };
        let entry = registry
            .version(subject, self.number.unwrap_or(Version::Latest), deleted)
            .await?;
        let versions = registry.versions(subject, deleted).await?;
        let (id, level) = (Some(entry.id), Some(registry.level(Some(subject)).await?));
        let mut json = to_json(&entry, id);
        json["subject"] = json!(subject);
        json["version"] = json!(entry.version);
        json["versions"] = json!(versions);
        json["compatibility"] = json!(level);
        Ok(Answer::new(
            json,
            Shown {
                entry,
                id,
                versions,
                level,
                subjects: Vec::new(),
            },
        ))
    }
}

async fn by_key(registry: Registry<'_>, key: SchemaKey, hint: &str) -> Result<Answer<Shown>, Error> {
    let entry = registry.schema(key, hint).await?;
    let (id, hint) = match key {
        SchemaKey::Id(id) => (Some(id), escaped(hint)),
        SchemaKey::Guid(_) => {
            let ids = registry.get(&format!("/schemas/guids/{key}/ids")).await?;
            let found = items(&ids).iter().find(|found| found["context"] == ".");
            (found.map(|found| number(&found["id"])), String::new())
        }
    };
    let mut json = to_json(&entry, id);
    json["subjects"] = match id {
        Some(id) => {
            registry
                .get(&format!("/schemas/ids/{id}/versions?subject={hint}"))
                .await?
        }
        None => json!([]),
    };
    let subject = |found: &Value| (text(&found["subject"]).to_owned(), number(&found["version"]));
    let subjects = items(&json["subjects"]).iter().map(subject).collect();
    Ok(Answer::new(
        json,
        Shown {
            entry,
            id,
            versions: Vec::new(),
            level: None,
            subjects,
        },
    ))
}

fn to_json(entry: &Entry, id: Option<i32>) -> Value {
    json!({
        "id": id,
        "guid": entry.guid,
        "format": entry.format.name(),
        "references": Vec::from_iter(entry.references.iter().map(Reference::to_json)),
        "schema": entry.text,
    })
}
