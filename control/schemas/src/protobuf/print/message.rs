//! Prints messages with their fields, oneofs and extensions.

use std::collections::{BTreeMap, BTreeSet};

use super::file::{Printed, Printer, field_numbers, range_text};
use crate::protobuf::layout::Style;
use crate::protobuf::model::{Enum, Field, Label, Message, Type, camel_case, join};
use crate::protobuf::scalar::{float_literal, quoted};
use crate::protobuf::settings::Literal;
use crate::protobuf::wire::MAX_FIELD_NUMBER;

/// The messages of a file or of a message, by the place where they are printed.
pub(super) struct Scope<'a> {
    name: String,
    /// The messages that get a declaration of their own.
    declared: Vec<&'a Message>,
    /// The entries of maps and the bodies of groups, by the name of their field.
    inline: BTreeMap<&'a str, &'a Message>,
}

impl<'a> Scope<'a> {
    pub(super) fn new(
        name: String,
        messages: &'a [Message],
        fields: &'a [Field],
        extensions: &'a [Field],
        style: Style,
    ) -> Self {
        let mut unused: BTreeMap<_, _> = (messages.iter().enumerate())
            .map(|(position, message)| (format!(".{}", join(&name, &message.name)), position))
            .collect();
        let mut inline = BTreeMap::new();
        for field in fields.iter().chain(extensions) {
            if let Some(&position) = unused.get(field.type_name())
                && implies(field, &messages[position])
            {
                unused.remove(field.type_name());
                inline.insert(position, field);
            }
        }
        // Records name a message by its position, and `map<,>` takes none. So the stored text declares an
        // entry that stands before another message, as the schema of the record's producer did.
        if let (Style::Stored, Some(&last)) = (style, unused.values().max()) {
            inline.retain(|&position, field| position > last || field.kind() == Type::Group);
        }
        let declared = messages
            .iter()
            .enumerate()
            .filter(|(position, _)| !inline.contains_key(position));
        Self {
            name,
            declared: declared.map(|(_, message)| message).collect(),
            inline: inline
                .iter()
                .map(|(&position, field)| (field.name.as_str(), &messages[position]))
                .collect(),
        }
    }
}

/// Whether the text of `field` as a map or group would declare `message`.
fn implies(field: &Field, message: &Message) -> bool {
    if field.kind() == Type::Group {
        return field.name == message.name.to_ascii_lowercase();
    }
    field.label() == Label::Repeated
        && field.extendee.is_none()
        && message.name == camel_case(&format!("_{}_Entry", field.name))
        && message.is_map_entry()
}

impl Printer<'_> {
    pub(super) fn types(&mut self, scope: &Scope<'_>, enums: &[Enum]) -> Printed {
        self.section(
            scope.declared.len() + enums.len(),
            &mut |printer, index| match scope.declared.get(index) {
                Some(message) => printer.message(&format!("message {}", message.name), &scope.name, message),
                None => printer.enumeration(&enums[index - scope.declared.len()]),
            },
        )
    }

    /// One `extend` for each extended message.
    pub(super) fn extensions(&mut self, scope: &Scope<'_>, extensions: &[Field]) -> Printed {
        let mut by_extendee: BTreeMap<_, Vec<_>> = BTreeMap::new();
        extensions
            .iter()
            .for_each(|field| by_extendee.entry(field.extendee()).or_default().push(field));
        let mut seen = BTreeSet::new();
        let extendees: Vec<_> = extensions
            .iter()
            .map(Field::extendee)
            .filter(|name| seen.insert(*name))
            .collect();
        self.section(extendees.len(), &mut |printer, index| {
            let head = format!("extend {}", printer.type_name(&scope.name, extendees[index]));
            printer.block(&head, &mut |printer| {
                printer.fields(scope, &by_extendee[extendees[index]])
            })
        })
    }

    fn message(&mut self, head: &str, outer: &str, message: &Message) -> Printed {
        let name = join(outer, &message.name);
        let scope = Scope::new(
            name,
            &message.messages,
            &message.fields,
            &message.extensions,
            self.style,
        );
        let (mut plain, mut groups) = (Vec::new(), Vec::new());
        let mut oneofs: Vec<_> = message.oneofs.iter().map(|oneof| (oneof, Vec::new())).collect();
        for field in &message.fields {
            match real_oneof(field).and_then(|index| oneofs.get_mut(index)) {
                Some((_, members)) => members.push(field),
                None if field.kind() == Type::Group => groups.push(field),
                None => plain.push(field),
            }
        }
        oneofs.retain(|(_, members)| !members.is_empty());
        let mut ranges: Vec<_> = message.extension_ranges.iter().collect();
        if self.style == Style::Normalized {
            oneofs.sort_by_cached_key(|(_, members)| members.iter().map(|field| field.number).min());
            ranges.sort_by_key(|range| range.start());
        }
        let reserved = message.reserved_ranges.iter().map(field_numbers).collect();
        let reserved = self.reserved(reserved, MAX_FIELD_NUMBER, &message.reserved_names);

        self.block(head, &mut |printer| {
            printer.section(reserved.len(), &mut |printer, index| {
                printer.out.write(&reserved[index]);
                Ok(())
            })?;
            printer.options("Message", message.options())?;
            printer.fields(&scope, &plain)?;
            printer.section(oneofs.len(), &mut |printer, index| {
                let (oneof, members) = &oneofs[index];
                printer.block(&format!("oneof {}", oneof.name), &mut |printer| {
                    printer.options("Oneof", oneof.options())?;
                    printer.fields(&scope, members)
                })
            })?;
            printer.fields(&scope, &groups)?;
            printer.section(ranges.len(), &mut |printer, index| {
                let numbers = range_text(field_numbers(ranges[index]), MAX_FIELD_NUMBER);
                printer.out.write(&format!("extensions {numbers}"));
                printer.end_with_options("ExtensionRange", ranges[index].options())
            })?;
            printer.extensions(&scope, &message.extensions)?;
            printer.types(&scope, &message.enums)
        })
    }

    fn fields(&mut self, scope: &Scope<'_>, fields: &[&Field]) -> Printed {
        let mut fields = fields.to_vec();
        if self.style == Style::Normalized {
            fields.sort_by_key(|field| field.number);
        }
        self.section(fields.len(), &mut |printer, index| {
            printer.field(scope, fields[index])
        })
    }

    fn field(&mut self, scope: &Scope<'_>, field: &Field) -> Printed {
        let label = match field.label() {
            _ if real_oneof(field).is_some() => "",
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if self.linked.file.is_proto3() && !field.proto3_optional => "",
            Label::Optional => "optional ",
        };
        let declared_type = match (scope.inline.get(field.name.as_str()), field.kind()) {
            (Some(group), Type::Group) => {
                return self.message(
                    &format!("{label}group {} = {}", group.name, field.number),
                    &scope.name,
                    group,
                );
            }
            (None, Type::Group) => return Err(format!("the group {} has no message of its own", field.name)),
            (Some(entry), _) => {
                let types: Vec<_> = entry
                    .fields
                    .iter()
                    .map(|part| self.field_type(scope, part))
                    .collect();
                format!("map<{}>", types.join(", "))
            }
            (None, _) => format!("{label}{}", self.field_type(scope, field)),
        };
        let mut settings = self.settings("Field", field.options())?;
        if let Some(default) = &field.default {
            settings.push((
                "default".to_owned(),
                Literal::Atom(self.default_value(field, default)?),
            ));
        }
        // Some compilers write every JSON name into the descriptor, and others only a chosen one.
        if field
            .json_name
            .as_ref()
            .is_some_and(|json_name| *json_name != camel_case(&field.name))
        {
            settings.push((
                "json_name".to_owned(),
                Literal::Atom(quoted(field.json_name().as_bytes())),
            ));
        }
        self.out
            .write(&format!("{declared_type} {} = {}", field.name, field.number));
        self.out.end_with_options(&settings);
        Ok(())
    }

    fn field_type(&self, scope: &Scope<'_>, field: &Field) -> String {
        match &field.type_name {
            Some(name) => self.type_name(&scope.name, name).to_owned(),
            None => field
                .kind()
                .as_str_name()
                .trim_start_matches("TYPE_")
                .to_ascii_lowercase(),
        }
    }

    fn default_value(&self, field: &Field, default: &str) -> Result<String, String> {
        let literal = match field.kind() {
            Type::String => Some(quoted(default.as_bytes())),
            // A descriptor has the bytes with their escapes.
            Type::Bytes => Some(format!("\"{default}\"")),
            Type::Float => default
                .parse::<f32>()
                .ok()
                .map(|value| float_literal(format!("{value:?}"))),
            Type::Double => default
                .parse::<f64>()
                .ok()
                .map(|value| float_literal(format!("{value:?}"))),
            Type::Enum => (self
                .linked
                .types
                .parent_pool()
                .get_enum_by_name(field.type_name()))
            .and_then(|declared| declared.get_value_by_name(default))
            .map(|_| default.to_owned()),
            _ => Some(default.to_owned()),
        };
        literal.ok_or_else(|| format!("the default of {} does not fit its type", field.name))
    }
}

/// A descriptor puts each `optional` field of proto3 into a oneof of its own, which no text has.
fn real_oneof(field: &Field) -> Option<usize> {
    field
        .oneof
        .filter(|_| !field.proto3_optional)
        .and_then(|index| usize::try_from(index).ok())
}
