//! Gives every type in a file its full name, and checks what the pool would trust or check slowly.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::{Budget, EXTENSION_COST, MAX_ENUM_VALUES, MAX_EXTENSION_RANGES};
use super::model::{Enum, Field, File, Label, Message, Range, Type, camel_case, join};
use super::symbols::{SymbolKind, Symbols, full_name};
use crate::Strictness;

/// Links the file at position `index`. Returns the positions of the other files whose types it uses.
///
/// As in Confluent, a file sees the types of indirect imports, too.
pub(super) fn link(
    file: &mut File,
    index: usize,
    symbols: &mut Symbols,
    strictness: Strictness,
    budget: &mut Budget,
) -> Result<BTreeSet<usize>, String> {
    symbols.declare(file, index, budget)?;
    let mut linker = Linker {
        symbols,
        strictness,
        is_proto3: file.is_proto3(),
        budget,
        used: BTreeSet::new(),
    };
    let package = file.package().to_owned();
    file.messages
        .iter_mut()
        .try_for_each(|message| linker.message(&package, message))?;
    file.enums
        .iter_mut()
        .try_for_each(|declared| linker.enumeration(&package, declared))?;
    file.extensions
        .iter_mut()
        .try_for_each(|field| linker.field(&package, field))?;
    for service in &mut file.services {
        let scope = join(&package, &service.name);
        for method in &mut service.methods {
            let name = full_name(&scope, &method.name, linker.budget)?;
            linker.qualify(&name, &package, &mut method.input)?;
            linker.qualify(&name, &package, &mut method.output)?;
        }
    }
    linker.used.remove(&index);
    Ok(linker.used)
}

struct Linker<'a> {
    symbols: &'a Symbols,
    strictness: Strictness,
    is_proto3: bool,
    budget: &'a mut Budget,
    used: BTreeSet<usize>,
}

impl Linker<'_> {
    fn message(&mut self, scope: &str, message: &mut Message) -> Result<(), String> {
        let name = join(scope, &message.name);
        for field in message.fields.iter_mut().chain(&mut message.extensions) {
            self.field(&name, field)?;
        }
        for oneof in &message.oneofs {
            full_name(&name, &oneof.name, self.budget)?;
        }
        if message.extension_ranges.len() > MAX_EXTENSION_RANGES {
            return Err(format!(
                "{name} has more than {MAX_EXTENSION_RANGES} extension ranges"
            ));
        }
        if message.is_map_entry() && !has_key_and_value(message) {
            return Err(format!(
                "the map entry {name} needs exactly the fields key = 1 and value = 2"
            ));
        }
        let mut numbers = BTreeMap::new();
        let mut names = BTreeSet::new();
        for field in &message.fields {
            if !names.insert(&field.name) {
                return Err(format!("{name}.{} is defined twice", field.name));
            }
            if let Some(other) = numbers.insert(field.number, field.name.as_str()) {
                return Err(format!(
                    "{name}: {other} and {} have the number {}",
                    field.name, field.number
                ));
            }
        }
        let ranges = message
            .reserved_ranges
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        self.check_reserved(&name, &numbers, ranges.collect(), &message.reserved_names)?;
        message
            .enums
            .iter_mut()
            .try_for_each(|declared| self.enumeration(&name, declared))?;
        message
            .messages
            .iter_mut()
            .try_for_each(|nested| self.message(&name, nested))
    }

    fn enumeration(&mut self, scope: &str, declared: &mut Enum) -> Result<(), String> {
        let name = join(scope, &declared.name);
        if declared.values.len() > MAX_ENUM_VALUES {
            return Err(format!("{name} has more than {MAX_ENUM_VALUES} values"));
        }
        // proto3 wants the value 0 first, but Confluent's `normalize` sorts negative values before it.
        if self.is_proto3
            && let Some(zero) = declared.values.iter().position(|value| value.number() == 0)
        {
            declared.values[..=zero].rotate_right(1);
        }
        for value in &declared.values {
            full_name(scope, &value.name, self.budget)?;
        }
        let numbers = declared
            .values
            .iter()
            .map(|value| (value.number(), value.name.as_str()))
            .collect();
        let ranges = declared
            .reserved_ranges
            .iter()
            .map(|range: &Range| (range.start(), range.end()));
        self.check_reserved(&name, &numbers, ranges.collect(), &declared.reserved_names)
    }

    fn field(&mut self, scope: &str, field: &mut Field) -> Result<(), String> {
        let name = full_name(scope, &field.name, self.budget)?;
        if let Some(extendee) = &mut field.extendee {
            self.budget.spend(EXTENSION_COST)?;
            self.qualify(&name, scope, extendee)?;
        } else if field.json_name.is_none() {
            field.json_name = Some(camel_case(&field.name));
        }
        field.type_name.take_if(|type_name| type_name.is_empty());
        let is_group = field.kind() == Type::Group;
        if let Some(type_name) = &mut field.type_name {
            let kind = match self.qualify(&name, scope, type_name)? {
                SymbolKind::Enum => Type::Enum,
                _ if is_group => Type::Group,
                _ => Type::Message,
            };
            field.set_kind(kind);
        } else if field.kind.is_none_or(|kind| Type::try_from(kind).is_err()) {
            return Err(format!("{name} has no type"));
        }
        Ok(())
    }

    fn qualify(&mut self, user: &str, scope: &str, name: &mut String) -> Result<SymbolKind, String> {
        let (full, symbol) = self
            .symbols
            .resolve(scope, name, self.budget)
            .map_err(|reason| format!("{user}: {reason}"))?;
        *name = format!(".{full}");
        self.used.insert(symbol.file);
        Ok(symbol.kind)
    }

    /// `ranges` include both ends.
    fn check_reserved(
        &self,
        owner: &str,
        members: &BTreeMap<i32, &str>,
        ranges: Vec<(i32, i32)>,
        names: &[String],
    ) -> Result<(), String> {
        if self.strictness == Strictness::Stored {
            return Ok(());
        }
        for (first, last) in ranges {
            if first > last {
                return Err(format!("{owner}: the reserved range {first} to {last} is empty"));
            }
            if let Some((number, member)) = members.range(first..=last).next() {
                return Err(format!("{owner}.{member} uses the reserved number {number}"));
            }
        }
        let names: BTreeSet<_> = names.iter().map(String::as_str).collect();
        match members.values().find(|member| names.contains(**member)) {
            Some(member) => Err(format!("{owner}.{member} uses a reserved name")),
            None => Ok(()),
        }
    }
}

/// prost-reflect panics on a map entry of another shape.
fn has_key_and_value(entry: &Message) -> bool {
    let [key, value] = &entry.fields[..] else {
        return false;
    };
    let is_plain = |field: &Field| field.label() != Label::Repeated && field.oneof.is_none();
    (key.number, key.name.as_str(), value.number, value.name.as_str()) == (1, "key", 2, "value")
        && is_plain(key)
        && is_plain(value)
        && key.type_name.is_none()
        && !matches!(key.kind(), Type::Float | Type::Double | Type::Bytes)
}
