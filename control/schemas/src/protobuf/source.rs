//! Reads one file from its text or from its descriptor in base64.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use prost::Message as _;

use super::guard;
use super::limits::{Budget, MAX_TEXT_BYTES, excerpt};
use super::model::{Field, File, MAP_ENTRY, Message, Type};
use super::spelling::restore_reserved_names;
use super::wire::Reader;

const NO_EDITIONS: &str = "Protobuf editions are not supported: use syntax \"proto2\" or \"proto3\"";

/// Whether a schema is base64. Every statement of a text has a character that base64 lacks.
pub(super) fn is_descriptor(text: &str) -> bool {
    let text = text.trim();
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    !text.is_empty() && !text.starts_with("//") && text.bytes().all(is_digit)
}

pub(super) fn read(text: &str, budget: &mut Budget) -> Result<File, String> {
    if text.len() > MAX_TEXT_BYTES {
        return Err(format!(
            "the schema has {} bytes, and the limit is {MAX_TEXT_BYTES}",
            text.len()
        ));
    }
    if !is_descriptor(text) {
        return read_text(text, budget);
    }
    let file = read_descriptor(text, budget)
        .map_err(|reason| format!("not a .proto text, and not a valid descriptor in base64: {reason}"))?;
    match file.syntax() {
        "" | "proto2" | "proto3" => Ok(file),
        "editions" => Err(NO_EDITIONS.to_owned()),
        other => Err(format!("unknown syntax {}", excerpt(other))),
    }
}

fn read_descriptor(text: &str, budget: &mut Budget) -> Result<File, String> {
    let bytes = STANDARD_NO_PAD
        .decode(text.trim().trim_end_matches('='))
        .map_err(|error| error.to_string())?;
    guard::descriptor(&bytes, budget)?;
    File::decode(&bytes[..]).map_err(|error| error.to_string())
}

fn read_text(text: &str, budget: &mut Budget) -> Result<File, String> {
    let text = guard::text(text, budget)?;
    if text.trim_start().starts_with("edition") {
        return Err(NO_EDITIONS.to_owned());
    }
    let mut parsed = protox_parse::parse("", &text).map_err(|error| {
        let reason: String = error.to_string().chars().take(300).collect();
        format!(
            "{}: {reason}",
            guard::position(&text, error.span().map_or(text.len(), |span| span.start))
        )
    })?;
    parsed.source_code_info = None;
    let mut file = File::decode(&parsed.encode_to_vec()[..]).map_err(|error| error.to_string())?;
    restore_reserved_names(&mut file.messages, &mut file.enums);
    move_implied_messages_last(&mut file.messages, file.extensions.iter());
    Ok(file)
}

/// Records name a nested message by its position. In a text, Confluent counts only the declared messages,
/// while protox also counts those that a map or a group implies.
fn move_implied_messages_last<'a>(messages: &mut [Message], fields: impl Iterator<Item = &'a Field>) {
    let groups: BTreeSet<_> = fields
        .filter(|field| field.kind() == Type::Group)
        .map(Field::type_name)
        .collect();
    messages.sort_by_cached_key(|message| {
        // An entry that the text declares has its option still uninterpreted.
        let is_implied_entry = matches!(Reader::new(message.options()).field(), Ok(Some((MAP_ENTRY, _))));
        is_implied_entry || groups.contains(message.name.as_str())
    });
    for message in messages {
        move_implied_messages_last(
            &mut message.messages,
            message.fields.iter().chain(&message.extensions),
        );
    }
}
