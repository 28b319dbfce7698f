//! A parsed schema of any format.

use std::fmt;

use crate::avro::AvroSchema;
use crate::json::JsonSchema;
use crate::protobuf::ProtobufSchema;
use crate::{DataError, Format, SchemaError};

/// A parsed schema, with everything that it refers to.
pub struct Schema(Parsed);

enum Parsed {
    Avro(Box<AvroSchema>),
    Json(Box<JsonSchema>),
    Protobuf(Box<ProtobufSchema>),
}

/// A schema that another schema refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Referenced<'a> {
    /// Avro's full name, the path of an `import`, or the text of a `$ref`.
    pub name: &'a str,
    pub text: &'a str,
}

/// The rules by which a text is parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strictness {
    /// A client wants to register the schema: all rules apply, except [`Schema::check_defaults`].
    New,
    /// The schema is registered already, perhaps by a server with fewer rules.
    Stored,
}

/// Confluent's `compatibilityPolicy`. It changes only the verdicts for JSON Schema.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Policy {
    #[default]
    Strict,
    Lenient,
}

/// One reason why a reader cannot read the records of a writer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incompatibility {
    /// The place in the schema, in the notation of its format.
    pub path: String,
    pub message: String,
}

impl Schema {
    /// `references` has all direct and indirect references, each once, and dependencies first.
    pub fn parse(
        format: Format,
        text: &str,
        references: &[Referenced<'_>],
        strictness: Strictness,
    ) -> Result<Self, SchemaError> {
        Ok(Self(match format {
            Format::Avro => Parsed::Avro(Box::new(AvroSchema::parse(text, references, strictness)?)),
            Format::Json => Parsed::Json(Box::new(JsonSchema::parse(text, references, strictness)?)),
            Format::Protobuf => {
                Parsed::Protobuf(Box::new(ProtobufSchema::parse(text, references, strictness)?))
            }
        }))
    }

    pub fn format(&self) -> Format {
        match self.0 {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Json(_) => Format::Json,
            Parsed::Protobuf(_) => Format::Protobuf,
        }
    }

    /// Fails if the default of an Avro field does not fit its type. Many stored schemas have such a default,
    /// for example `null` for a string, so a subject's config can allow it in new ones.
    pub fn check_defaults(&self) -> Result<(), SchemaError> {
        match &self.0 {
            Parsed::Avro(schema) => schema.check_defaults(),
            Parsed::Json(_) | Parsed::Protobuf(_) => Ok(()),
        }
    }

    /// The text that the registry stores and compares, unless the request asks for `normalize`.
    pub fn stored_text(&self) -> String {
        match &self.0 {
            Parsed::Avro(schema) => schema.stored_text(),
            Parsed::Json(schema) => schema.stored_text(),
            Parsed::Protobuf(schema) => schema.stored_text(),
        }
    }

    /// The text that the registry stores and compares with `normalize`.
    pub fn normalized_text(&self) -> String {
        match &self.0 {
            Parsed::Avro(schema) => schema.normalized_text(),
            Parsed::Json(schema) => schema.normalized_text(),
            Parsed::Protobuf(schema) => schema.normalized_text(),
        }
    }

    /// The text that ringlog 0.3.0 stored instead of [`Self::stored_text`], if it is another one. Only Protobuf has one.
    ///
    /// It equals the `stored_text` of that version, which can differ from the version's own bytes in blanks and escapes.
    pub fn former_text(&self) -> Option<String> {
        match &self.0 {
            Parsed::Avro(_) | Parsed::Json(_) => None,
            Parsed::Protobuf(schema) => schema.former_text(),
        }
    }

    /// [`Self::stored_text`] with `map<key, value>` in place of declared entries, if it has any. Only Protobuf has one.
    pub fn text_with_maps(&self) -> Option<String> {
        match &self.0 {
            Parsed::Avro(_) | Parsed::Json(_) => None,
            Parsed::Protobuf(schema) => schema.text_with_maps(),
        }
    }

    /// The answer to `format=resolved`: the text with the definitions of its references. Only Avro has one.
    pub fn resolved_text(&self) -> Option<String> {
        match &self.0 {
            Parsed::Avro(schema) => schema.resolved_text(),
            Parsed::Json(_) | Parsed::Protobuf(_) => None,
        }
    }

    /// The answer to `format=serialized`: a `FileDescriptorProto` in base64. Only Protobuf has one.
    pub fn serialized(&self) -> Option<String> {
        match &self.0 {
            Parsed::Avro(_) | Parsed::Json(_) => None,
            Parsed::Protobuf(schema) => Some(schema.serialized()),
        }
    }

    /// The reasons why this schema cannot read records of `writer`; none if it can.
    pub fn reads(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        match (&self.0, &writer.0) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.reads(writer),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.reads(writer, policy),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => reader.reads(writer),
            _ => vec![Incompatibility {
                path: "/".to_owned(),
                message: format!(
                    "the reader's schema type is {}, but the writer's is {}",
                    self.format(),
                    writer.format()
                ),
            }],
        }
    }

    /// A key or value as compact JSON. `payload` is what follows the id or guid; see [`crate::frame`].
    pub fn decode(&self, payload: &[u8]) -> Result<String, DataError> {
        match &self.0 {
            Parsed::Avro(schema) => schema.decode(payload),
            Parsed::Json(schema) => schema.decode(payload),
            Parsed::Protobuf(schema) => schema.decode(payload),
        }
    }

    /// The full name of the message that a payload holds. Only Protobuf has one.
    pub fn message_name(&self, payload: &[u8]) -> Option<String> {
        match &self.0 {
            Parsed::Avro(_) | Parsed::Json(_) => None,
            Parsed::Protobuf(schema) => schema.message_name(payload),
        }
    }

    /// The payload for a JSON document: the reverse of [`Self::decode`].
    ///
    /// `message` names a Protobuf message; the default is the first. The other formats ignore it.
    pub fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        match &self.0 {
            Parsed::Avro(schema) => schema.encode(json),
            Parsed::Json(schema) => schema.encode(json),
            Parsed::Protobuf(schema) => schema.encode(json, message),
        }
    }
}

impl fmt::Debug for Schema {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Schema").field(&self.format()).finish()
    }
}

impl fmt::Display for Incompatibility {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.path, self.message)
    }
}

// The console shares parsed schemas between threads.
const _: () = {
    const fn shared<T: Send + Sync>() {}
    shared::<Schema>();
};
