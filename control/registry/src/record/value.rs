//! Values of `_schemas`. The key names the subject and the version, so a reader ignores their copies in the value.

use std::collections::BTreeMap;

use schemas::Format;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::{TENANT, Unreadable};
use crate::content::{Content, Extras, Guid, Metadata, Reference, RuleSet, guid_of};
use crate::id_skip::IdSkip;
use crate::settings::{Config, Mode};

pub(crate) struct SchemaValue {
    pub id: i32,
    pub content: Content,
    pub is_deleted: bool,
}

pub(crate) fn read_schema(bytes: &[u8]) -> Result<SchemaValue, Unreadable> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Members {
        id: i32,
        md5: Option<String>,
        schema_type: Option<String>,
        references: Option<Vec<Reference>>,
        metadata: Option<Box<Metadata>>,
        rule_set: Option<Box<RuleSet>>,
        schema: String,
        deleted: Option<bool>,
    }
    let members: Members = serde_json::from_slice(bytes).map_err(not_a_value)?;
    let format = members
        .schema_type
        .as_deref()
        .map_or(Some(Format::Avro), Format::from_name);
    let format = format.ok_or_else(|| Unreadable::new("the schema has an unknown schemaType"))?;
    if members.id < 0 {
        return Err(Unreadable::new("the schema has a negative id"));
    }
    let extras = Extras {
        references: members.references.unwrap_or_default(),
        metadata: members.metadata,
        rule_set: members.rule_set,
    };
    let mut content = Content::new(format, &members.schema, extras);
    // A server that encrypts sensitive metadata stores the guid of the plain content.
    if let Some(guid) = members
        .md5
        .and_then(|text| Guid::try_from(types::base64::decode(&text)?).ok())
    {
        content.guid = guid;
    }
    Ok(SchemaValue {
        id: members.id,
        content,
        is_deleted: members.deleted == Some(true),
    })
}

/// The id of a schema that cannot be read otherwise. Records may carry it, so it must not be given out again.
pub(crate) fn read_id(bytes: &[u8]) -> Option<i32> {
    #[derive(Deserialize)]
    struct Members {
        id: i32,
    }
    serde_json::from_slice(bytes)
        .ok()
        .map(|members: Members| members.id)
}

pub(crate) fn write_schema(
    subject: &str,
    version: i32,
    id: i32,
    content: &Content,
    deleted: bool,
) -> Vec<u8> {
    #[derive(Serialize)]
    #[serde(rename_all = "camelCase")]
    struct Members<'a> {
        subject: &'a str,
        version: i32,
        id: i32,
        #[serde(skip_serializing_if = "Option::is_none")]
        md5: Option<String>,
        #[serde(skip_serializing_if = "Option::is_none")]
        schema_type: Option<&'a str>,
        #[serde(flatten)]
        extras: &'a Extras,
        schema: &'a str,
        deleted: bool,
    }
    let has_own_guid = content.guid != guid_of(&content.text, content.extras());
    to_json(&Members {
        subject,
        version,
        id,
        md5: has_own_guid.then(|| types::base64::encode(&content.guid)),
        schema_type: (content.format != Format::Avro).then(|| content.format.name()),
        extras: content.extras(),
        schema: &content.text,
        deleted,
    })
}

pub(crate) fn read_config(bytes: &[u8]) -> Result<Config, Unreadable> {
    let mut members: Map<String, Value> = serde_json::from_slice(bytes).map_err(not_a_value)?;
    members.retain(|name, value| !value.is_null() && !matches!(name.as_str(), "subject" | "offset" | "ts"));
    let config = Config(members);
    if !config.has_known_level() {
        return Err(Unreadable::new("the config has an unknown compatibilityLevel"));
    }
    Ok(config)
}

pub(crate) fn write_config(scope: &str, config: &Config) -> Vec<u8> {
    with_subject(scope, &config.0)
}

pub(crate) fn read_mode(bytes: &[u8]) -> Result<Mode, Unreadable> {
    let mode = read_member(bytes, "mode")?;
    mode.as_str()
        .and_then(Mode::from_name)
        .ok_or_else(|| Unreadable::new("the value has an unknown mode"))
}

pub(crate) fn write_mode(scope: &str, mode: Mode) -> Vec<u8> {
    with_subject(scope, &Map::from_iter([("mode".to_owned(), mode.name().into())]))
}

pub(crate) fn read_deleted_version(bytes: &[u8]) -> Result<i32, Unreadable> {
    i32::deserialize(read_member(bytes, "version")?).map_err(not_a_value)
}

pub(crate) fn write_deleted_version(subject: &str, version: i32) -> Vec<u8> {
    to_json(&json!({ "subject": subject, "version": version }))
}

pub(crate) fn write_context(context: &str) -> Vec<u8> {
    format!(r#"{{"tenant":"{TENANT}","context":{}}}"#, Value::from(context)).into_bytes()
}

/// The highest id of each context. Other servers may write anything under this key, and that means none.
pub(crate) fn read_highest_ids(bytes: &[u8]) -> BTreeMap<String, i32> {
    let ids = read_member(bytes, "highestIds").ok();
    ids.and_then(|ids| Deserialize::deserialize(ids).ok())
        .unwrap_or_default()
}

/// The skip that the record of the highest ids names.
pub(crate) fn read_id_skip(bytes: &[u8]) -> Option<IdSkip> {
    IdSkip::deserialize(read_member(bytes, "skip").ok()?).ok()
}

pub(crate) fn write_highest_ids(ids: &BTreeMap<&str, i32>, skip: Option<&IdSkip>) -> Vec<u8> {
    match skip {
        Some(skip) => to_json(&json!({ "highestIds": ids, "skip": skip })),
        None => to_json(&json!({ "highestIds": ids })),
    }
}

/// Serialising fails only for maps whose keys are not strings, and this crate has none.
pub(crate) fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("all keys are strings")
}

fn read_member(bytes: &[u8], name: &str) -> Result<Value, Unreadable> {
    let mut members: Map<String, Value> = serde_json::from_slice(bytes).map_err(not_a_value)?;
    Ok(members.remove(name).unwrap_or_default())
}

fn with_subject(subject: &str, others: &Map<String, Value>) -> Vec<u8> {
    #[derive(Serialize)]
    struct Members<'a> {
        #[serde(skip_serializing_if = "str::is_empty")]
        subject: &'a str,
        #[serde(flatten)]
        others: &'a Map<String, Value>,
    }
    to_json(&Members { subject, others })
}

fn not_a_value(error: serde_json::Error) -> Unreadable {
    Unreadable::json("value", &error)
}
