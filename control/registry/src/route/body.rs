//! The bodies of requests. Unknown members are ignored.

use schemas::Format;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Map, Value};

use super::encoding;
use crate::coercion::{boolean, optional_integer, optional_text};
use crate::content::{Extras, LATEST, Metadata, Reference, RuleSet};
use crate::error::{Code, Refusal};
use crate::limits::{MAX_REFERENCES, MAX_SCHEMA_BYTES};
use crate::settings::Mode;

/// A schema that a client registers, looks up or checks.
#[derive(Clone, Debug)]
pub(crate) struct Draft {
    pub format: Format,
    /// Empty if the client changes only the metadata or the rules of the latest version.
    pub text: String,
    pub extras: Extras,
    pub id: Option<i32>,
    /// A number, or [`LATEST`] for the next one.
    pub version: Option<i32>,
    pub tagging: Tagging,
}

/// The change that a registration requests for the tags inside the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tagging {
    None,
    /// Copy the tags of the latest version.
    Propagate,
    /// Add or remove tags.
    Edit,
}

pub(super) fn draft(body: &[u8]) -> Result<Box<Draft>, Refusal> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Members {
        #[serde(default, deserialize_with = "optional_text")]
        schema: Option<String>,
        schema_type: Option<String>,
        references: Option<Vec<Reference>>,
        metadata: Option<Box<Metadata>>,
        rule_set: Option<Box<RuleSet>>,
        #[serde(default, deserialize_with = "optional_integer")]
        id: Option<i32>,
        #[serde(default, deserialize_with = "optional_integer")]
        version: Option<i32>,
        schema_tags_to_add: Option<Vec<IgnoredAny>>,
        schema_tags_to_remove: Option<Vec<IgnoredAny>>,
        #[serde(default, deserialize_with = "boolean")]
        propagate_schema_tags: bool,
    }
    let mut members: Members = object(body)?;
    let text = members
        .schema
        .filter(|text| !text.trim().is_empty())
        .unwrap_or_default();
    if text.len() > MAX_SCHEMA_BYTES {
        let bytes = text.len();
        return Err(Code::TooLarge.because(format!(
            "The schema has {bytes} bytes, and the limit is {MAX_SCHEMA_BYTES}"
        )));
    }
    let format = members.schema_type.filter(|name| !name.is_empty());
    let format = format.as_deref().map_or(Some(Format::Avro), Format::from_name);
    let format = format
        .ok_or_else(|| Code::InvalidSchema.because("Invalid schemaType: expected AVRO, JSON or PROTOBUF"))?;
    let references = members.references.unwrap_or_default();
    check_references(&references)?;
    if let Some(rule_set) = &mut members.rule_set {
        rule_set.complete()?;
    }
    if members.version.is_some_and(|version| version < LATEST) {
        return Err(Code::InvalidVersion.because("Invalid version: expected a positive number or -1"));
    }
    let edits = [members.schema_tags_to_add, members.schema_tags_to_remove];
    let tagging = if edits.iter().flatten().any(|tags| !tags.is_empty()) {
        Tagging::Edit
    } else if members.propagate_schema_tags {
        Tagging::Propagate
    } else {
        Tagging::None
    };
    Ok(Box::new(Draft {
        tagging,
        format,
        text,
        extras: Extras {
            references,
            metadata: members.metadata,
            rule_set: members.rule_set,
        },
        id: members.id.filter(|&id| id >= 0),
        version: members.version.filter(|&version| version != 0),
    }))
}

pub(super) fn mode(body: &[u8]) -> Result<Mode, Refusal> {
    let mode = object::<Map<String, Value>>(body)?
        .get("mode")
        .and_then(Value::as_str)
        .and_then(Mode::from_name);
    mode.ok_or_else(|| {
        Code::InvalidMode.because("Invalid mode: expected READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")
    })
}

pub(super) fn object<T: DeserializeOwned>(body: &[u8]) -> Result<T, Refusal> {
    let body = encoding::to_utf_8(body)?;
    check_object(&body)?;
    serde_json::from_slice(&body).map_err(malformed)
}

/// serde would also fill a struct from an array.
fn check_object(body: &[u8]) -> Result<(), Refusal> {
    match body.trim_ascii() {
        b"" | b"null" => Err(Code::Unprocessable.because("The request needs a body")),
        [b'{', ..] => Ok(()),
        _ => Err(Code::BadRequest.because("Invalid body: expected a JSON object")),
    }
}

fn check_references(references: &[Reference]) -> Result<(), Refusal> {
    let is_complete = |reference: &Reference| {
        !reference.name.is_empty()
            && !reference.subject.is_empty()
            && matches!(reference.version, LATEST | 1..)
    };
    if references.len() > MAX_REFERENCES {
        Err(Code::InvalidSchema.because(format!(
            "Invalid schema: it has more than {MAX_REFERENCES} references"
        )))
    } else if !references.iter().all(is_complete) {
        Err(Code::InvalidSchema.because("Invalid reference: expected a name, a subject and a version"))
    } else {
        Ok(())
    }
}

fn malformed(error: serde_json::Error) -> Refusal {
    Code::BadRequest.because(format!("Invalid body: {error}"))
}
