//! Finds the format of a schema.

use std::path::Path;

use schemas::Format;
use schemas::value::Value;

use crate::Error;

/// Detects the format by the file's ending, else by its content. `.json` says nothing, because many Avro
/// schemas have that ending.
pub fn format(path: &Path, text: &str) -> Result<Format, Error> {
    let name = path.to_string_lossy().to_ascii_lowercase();
    let endings = [
        (".avsc", Format::Avro),
        (".avro", Format::Avro),
        (".proto", Format::Protobuf),
        (".schema.json", Format::Json),
        (".jsonschema", Format::Json),
    ];
    if let Some((_, format)) = endings.into_iter().find(|(ending, _)| name.ends_with(ending)) {
        return Ok(format);
    }
    if !name.ends_with(".json") && !text.trim_start().starts_with(['{', '[', '"']) {
        return Ok(Format::Protobuf);
    }
    let schema =
        Value::parse(text).map_err(|error| Error::Usage(format!("the schema is not JSON: {error}")))?;
    let has = |name: &str| schema.get(name).is_some();
    let json_schema_words = ["$schema", "$id", "$ref", "properties", "oneOf", "anyOf", "allOf"];
    match schema.get("type").and_then(Value::as_str) {
        Some("record" | "enum" | "fixed" | "map" | "int" | "long" | "float" | "double" | "bytes") => {
            Ok(Format::Avro)
        }
        Some("object" | "integer" | "number") => Ok(Format::Json),
        _ if json_schema_words.into_iter().any(has) => Ok(Format::Json),
        _ if schema.as_str().is_some() || schema.as_array().is_some() => Ok(Format::Avro),
        _ => Err(Error::Usage(
            "the schema may be Avro or JSON Schema: name its format (--format avro or --format json)"
                .to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unclear_format_is_not_guessed() {
        let found = |name: &str, text: &str| format(Path::new(name), text).ok();
        assert_eq!(found("A.AVSC", "{}"), Some(Format::Avro));
        assert_eq!(found("a.json", r#"{"type":"record"}"#), Some(Format::Avro));
        assert_eq!(found("a.json", r#"{"type":"object"}"#), Some(Format::Json));
        assert_eq!(found("-", "syntax = \"proto3\";"), Some(Format::Protobuf));
        assert_eq!(found("a.json", r#"{"type":"string"}"#), None);
    }
}
