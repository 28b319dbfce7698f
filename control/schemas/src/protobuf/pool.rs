//! Links a schema and its imports into a pool of prost-reflect.

use std::collections::BTreeSet;

use prost::Message as _;
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::imports::Import;
use super::limits::{Budget, excerpt};
use super::link::link;
use super::model::{ALLOW_ALIAS, Enum, Field, File, MAP_ENTRY, Message, PACKED, Type, flag};
use super::symbols::Symbols;
use super::wire::Raw;
use crate::Strictness;

/// A schema whose names are all resolved.
pub(super) struct Linked {
    pub file: File,
    pub symbols: Symbols,
    /// The schema in the pool, without its options.
    pub types: FileDescriptor,
    /// The file whose messages records name by position. A schema that has no message and one public import
    /// stands for that import.
    pub record_types: FileDescriptor,
}

pub(super) fn build(
    mut file: File,
    imports: Vec<Import>,
    strictness: Strictness,
    budget: &mut Budget,
) -> Result<Linked, String> {
    let stands_for = match file.public_imports[..] {
        [index] if file.messages.is_empty() => {
            usize::try_from(index).ok().and_then(|at| file.imports.get(at))
        }
        _ => None,
    };
    let mut builder = Builder {
        pool: DescriptorPool::new(),
        symbols: Symbols::default(),
        names: Vec::new(),
    };
    let mut record_types = None;
    for mut import in imports {
        // Only a well-known file keeps its name in the pool, so the name proves what its messages are.
        let name = import.is_well_known.then(|| import.name.clone());
        let types = builder
            .add(&mut import.file, name, Strictness::Stored, budget)
            .map_err(|reason| format!("import {}: {reason}", excerpt(&import.name)))?;
        // A descriptor that is held while a file is added makes prost-reflect copy the pool.
        if stands_for == Some(&import.name) {
            record_types = Some(types.name().to_owned());
        }
    }
    let types = builder.add(&mut file, None, strictness, budget)?;
    let record_types = record_types
        .and_then(|name| builder.pool.get_file_by_name(&name))
        .unwrap_or(types.clone());
    Ok(Linked {
        file,
        symbols: builder.symbols,
        types,
        record_types,
    })
}

struct Builder {
    pool: DescriptorPool,
    symbols: Symbols,
    names: Vec<String>,
}

impl Builder {
    fn add(
        &mut self,
        file: &mut File,
        name: Option<String>,
        strictness: Strictness,
        budget: &mut Budget,
    ) -> Result<FileDescriptor, String> {
        let index = self.names.len();
        let name = name.unwrap_or_else(|| format!("file {index}"));
        let used = link(file, index, &mut self.symbols, strictness, budget)?;
        let mut bare = File {
            name: Some(name.clone()),
            imports: used.into_iter().map(|used| self.names[used].clone()).collect(),
            public_imports: Vec::new(),
            weak_imports: Vec::new(),
            options: None,
            syntax: Some(if file.is_proto3() { "proto3" } else { "proto2" }.to_owned()),
            ..file.clone()
        };
        strip(
            &mut bare.messages,
            &mut bare.enums,
            &mut bare.extensions,
            strictness,
        );
        for service in &mut bare.services {
            service.options = None;
            service
                .methods
                .iter_mut()
                .for_each(|method| method.options = None);
        }
        self.pool
            .decode_file_descriptor_proto(&bare.encode_to_vec()[..])
            .map_err(|error| error.to_string())?;
        let types = self.pool.get_file_by_name(&name).ok_or("the pool lost a file")?;
        self.names.push(name);
        Ok(types)
    }
}

/// Leaves what gives bytes their meaning. The pool would reject unknown options, which Confluent accepts.
fn strip(messages: &mut [Message], enums: &mut [Enum], extensions: &mut [Field], strictness: Strictness) {
    extensions.iter_mut().for_each(strip_field);
    for declared in enums {
        let allow_alias = match strictness {
            Strictness::New => flag(declared.options(), ALLOW_ALIAS, "allow_alias"),
            Strictness::Stored => Some(true),
        };
        declared.options = only(ALLOW_ALIAS, allow_alias);
        declared.reserved_ranges.clear();
        declared.values.iter_mut().for_each(|value| value.options = None);
    }
    for message in messages {
        message.options = only(MAP_ENTRY, message.is_map_entry().then_some(true));
        message.reserved_ranges.clear();
        message
            .extension_ranges
            .iter_mut()
            .for_each(|range| range.options = None);
        message.oneofs.iter_mut().for_each(|oneof| oneof.options = None);
        // proto2 allows `a_b` beside `aB`, but the pool does not.
        let mut json_names = BTreeSet::new();
        for field in &mut message.fields {
            strip_field(field);
            if !json_names.insert(field.json_name().to_owned()) {
                field.json_name = Some(format!("{}#{}", field.name, field.number));
            }
        }
        strip(
            &mut message.messages,
            &mut message.enums,
            &mut message.extensions,
            strictness,
        );
    }
}

fn strip_field(field: &mut Field) {
    field.options = only(PACKED, flag(field.options(), PACKED, "packed"));
    // The pool searches an enum's values one by one, and its reader of escapes can panic.
    if matches!(field.kind(), Type::Enum | Type::Bytes) {
        field.default = None;
    }
}

fn only(number: u32, value: Option<bool>) -> Option<Vec<u8>> {
    let mut options = Vec::new();
    Raw::Varint(value?.into()).write_field(number, &mut options);
    Some(options)
}
