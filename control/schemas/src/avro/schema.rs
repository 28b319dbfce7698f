//! A parsed Avro schema.

use super::printer::Style;
use super::types::{TypeId, Types};
use super::{comments, compatibility, decoder, defaults, encoder, parser, printer};
use crate::value::Value;
use crate::{DataError, Incompatibility, Referenced, SchemaError, Strictness};

/// The text of a schema and of all its references. Confluent stores a schema in one record, by default 1 MB.
const TEXT_BYTES_MAX: usize = 8 << 20;

pub(crate) struct AvroSchema {
    types: Types,
    root: TypeId,
    /// The references define the types before this one.
    first_own: TypeId,
}

impl AvroSchema {
    pub fn parse(
        text: &str,
        references: &[Referenced<'_>],
        strictness: Strictness,
    ) -> Result<Self, SchemaError> {
        let bytes = text.len()
            + references
                .iter()
                .map(|reference| reference.text.len())
                .sum::<usize>();
        if bytes > TEXT_BYTES_MAX {
            return Err(SchemaError(format!(
                "the schema has {bytes} bytes with its references; the limit is {TEXT_BYTES_MAX}"
            )));
        }
        let within = |reference: &Referenced<'_>, why: SchemaError| {
            SchemaError(format!("in the reference {:?}: {why}", reference.name))
        };
        let own = document(text)?;
        let mut referenced = Vec::with_capacity(references.len());
        for reference in references {
            referenced.push(document(reference.text).map_err(|why| within(reference, why))?);
        }

        let mut parser = parser::Parser::new();
        for (reference, json) in references.iter().zip(&referenced) {
            parser
                .document(json, Strictness::Stored)
                .map_err(|why| within(reference, why))?;
        }
        let first_own = parser.types.next_id();
        let root = parser.document(&own, strictness)?;
        // The stored text has each definition at its first use, and must be readable again.
        if parser.has_forward_names
            && printer::print_if_shallow(&parser.types, root, first_own)
                .is_none_or(|text| Value::parse(&text).is_err())
        {
            return Err(SchemaError(
                "the types are nested too deeply when each is defined at its first use: define inner types first".to_owned(),
            ));
        }
        Ok(Self {
            types: parser.types,
            root,
            first_own,
        })
    }

    pub fn check_defaults(&self) -> Result<(), SchemaError> {
        defaults::check(&self.types, self.first_own)
    }

    pub fn stored_text(&self) -> String {
        printer::print(&self.types, self.root, self.first_own, Style::Stored)
    }

    pub fn resolved_text(&self) -> Option<String> {
        printer::print_resolved(&self.types, self.root)
    }

    pub fn normalized_text(&self) -> String {
        printer::print(&self.types, self.root, self.first_own, Style::Normalized)
    }

    pub fn reads(&self, writer: &Self) -> Vec<Incompatibility> {
        compatibility::check(&self.types, self.root, &writer.types, writer.root)
    }

    pub fn decode(&self, payload: &[u8]) -> Result<String, DataError> {
        decoder::decode(&self.types, self.root, payload)
    }

    pub fn encode(&self, json: &str) -> Result<Vec<u8>, DataError> {
        encoder::encode(&self.types, self.root, json)
    }
}

fn document(text: &str) -> Result<Value, SchemaError> {
    Value::parse(&comments::blank(text)).map_err(|why| SchemaError(why.to_string()))
}
