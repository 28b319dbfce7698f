//! Encodes the options of a text as a descriptor has them.
//!
//! An option without a fitting declaration stays uninterpreted, and is printed as its author wrote it.

use prost::Message as _;
use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, ReflectMessage as _, Value};

use super::builtin::DESCRIPTOR_PROTO;
use super::limits::Budget;
use super::model::{Enum, Field, File, Message, UNINTERPRETED, join};
use super::symbols::candidates;
use super::wire::{Raw, Reader};
use super::{guard, scalar};

/// Called with the kind of a declaration, as in `FieldOptions`, its scope, and its options.
type Visitor<'a> = dyn FnMut(&str, &str, &mut Vec<u8>) -> Result<(), String> + 'a;

pub(super) fn interpret(file: &mut File, pool: &DescriptorPool, budget: &mut Budget) -> Result<(), String> {
    visit_file(file, &mut |kind, scope, options| {
        let declaration = declaration(pool, kind)?;
        let (mut known, written) = split(options)?;
        for option in written {
            // Text that is too deep or too long is an error, also if the option is unknown.
            let value = guard::text(&written_value(&option), budget)?;
            let text = as_text_format(&option, &value, scope, pool, budget)?;
            match text.and_then(|text| DynamicMessage::parse_text_format(declaration.clone(), &text).ok()) {
                Some(message) => write_sorted(&message, &mut known),
                None => Raw::Bytes(&option.encode_to_vec()).write_field(UNINTERPRETED, &mut known),
            }
        }
        *options = known;
        Ok(())
    })
}

/// Clients cannot load a descriptor that has uninterpreted options.
pub(super) fn drop_uninterpreted(file: &mut File) -> Result<(), String> {
    visit_file(file, &mut |_, _, options| {
        split(options).map(|(known, _)| *options = known)
    })
}

/// The message `google.protobuf.{kind}Options`, with the extensions that the schema knows.
pub(super) fn declaration(pool: &DescriptorPool, kind: &str) -> Result<MessageDescriptor, String> {
    let name = format!("google.protobuf.{kind}Options");
    let pool = pool
        .get_file_by_name(DESCRIPTOR_PROTO)
        .map_or_else(DescriptorPool::global, |_| pool.clone());
    pool.get_message_by_name(&name)
        .ok_or_else(|| format!("unknown type {name}"))
}

/// The encoded options, and the uninterpreted ones.
pub(super) fn split(options: &[u8]) -> Result<(Vec<u8>, Vec<UninterpretedOption>), String> {
    let (mut known, mut written) = (Vec::new(), Vec::new());
    let mut reader = Reader::new(options);
    while let Some(field) = reader.field()? {
        match field {
            (UNINTERPRETED, Raw::Bytes(bytes)) => {
                written.push(UninterpretedOption::decode(bytes).map_err(|error| error.to_string())?);
            }
            (number, raw) => raw.write_field(number, &mut known),
        }
    }
    Ok((known, written))
}

pub(super) fn written_value(option: &UninterpretedOption) -> String {
    match option {
        UninterpretedOption {
            positive_int_value: Some(value),
            ..
        } => value.to_string(),
        UninterpretedOption {
            negative_int_value: Some(value),
            ..
        } => value.to_string(),
        UninterpretedOption {
            double_value: Some(value),
            ..
        } => scalar::float_literal(format!("{value:?}")),
        UninterpretedOption {
            string_value: Some(value),
            ..
        } => scalar::quoted(value),
        UninterpretedOption {
            aggregate_value: Some(value),
            ..
        } => format!("{{ {} }}", value.trim()),
        _ => option.identifier_value().to_owned(),
    }
}

/// Turns `(a).b = 1` into `[full.a] { b: 1 }`. Returns `None` if an extension is unknown.
fn as_text_format(
    option: &UninterpretedOption,
    value: &str,
    scope: &str,
    pool: &DescriptorPool,
    budget: &mut Budget,
) -> Result<Option<String>, String> {
    let mut path = Vec::new();
    for part in &option.name {
        if !part.is_extension {
            path.push(part.name_part.clone());
            continue;
        }
        budget.spend(candidates(scope, &part.name_part).map(|name| name.len()).sum())?;
        match candidates(scope, &part.name_part).find(|name| pool.get_extension_by_name(name).is_some()) {
            Some(name) => path.push(format!("[{name}]")),
            None => return Ok(None),
        }
    }
    let text = format!(
        "{}: {value}{}",
        path.join(" { "),
        " }".repeat(path.len().saturating_sub(1))
    );
    guard::text(&text, budget).map(Some)
}

/// prost-reflect writes the entries of a map in random order, but every broker must answer alike.
fn write_sorted(message: &DynamicMessage, out: &mut Vec<u8>) {
    let mut scalars = DynamicMessage::new(message.descriptor());
    for (field, value) in message.fields() {
        if let (Value::Map(entries), Some(entry_type)) = (value, field.kind().as_message()) {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_unstable_by_key(|(key, _)| *key);
            for (key, value) in entries {
                let mut entry = DynamicMessage::new(entry_type.clone());
                entry.set_field_by_number(1, key.clone().into());
                entry.set_field_by_number(2, value.clone());
                write_messages(field.number(), false, &Value::Message(entry), out);
            }
        } else if field.kind().as_message().is_some() {
            write_messages(field.number(), field.is_group(), value, out);
        } else {
            scalars.set_field(&field, value.clone());
        }
    }
    for (extension, value) in message.extensions() {
        if extension.kind().as_message().is_some() {
            write_messages(extension.number(), extension.is_group(), value, out);
        } else {
            scalars.set_extension(&extension, value.clone());
        }
    }
    out.extend(scalars.encode_to_vec());
}

fn write_messages(number: u32, is_group: bool, value: &Value, out: &mut Vec<u8>) {
    let values = value.as_list().unwrap_or(std::slice::from_ref(value));
    for message in values.iter().filter_map(Value::as_message) {
        let mut bytes = Vec::new();
        write_sorted(message, &mut bytes);
        if is_group {
            Raw::Group(&bytes)
        } else {
            Raw::Bytes(&bytes)
        }
        .write_field(number, out);
    }
}

fn visit_file(file: &mut File, visitor: &mut Visitor<'_>) -> Result<(), String> {
    let package = file.package().to_owned();
    visit("File", &package, &mut file.options, visitor)?;
    for service in &mut file.services {
        visit("Service", &package, &mut service.options, visitor)?;
        service
            .methods
            .iter_mut()
            .try_for_each(|method| visit("Method", &package, &mut method.options, visitor))?;
    }
    visit_scope(
        &package,
        &mut file.messages,
        &mut file.enums,
        &mut file.extensions,
        visitor,
    )
}

fn visit_scope(
    scope: &str,
    messages: &mut [Message],
    enums: &mut [Enum],
    extensions: &mut [Field],
    visitor: &mut Visitor<'_>,
) -> Result<(), String> {
    extensions
        .iter_mut()
        .try_for_each(|field| visit("Field", scope, &mut field.options, visitor))?;
    for declared in enums {
        visit("Enum", scope, &mut declared.options, visitor)?;
        declared
            .values
            .iter_mut()
            .try_for_each(|value| visit("EnumValue", scope, &mut value.options, visitor))?;
    }
    for message in messages {
        let name = join(scope, &message.name);
        visit("Message", &name, &mut message.options, visitor)?;
        message
            .fields
            .iter_mut()
            .try_for_each(|field| visit("Field", &name, &mut field.options, visitor))?;
        message
            .oneofs
            .iter_mut()
            .try_for_each(|oneof| visit("Oneof", &name, &mut oneof.options, visitor))?;
        for range in &mut message.extension_ranges {
            visit("ExtensionRange", &name, &mut range.options, visitor)?;
        }
        visit_scope(
            &name,
            &mut message.messages,
            &mut message.enums,
            &mut message.extensions,
            visitor,
        )?;
    }
    Ok(())
}

fn visit(
    kind: &str,
    scope: &str,
    options: &mut Option<Vec<u8>>,
    visitor: &mut Visitor<'_>,
) -> Result<(), String> {
    let Some(options) = options else { return Ok(()) };
    visitor(kind, scope, options).map_err(|reason| format!("an option in {scope:?}: {reason}"))
}
