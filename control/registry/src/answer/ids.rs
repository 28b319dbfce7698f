//! Reads by id and by guid: the requests of consumers.

use serde_json::json;
use types::LeanSort;

use super::access::{Act, denied};
use super::call::{Answer, Call, Reply};
use super::entry::Entry;
use crate::content::Guid;
use crate::error::{Code, Refusal};
use crate::route::IdPart;
use crate::state::{SchemaId, Version};
use crate::subject;

impl Call<'_> {
    /// `hint` is a subject or a context. Each context counts its own ids, so the hint chooses among them.
    pub fn by_id(&self, id: i32, hint: &str, part: IdPart) -> Answer {
        let (context, name) = subject::split(hint);
        let named = self.namesakes(hint).find_map(|subject| {
            let schema = self.state.schema(subject::context_of(&subject), id)?;
            self.state.use_in(schema, &subject)
        });
        let schema = named
            .map(|(_, version)| version.schema)
            .or_else(|| self.state.schema(context, id));
        let schema = schema.ok_or_else(|| Code::SchemaNotFound.because(format!("Schema {id} not found")))?;
        let is_readable = |(subject, _): &(&str, Version)| self.may(Act::Read, subject);
        let readable_uses = || self.state.uses_of(schema).filter(is_readable);
        let shown = named.filter(is_readable).or_else(|| readable_uses().next());
        if shown.is_none() && !self.may_read_schema(schema) {
            return Err(self.schema_denied(schema));
        }
        // Any other schema with this id is only a substitute: a record that this copy still lacks may give the id to the subject itself.
        let is_final = name.is_empty() || named.is_some_and(|(subject, _)| subject == hint);
        let listed = || readable_uses().filter(|(_, version)| self.options.deleted.shows(version));
        match part {
            IdPart::Entry { with_max_id } => {
                let mut entry: Entry<'_> = self.consumer_entry(schema)?;
                entry.subject = shown.map(|(subject, _)| subject);
                entry.version = shown.map(|(_, version)| version.number);
                if with_max_id {
                    entry.max_id = self
                        .state
                        .context(self.state.context_name(schema))
                        .map(|it| it.highest_id);
                }
                Ok(Reply {
                    is_final: is_final && !with_max_id,
                    ..Reply::json(&entry)
                })
            }
            IdPart::Text => Ok(Reply {
                is_final,
                ..Reply::bytes(self.consumer_entry(schema)?.schema.as_bytes().into())
            }),
            IdPart::Subjects => {
                let mut subjects: Vec<&str> = listed().map(|(subject, _)| subject).collect();
                subjects.dedup();
                self.list(subjects.into_iter())
            }
            IdPart::Versions => self.list(
                listed().map(|(subject, version)| json!({ "subject": subject, "version": version.number })),
            ),
        }
    }

    pub fn by_guid(&self, guid: Guid) -> Answer {
        let schema = self.readable_with_guid(guid)?[0];
        Ok(Reply {
            is_final: true,
            ..Reply::json(&self.consumer_entry(schema)?)
        })
    }

    pub fn ids_of_guid(&self, guid: Guid) -> Answer {
        let schemas = self.readable_with_guid(guid)?.into_iter();
        self.list(
            schemas.map(|schema| json!({ "context": self.state.context_name(schema), "id": schema.id })),
        )
    }

    /// At least one schema, in the same order on every broker.
    fn readable_with_guid(&self, guid: Guid) -> Result<Vec<SchemaId>, Refusal> {
        let mut schemas: Vec<SchemaId> = self.state.schemas_with_guid(guid).collect();
        schemas.lean_sort_by_key(|&schema| (self.state.context_name(schema), schema.id));
        let Some(&first) = schemas.first() else {
            return Err(
                Code::SchemaNotFound.because(format!("Schema {} not found", uuid::Uuid::from_bytes(guid)))
            );
        };
        schemas.retain(|&schema| self.may_read_schema(schema));
        if schemas.is_empty() {
            Err(self.schema_denied(first))
        } else {
            Ok(schemas)
        }
    }

    /// The audit trail learns the topic. The client does not: it could list all topics by counting ids.
    fn schema_denied(&self, schema: SchemaId) -> Refusal {
        let subject = self
            .state
            .uses_of(schema)
            .next()
            .map_or("", |(subject, _)| subject);
        Refusal {
            message: "Not authorized: the request needs DESCRIBE for one of the schema's subjects".to_owned(),
            ..denied(Act::Read, subject)
        }
    }
}
