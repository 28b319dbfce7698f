//! The rules for a new schema.
//!
//! Confluent's registry stores a schema that breaks one of them, but cannot make its descriptor, so no serializer can use it.
//! What only protoc rejects is accepted: Kafka Connect makes such schemas, and their subjects need further versions.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::excerpt;
use super::names::join;
use super::tree::{DEFAULT, Field, FieldKind, File, Message, option};
use super::types::{Kind, Types};
use super::wire::MAX_FIELD_NUMBER;

pub(super) fn check(file: &File, types: &Types) -> Result<(), String> {
    let methods = file.services.iter().flat_map(|service| &service.methods);
    for argument in methods.flat_map(|method| &method.arguments) {
        check_message_name(types, &file.package, &argument.type_name)?;
    }
    check_body(types, &file.package, &file.body)
}

fn check_body(types: &Types, scope: &str, body: &Message) -> Result<(), String> {
    let type_names = || {
        (body.children().map(|message| &*message.name))
            .chain(body.enums.iter().map(|declared| &*declared.name))
    };
    if let Some(name) = type_names().find(|name| name.starts_with('.') || name.ends_with('.')) {
        return Err(format!("invalid name {}", excerpt(name)));
    }
    check_unique(scope, type_names())?;
    check_unique(scope, body.all_fields().map(|field| &*field.name))?;
    let mut numbers = BTreeMap::new();
    for field in body.all_fields() {
        if let Some(other) = numbers.insert(field.number, &field.name) {
            return Err(format!(
                "{scope}: {other} and {} have the number {}",
                field.name, field.number
            ));
        }
    }
    for field in body.all_fields().chain(body.extensions()) {
        check_field(types, scope, field)
            .map_err(|reason| format!("{}: {reason}", join(scope, &field.name)))?;
    }
    for extend in &body.extends {
        check_message_name(types, scope, &extend.name)?;
    }
    if let Some(empty) = body.enums.iter().find(|declared| declared.values.is_empty()) {
        return Err(format!("the enum {} has no value", join(scope, &empty.name)));
    }
    for message in body.children() {
        let name = join(scope, &message.name);
        check_body(types, &name, message)?;
        let parts = types.find(&name).and_then(|kind| types.map_parts(kind));
        if message.claims_map_entry() && parts.is_none_or(|[_, value]| types.map_parts(value.kind).is_some())
        {
            return Err(format!(
                "the map entry {name} needs exactly the fields key = 1 and value = 2"
            ));
        }
    }
    Ok(())
}

fn check_field(types: &Types, scope: &str, field: &Field) -> Result<(), String> {
    if !(1..=MAX_FIELD_NUMBER).contains(&field.number) {
        return Err(format!(
            "the number {} is not between 1 and {MAX_FIELD_NUMBER}",
            field.number
        ));
    }
    match &field.kind {
        FieldKind::Map(parts) => _ = resolve_plain(types, scope, &parts[1])?,
        FieldKind::Named(name) => {
            if let Some(default) = option(&field.options, DEFAULT)
                && let Some(Kind::Enum(id)) = types.resolve(scope, name)
                && default
                    .as_str()
                    .and_then(|name| types[id].number_of(name))
                    .is_none()
            {
                return Err(format!("the default of {} does not fit its type", field.name));
            }
        }
        FieldKind::Group(_) => {}
    }
    Ok(())
}

fn check_message_name(types: &Types, scope: &str, name: &str) -> Result<(), String> {
    match resolve_plain(types, scope, name)? {
        Kind::Message(_) => Ok(()),
        _ => Err(format!("{} is not a message", excerpt(name))),
    }
}

/// A type other than a map's entry. `normalize` removes the entries, so only their fields may name them.
fn resolve_plain(types: &Types, scope: &str, name: &str) -> Result<Kind, String> {
    let kind = types
        .resolve(scope, name)
        .filter(|&kind| types.map_parts(kind).is_none());
    kind.ok_or_else(|| format!("unknown type {}", excerpt(name)))
}

fn check_unique<'a>(scope: &str, mut names: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(*name)) {
        Some(name) => Err(format!("{} is defined twice", join(scope, name))),
        None => Ok(()),
    }
}
