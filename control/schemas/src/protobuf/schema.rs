//! A parsed Protobuf schema.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::Message as _;
use prost_reflect::FileDescriptor;

use super::layout::Style;
use super::limits::Budget;
use super::model::File;
use super::pool::Linked;
use super::print::print;
use super::{builtin, decode, encode, imports, options, pool, reads, source};
use crate::{DataError, Incompatibility, Referenced, SchemaError, Strictness};

pub(crate) struct ProtobufSchema {
    stored_text: String,
    normalized_text: String,
    descriptor: Vec<u8>,
    types: FileDescriptor,
    /// The file whose messages records name by position.
    record_types: FileDescriptor,
}

/// Confluent's name for a schema's file. Deserializers look its messages up under this name.
const FILE_NAME: &str = "default";

impl ProtobufSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Referenced<'_>],
        strictness: Strictness,
    ) -> Result<Self, SchemaError> {
        if strictness == Strictness::New && text.trim().is_empty() {
            return Err(SchemaError("the schema is empty".to_owned()));
        }
        let schema = Self::compile(text, references, strictness).map_err(SchemaError)?;
        // A descriptor can say things that no text can, and only the text is stored. Printing also adds
        // brackets to options. So what is stored must be shown to parse, before it gets an id.
        if source::is_descriptor(text) || (strictness == Strictness::New && schema.stored_text != text) {
            return Self::compile(&schema.stored_text, references, strictness)
                .map_err(|reason| SchemaError(format!("the schema has no valid .proto text: {reason}")));
        }
        Ok(schema)
    }

    pub(crate) fn stored_text(&self) -> String {
        self.stored_text.clone()
    }

    pub(crate) fn normalized_text(&self) -> String {
        self.normalized_text.clone()
    }

    pub(crate) fn serialized(&self) -> String {
        STANDARD.encode(&self.descriptor)
    }

    pub(crate) fn reads(&self, writer: &Self) -> Vec<Incompatibility> {
        reads::reads(&self.types, &writer.types)
    }

    pub(crate) fn decode(&self, payload: &[u8]) -> Result<String, DataError> {
        decode::decode(&self.record_types, payload).map_err(DataError)
    }

    pub(crate) fn message_name(&self, payload: &[u8]) -> Option<String> {
        decode::message_name(&self.record_types, payload)
    }

    pub(crate) fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        encode::encode(&self.record_types, json, message).map_err(DataError)
    }

    fn compile(text: &str, references: &[Referenced<'_>], strictness: Strictness) -> Result<Self, String> {
        let budget = &mut Budget::for_schema(strictness);
        let file = source::read(text, budget)?;
        let mut linked = link(file, references, strictness, budget)?;
        options::interpret(&mut linked.file, linked.types.parent_pool(), budget)?;
        let stored_text = print(&linked, Style::Stored, budget)?;
        let normalized_text = print(&linked, Style::Normalized, budget)?;
        let Linked {
            mut file,
            types,
            record_types,
            ..
        } = linked;
        options::drop_uninterpreted(&mut file)?;
        file.name = Some(FILE_NAME.to_owned());
        Ok(Self {
            stored_text,
            normalized_text,
            descriptor: file.encode_to_vec(),
            types,
            record_types,
        })
    }
}

fn link(
    file: File,
    references: &[Referenced<'_>],
    strictness: Strictness,
    budget: &mut Budget,
) -> Result<Linked, String> {
    let mut link_with = |names: &[String]| {
        let imports = imports::load(names, references, strictness, budget)?;
        pool::build(file.clone(), imports, strictness, budget)
    };
    link_with(&file.imports).or_else(|error| match strictness {
        Strictness::New => Err(error),
        // Confluent finds the types of built-in files and of references even without an import.
        Strictness::Stored => {
            let mut names = builtin::names();
            names.extend(references.iter().map(|reference| reference.name.to_owned()));
            link_with(&names).map_err(|_| error)
        }
    })
}
