//! `ringlog schema show`.

use clap::Args;
use schemas::frame::SchemaKey;
use serde_json::{Value, json};

use super::entry::{Deleted, Entry, Reference, Version, items, number, text};
use super::layout::schema_lines;
use super::registry::Registry;
use crate::CliError;
use crate::output::{self, Style, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Show {
    #[arg(value_name = "SUBJECT", required_unless_present = "id")]
    subject: Option<String>,
    /// A number, or latest.
    #[arg(value_name = "VERSION", default_value = "latest")]
    number: Version,
    /// Show the schema with this id or guid, and the subjects that have it.
    #[arg(long, value_name = "ID", conflicts_with_all = ["subject", "deleted"], value_parser = parse_key)]
    id: Option<SchemaKey>,
    /// Also find versions that are soft-deleted.
    #[arg(long)]
    deleted: bool,
    /// Print only the schema, as a file for `schema register`.
    #[arg(long, conflicts_with = "json")]
    schema_only: bool,
    #[command(flatten)]
    target: Target,
}

fn parse_key(text: &str) -> Result<SchemaKey, &'static str> {
    let guid = || uuid::Uuid::try_parse(text).map(|guid| SchemaKey::Guid(guid.into_bytes()));
    let key = text.parse().map(SchemaKey::Id).or_else(|_| guid());
    key.map_err(|_| "expected a number or a guid")
}

impl Show {
    pub fn run(self) -> Result<(), CliError> {
        let shown = self
            .target
            .run(async |cluster| self.ask(Registry(&cluster)).await)?;
        let lines = schema_lines(text(&shown["format"]), text(&shown["schema"]));
        if self.target.json {
            View::json(&shown).print();
        } else if self.schema_only {
            output::export(&lines.join("\n"));
        } else {
            facts(&shown).print();
            output::lines(&format!("\n{}", lines.join("\n")));
        }
        Ok(())
    }

    pub async fn ask(&self, registry: Registry<'_>) -> Result<Value, CliError> {
        if let Some(key) = self.id {
            return by_key(registry, key).await;
        }
        let subject = self.subject.as_deref().unwrap_or_default();
        let deleted = if self.deleted {
            Deleted::Included
        } else {
            Deleted::Hidden
        };
        let entry = registry.version(subject, self.number, deleted).await?;
        let mut shown = to_json(&entry);
        shown["subject"] = json!(subject);
        shown["version"] = json!(entry.version);
        shown["versions"] = json!(registry.versions(subject, deleted).await?);
        shown["compatibility"] = json!(registry.level(Some(subject)).await?);
        Ok(shown)
    }
}

async fn by_key(registry: Registry<'_>, key: SchemaKey) -> Result<Value, CliError> {
    let mut shown = to_json(&registry.schema(key, "").await?);
    let id = match key {
        SchemaKey::Id(id) => Some(id),
        SchemaKey::Guid(_) => {
            // The route below takes the ids of the default context.
            let ids = registry.get(&format!("/schemas/guids/{key}/ids")).await?;
            let found = items(&ids).iter().find(|found| found["context"] == ".");
            found.map(|found| number(&found["id"]))
        }
    };
    shown["id"] = json!(id);
    shown["subjects"] = match id {
        Some(id) => registry.get(&format!("/schemas/ids/{id}/versions")).await?,
        None => json!([]),
    };
    Ok(shown)
}

fn to_json(entry: &Entry) -> Value {
    json!({
        "id": entry.id,
        "guid": entry.guid,
        "format": entry.format.name(),
        "references": Vec::from_iter(entry.references.iter().map(Reference::to_json)),
        "schema": entry.text,
    })
}

fn facts(shown: &Value) -> View {
    let mut view = View::text();
    let mut fact = |label: &str, fact: &str| {
        view.line(&[(Style::Heading, &format!("{label:<15}")), (Style::Plain, fact)]);
    };
    for key in [
        "subject",
        "version",
        "versions",
        "id",
        "guid",
        "format",
        "compatibility",
    ] {
        match &shown[key] {
            Value::Null => {}
            Value::String(text) => fact(key, text),
            Value::Array(numbers) => fact(
                key,
                &Vec::from_iter(numbers.iter().map(Value::to_string)).join(", "),
            ),
            other => fact(key, &other.to_string()),
        }
    }
    let place = |place: &Value| format!("{}, version {}", text(&place["subject"]), place["version"]);
    for subject in items(&shown["subjects"]) {
        fact("subject", &place(subject));
    }
    for reference in items(&shown["references"]) {
        fact(
            "reference",
            &format!("{}: {}", text(&reference["name"]), place(reference)),
        );
    }
    view
}
