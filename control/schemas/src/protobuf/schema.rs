//! A parsed Protobuf schema.

use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::former::Meta;
use super::limits::{Budget, excerpt};
use super::link::link;
use super::tree::File;
use super::types::{FileTypes, Types};
use super::{builtin, decode, descriptor, encode, former, maps, print, reads, rules, source, text};
use crate::{DataError, Incompatibility, Referenced, SchemaError, Strictness};

pub(crate) struct ProtobufSchema {
    stored_text: String,
    normalized_text: String,
    /// Printed at its first use, because only the registry needs it.
    text_with_maps: OnceLock<Option<String>>,
    file: File,
    /// The last of its files is the schema's own.
    types: Types,
    /// The file whose messages records name by position. A schema that has no message and one public import stands for that import.
    record_file: FileTypes,
    meta: Meta,
}

impl ProtobufSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Referenced<'_>],
        strictness: Strictness,
    ) -> Result<Self, SchemaError> {
        if strictness == Strictness::New && text.trim().is_empty() {
            return Err(SchemaError("the schema is empty".to_owned()));
        }
        Self::compile(text, references, strictness).map_err(SchemaError)
    }

    pub(crate) fn stored_text(&self) -> String {
        self.stored_text.clone()
    }

    pub(crate) fn normalized_text(&self) -> String {
        self.normalized_text.clone()
    }

    pub(crate) fn former_text(&self) -> Option<String> {
        former::text(&self.file, &self.types, self.meta)
            .ok()
            .filter(|text| *text != self.stored_text)
    }

    pub(crate) fn text_with_maps(&self) -> Option<String> {
        let text = self.text_with_maps.get_or_init(|| {
            // The tree of a descriptor also holds options that are not printed.
            let file = text::parse(&self.stored_text, &mut Budget::for_schema(Strictness::Stored)).ok()?;
            maps::text(file, &self.types)
        });
        text.clone()
    }

    pub(crate) fn serialized(&self) -> String {
        STANDARD.encode(descriptor::write(&self.file, &self.types))
    }

    pub(crate) fn reads(&self, writer: &Self) -> Vec<Incompatibility> {
        reads::reads(&self.types, &writer.types)
    }

    pub(crate) fn decode(&self, payload: &[u8]) -> Result<String, DataError> {
        decode::decode(&self.types, &self.record_file, payload).map_err(DataError)
    }

    pub(crate) fn message_name(&self, payload: &[u8]) -> Option<String> {
        decode::message_name(&self.types, &self.record_file, payload)
    }

    pub(crate) fn encode(&self, json: &str, message: Option<&str>) -> Result<Vec<u8>, DataError> {
        encode::encode(&self.types, &self.record_file, json, message).map_err(DataError)
    }

    fn compile(source: &str, references: &[Referenced<'_>], strictness: Strictness) -> Result<Self, String> {
        let budget = &mut Budget::for_schema(strictness);
        let file = source::read(source, budget)?;
        let stored_text = print::stored(&file)?;
        budget.spend(stored_text.len())?;
        if source::is_descriptor(source) {
            check_text(&stored_text, strictness)
                .map_err(|reason| format!("the schema has no valid .proto text: {reason}"))?;
        }
        let (types, meta) = link_with_references(&file, references, budget)?;
        let normalized_text = print::normalized(&file, &types, budget)?;
        budget.spend(normalized_text.len())?;
        if strictness == Strictness::New {
            rules::check(&file, &types)?;
        }
        let stands_for = match &file.public_imports[..] {
            [path] if file.body.messages.is_empty() => types.file(path),
            _ => None,
        };
        let record_file = stands_for.unwrap_or(types.own_file()).clone();
        Ok(Self {
            stored_text,
            normalized_text,
            text_with_maps: OnceLock::new(),
            file,
            types,
            record_file,
            meta,
        })
    }
}

/// A descriptor can say things that no text can, and only the text is stored. So that text must be shown to parse, before it gets an id.
fn check_text(stored_text: &str, strictness: Strictness) -> Result<(), String> {
    let parsed = text::parse(stored_text, &mut Budget::for_schema(strictness))?;
    if print::stored(&parsed)? != stored_text {
        return Err("one of its names is a keyword".to_owned());
    }
    Ok(())
}

/// Imports play no part: Confluent needs no reference for an import whose types are unused, and no import for a type that it knows.
fn link_with_references(
    file: &File,
    references: &[Referenced<'_>],
    budget: &mut Budget,
) -> Result<(Types, Meta), String> {
    let mut referenced = Vec::new();
    for reference in references
        .iter()
        .filter(|reference| !builtin::is_well_known(reference.name))
    {
        let file = source::read(reference.text, budget)
            .map_err(|reason| format!("import {}: {reason}", excerpt(reference.name)))?;
        budget.push(&mut referenced, (reference.name, file))?;
    }
    let files: Vec<_> = referenced
        .iter()
        .map(|(name, file)| (*name, file))
        .chain([("", file)])
        .collect();
    let mut imports = files
        .iter()
        .flat_map(|(_, file)| file.imports.iter().chain(&file.public_imports));
    let meta = if imports.any(|path| **path == *builtin::META_PROTO) {
        Meta::Imported
    } else {
        Meta::Unknown
    };
    Ok((link(&files, Some(builtin::types()), budget)?, meta))
}
