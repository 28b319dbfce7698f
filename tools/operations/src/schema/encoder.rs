//! Converts JSON to keys or values, by one schema of the registry.

use client::Cluster;
use schemas::frame::{self, SchemaKey};

use super::catalog::{self, guarded};
use super::entry::{Deleted, Version};
use super::registry::Registry;
use crate::Error;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SchemaChoice {
    LatestOf(String),
    /// The topic's subject selects the context, as it will for the readers.
    Id {
        id: i32,
        subject: String,
    },
}

pub struct Encoder {
    id: i32,
    schema: schemas::Schema,
    message: Option<String>,
}

impl Encoder {
    /// `message` names a message of a Protobuf schema. The default is the first.
    pub async fn load(
        cluster: &Cluster,
        choice: &SchemaChoice,
        message: Option<&str>,
    ) -> Result<Encoder, Error> {
        let registry = Registry(cluster);
        let (id, entry) = match choice {
            SchemaChoice::Id { id, subject } => (*id, registry.schema(SchemaKey::Id(*id), subject).await?),
            SchemaChoice::LatestOf(subject) => {
                let entry = registry
                    .version(subject, Version::Latest, Deleted::Hidden)
                    .await?;
                (entry.id, entry)
            }
        };
        if message.is_some() && entry.format != schemas::Format::Protobuf {
            let why = format!("schema {id} is {}, and only Protobuf has messages", entry.format);
            return Err(Error::Usage(why));
        }
        let (schema, _) = catalog::parse(registry, &entry).await?;
        let message = message.map(str::to_owned);
        Ok(Encoder { id, schema, message })
    }

    /// The bytes with the schema's id before them. The error names the field that does not fit.
    pub fn encode(&self, json: &[u8]) -> Result<Vec<u8>, String> {
        let json = str::from_utf8(json).map_err(|error| format!("not UTF-8 at byte {}", error.valid_up_to()));
        let payload = json.and_then(|json| guarded(|| self.schema.encode(json, self.message.as_deref())));
        match payload {
            Ok(payload) => Ok(frame::write(self.id, &payload)),
            Err(why) => Err(format!("does not fit schema {}: {why}", self.id)),
        }
    }
}
