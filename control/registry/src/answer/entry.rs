//! A schema and a list as answers show them.

use std::borrow::Cow;

use schemas::Format;
use serde::Serialize;
use uuid::Uuid;

use super::call::{Answer, Call, Reply};
use crate::content::{Content, Extras};
use crate::error::{Code, Refusal};
use crate::limits::MAX_ANSWER_BYTES;
use crate::record::value::to_json;
use crate::route::Spelling;
use crate::state::{SchemaId, Version};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Entry<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    pub guid: Uuid,
    pub schema_type: &'static str,
    #[serde(flatten)]
    pub extras: &'a Extras,
    pub schema: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
}

impl<'a> Entry<'a> {
    pub fn of(content: &'a Content) -> Entry<'a> {
        Entry {
            subject: None,
            version: None,
            id: None,
            guid: Uuid::from_bytes(content.guid),
            schema_type: content.format.name(),
            extras: content.extras(),
            schema: Cow::Borrowed(&content.text),
            max_id: None,
            deleted: false,
        }
    }
}

impl<'a> Call<'a> {
    /// The schema alone, with its text in the form that the request asks for.
    pub fn schema_entry(&self, schema: SchemaId) -> Result<Entry<'a>, Refusal> {
        let content = self.state.content(schema);
        let is_printed_anew = match self.options.spelling {
            Spelling::Stored => false,
            Spelling::Serialized => content.format == Format::Protobuf,
            Spelling::Resolved => content.format == Format::Avro && !content.references().is_empty(),
        };
        let mut entry = Entry::of(content);
        if is_printed_anew {
            self.respell(&mut entry, &*self.parser.stored(schema)?);
        }
        Ok(entry)
    }

    /// The schema for a deserializer. Those for Go compile the text, and reject one that declares the entry of a map.
    pub fn consumer_entry(&self, schema: SchemaId) -> Result<Entry<'a>, Refusal> {
        let content = self.state.content(schema);
        let mut entry = self.schema_entry(schema)?;
        // A text that cannot be parsed here may still serve the client.
        if content.format == Format::Protobuf
            && self.options.spelling != Spelling::Serialized
            && content.text.contains("map_entry")
            && let Ok(parsed) = self.parser.stored(schema)
            && let Some(text) = parsed.text_with_maps()
        {
            entry.schema = text.into();
        }
        Ok(entry)
    }

    pub fn respell(&self, entry: &mut Entry<'_>, parsed: &schemas::Schema) {
        let text = match self.options.spelling {
            Spelling::Stored => None,
            Spelling::Serialized => parsed.serialized(),
            Spelling::Resolved => parsed.resolved_text(),
        };
        if let Some(text) = text {
            entry.schema = text.into();
        }
    }

    pub fn entry<'s>(&self, subject: &'s str, version: Version) -> Result<Entry<'s>, Refusal>
    where
        'a: 's,
    {
        Ok(Entry {
            subject: Some(subject),
            version: Some(version.number),
            id: Some(version.schema.id),
            deleted: version.is_deleted,
            ..self.schema_entry(version.schema)?
        })
    }

    /// The part of a list that `offset` and `limit` choose.
    pub fn page<I: Iterator>(&self, items: I) -> impl Iterator<Item = I::Item> + use<I> {
        items.skip(self.options.page.offset).take(self.options.page.limit)
    }

    pub fn list(&self, items: impl Iterator<Item = impl Serialize>) -> Answer {
        array(&mut self.page(items).map(|item| Ok(to_json(&item))))
    }
}

/// Joins JSON values, and stops when the answer becomes too long.
pub(super) fn array(items: &mut dyn Iterator<Item = Result<Vec<u8>, Refusal>>) -> Answer {
    let mut body = vec![b'['];
    for item in items {
        let item = item?;
        if body.len() + item.len() + 2 > MAX_ANSWER_BYTES {
            return Err(Code::TooLarge.because(format!(
                "The list is longer than {MAX_ANSWER_BYTES} bytes: ask for its parts with offset and limit"
            )));
        }
        if body.len() > 1 {
            body.push(b',');
        }
        body.extend(item);
    }
    body.push(b']');
    Ok(Reply::bytes(body))
}
