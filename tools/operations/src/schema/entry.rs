//! A schema as the registry returns it, and the ways to name one.

use std::fmt::{self, Display};
use std::str::FromStr;

use schemas::Format;
use schemas::frame::SchemaKey;
use serde_json::{Value, json};

use super::registry::{Registry, RegistryError, escaped};
use crate::Error;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    Latest,
    Number(i32),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

#[derive(Debug, Clone)]
pub struct Entry {
    /// A subject that has the schema, with its context, which the request may have left out. The context of the references is that of
    /// this subject. Its name is empty if the answer has none.
    pub subject: String,
    /// Zero in an answer by id or guid.
    pub version: i32,
    /// Zero in an answer by id or guid.
    pub id: i32,
    pub guid: Option<String>,
    pub format: Format,
    pub text: String,
    pub references: Vec<Reference>,
}

/// Whether a request also finds soft-deleted versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deleted {
    Hidden,
    Included,
}

impl Deleted {
    pub fn query(self) -> &'static str {
        match self {
            Deleted::Hidden => "deleted=false",
            Deleted::Included => "deleted=true",
        }
    }
}

impl Registry<'_> {
    pub(super) async fn version(
        self,
        subject: &str,
        version: Version,
        deleted: Deleted,
    ) -> Result<Entry, Error> {
        let target = format!(
            "/subjects/{}/versions/{version}?{}",
            escaped(subject),
            deleted.query()
        );
        Entry::of(&self.get(&target).await?)
    }

    /// In ascending order.
    pub(super) async fn versions(self, subject: &str, deleted: Deleted) -> Result<Vec<i32>, Error> {
        let target = format!("/subjects/{}/versions?{}", escaped(subject), deleted.query());
        Ok(items(&self.get(&target).await?).iter().map(number).collect())
    }

    /// Each context counts its own ids, and `hint` chooses among them. It is a context like `:.NAME:`, or a subject. The registry
    /// takes the first context in which that subject has the id, and otherwise the default one.
    pub(super) async fn schema(self, key: SchemaKey, hint: &str) -> Result<Entry, Error> {
        if let SchemaKey::Id(id) = key {
            return self.schema_by_id(id, hint).await;
        }
        let entry = Entry::of(&self.get(&format!("/schemas/guids/{key}")).await?)?;
        if entry.references.is_empty() {
            return Ok(entry);
        }
        // A guid is the same in all contexts, but its references are not.
        let ids = self.get(&format!("/schemas/guids/{key}/ids")).await?;
        for found in items(&ids) {
            match self.schema_by_id(number(&found["id"]), hint).await {
                Ok(own) if own.guid == entry.guid => {
                    let (context, name) = split_context(&own.subject);
                    if hint == context || hint == name {
                        return Ok(own);
                    }
                }
                Ok(_)
                | Err(Error::Registry(RegistryError {
                    status: 403 | 404, ..
                })) => {}
                Err(error) => return Err(error),
            }
        }
        self.schema_by_id(number(&ids[0]["id"]), &format!(":{}:", text(&ids[0]["context"])))
            .await
    }

    async fn schema_by_id(self, id: i32, hint: &str) -> Result<Entry, Error> {
        let mut entry = Entry::of(
            &self
                .get(&format!("/schemas/ids/{id}?subject={}", escaped(hint)))
                .await?,
        )?;
        if entry.subject.is_empty() {
            split_context(hint).0.clone_into(&mut entry.subject);
        }
        Ok(entry)
    }
}

impl Entry {
    pub fn of(answer: &Value) -> Result<Entry, Error> {
        let name = answer["schemaType"].as_str().unwrap_or(Format::Avro.name());
        let format = Format::from_name(name);
        let reference = |reference: &Value| Reference {
            name: text(&reference["name"]).to_owned(),
            subject: text(&reference["subject"]).to_owned(),
            version: number(&reference["version"]),
        };
        Ok(Entry {
            subject: text(&answer["subject"]).to_owned(),
            version: number(&answer["version"]),
            id: number(&answer["id"]),
            guid: answer["guid"].as_str().map(str::to_owned),
            format: format.ok_or_else(|| Error::Schema(format!("unknown schema type {name}")))?,
            text: text(&answer["schema"]).to_owned(),
            references: items(&answer["references"]).iter().map(reference).collect(),
        })
    }
}

impl Reference {
    pub fn to_json(&self) -> Value {
        json!({"name": self.name, "subject": self.subject, "version": self.version})
    }

    /// A subject without a context lies in the context of the subject that refers to it.
    pub fn subject_below(&self, parent: &str) -> String {
        match self.subject.starts_with(":.") {
            true => self.subject.clone(),
            false => format!("{}{}", split_context(parent).0, self.subject),
        }
    }
}

/// The context of a subject, as `:.NAME:` or empty, and its name in that context.
pub fn split_context(subject: &str) -> (&str, &str) {
    let qualified = subject.strip_prefix(":.").and_then(|rest| rest.split_once(':'));
    subject.split_at(subject.len() - qualified.map_or(subject, |(_, name)| name).len())
}

impl FromStr for Version {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Version, Self::Err> {
        match text.parse() {
            Ok(number @ 1..) => Ok(Version::Number(number)),
            _ if text == "latest" => Ok(Version::Latest),
            _ => Err("expected a version from 1, or latest"),
        }
    }
}

impl Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Latest => f.write_str("latest"),
            Version::Number(number) => write!(f, "{number}"),
        }
    }
}

pub fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub fn number(value: &Value) -> i32 {
    let number = value.as_i64().and_then(|number| i32::try_from(number).ok());
    number.unwrap_or(0)
}
