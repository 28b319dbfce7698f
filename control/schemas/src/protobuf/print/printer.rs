//! The declarations of a printed schema, and their order.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::layout::Layout;
use super::normalizer::Normalizer;
use crate::protobuf::limits::{Budget, check_length};
use crate::protobuf::literal::quoted;
use crate::protobuf::names::join;
use crate::protobuf::tree::{
    Block, Enum, Field, FieldKind, File, Literal, Message, Method, Range, Ranges, Setting, Syntax,
};
use crate::protobuf::types::Types;
use crate::protobuf::wire::MAX_FIELD_NUMBER;

/// Names, options and declarations of one kind stay as they were written.
pub(in crate::protobuf) fn stored(file: &File) -> Result<String, String> {
    Printer {
        out: Layout::default(),
        normalizer: None,
        indent: 0,
    }
    .file(file)
}

/// Declarations are sorted where their order means nothing, and names are qualified. It fails if a type is unknown.
pub(in crate::protobuf) fn normalized(
    file: &File,
    types: &Types,
    budget: &mut Budget,
) -> Result<String, String> {
    Printer {
        out: Layout::default(),
        normalizer: Some(Normalizer { types, budget }),
        indent: 0,
    }
    .file(file)
}

struct Printer<'a> {
    out: Layout,
    normalizer: Option<Normalizer<'a>>,
    /// The indentation of a section inside its block: none in the file itself.
    indent: usize,
}

type Printed = Result<(), String>;

impl Printer<'_> {
    fn file(mut self, file: &File) -> Result<String, String> {
        match file.syntax {
            Some(Syntax::Proto3) => self.out.write("syntax = \"proto3\";\n"),
            Some(Syntax::Proto2) if self.normalizer.is_none() => self.out.write("syntax = \"proto2\";\n"),
            _ => {}
        }
        let package = &*file.package;
        if !package.is_empty() {
            self.out.write(&format!("package {package};\n"));
        }
        let imports = [("", &file.imports), ("public ", &file.public_imports)];
        let imports = imports
            .into_iter()
            .flat_map(|(modifier, paths)| paths.iter().map(move |path| (modifier, path)));
        let mut imports = self.sorted(imports, |&import| import);
        if self.normalizer.is_some() {
            imports.dedup();
        }
        self.section(imports, |printer, (modifier, path)| {
            printer
                .out
                .write(&format!("import {modifier}{};\n", quoted(path)));
            Ok(())
        })?;
        self.option_statements(package, &file.body.options)?;
        self.types(package, &file.body)?;
        self.extends(package, &file.body.extends)?;
        self.section(&file.services, |printer, service| {
            printer.block(&format!("service {}", service.name), |printer| {
                printer.option_statements(package, &service.options)?;
                printer.section(&service.methods, |printer, method| {
                    printer.method(package, method)
                })
            })
        })?;
        self.out.finish()
    }

    /// Messages keep their order also under `normalize`, because records name them by position.
    fn types(&mut self, scope: &str, body: &Message) -> Printed {
        let types = self.normalizer.as_ref().map(|normalizer| normalizer.types);
        let is_implied = |message: &Message| {
            let entry = types
                .filter(|_| message.claims_map_entry())
                .and_then(|types| types.find_message(&join(scope, &message.name)));
            entry.is_some_and(|entry| entry.is_map_entry)
        };
        let messages = body.messages.iter().filter(|message| !is_implied(message));
        self.section(
            messages.map(Ok).chain(body.enums.iter().map(Err)),
            |printer, declared| match declared {
                Ok(message) => printer.message(&format!("message {}", message.name), scope, message),
                Err(declared) => printer.enumeration(scope, declared),
            },
        )
    }

    fn message(&mut self, head: &str, outer: &str, message: &Message) -> Printed {
        let scope = &inner_scope(outer, &message.name)?;
        self.block(head, |printer| {
            printer.ranges("reserved", scope, &message.reserved)?;
            printer.option_statements(scope, &message.options)?;
            printer.fields(
                scope,
                message.fields.iter().filter(|field| field.group().is_none()),
            )?;
            let oneofs = message
                .oneofs
                .iter()
                .filter(|oneof| printer.normalizer.is_none() || !oneof.fields.is_empty());
            let first_number = |oneof: &&Block| {
                oneof
                    .fields
                    .iter()
                    .map(|field| (field.group().is_some(), field.number))
                    .min()
            };
            printer.section(printer.sorted(oneofs, first_number), |printer, oneof| {
                printer.block(&format!("oneof {}", oneof.name), |printer| {
                    printer.option_statements(scope, &oneof.options)?;
                    printer.fields(scope, oneof.fields.iter().filter(|field| field.group().is_none()))?;
                    printer.fields(scope, oneof.fields.iter().filter(|field| field.group().is_some()))
                })
            })?;
            printer.fields(
                scope,
                message.fields.iter().filter(|field| field.group().is_some()),
            )?;
            printer.ranges("extensions", scope, &message.extension_ranges)?;
            printer.extends(scope, &message.extends)?;
            printer.types(scope, message)
        })
    }

    /// `normalize` leaves one `extend` for each extended message.
    fn extends(&mut self, scope: &str, extends: &[Block]) -> Printed {
        let mut blocks: Vec<(String, Vec<&Field>)> = Vec::new();
        let mut positions = BTreeMap::new();
        for extend in extends {
            if self.normalizer.is_none() {
                blocks.push((extend.name.to_string(), extend.fields.iter().collect()));
            } else if !extend.fields.is_empty() {
                let name = self.type_name(scope, &extend.name)?;
                let position = *positions.entry(name.clone()).or_insert(blocks.len());
                blocks.resize(blocks.len().max(position + 1), (name, Vec::new()));
                blocks[position].1.extend(&extend.fields);
            }
        }
        self.section(blocks, |printer, (name, fields)| {
            printer.block(&format!("extend {name}"), |printer| {
                printer.fields(scope, fields.into_iter())
            })
        })
    }

    fn fields<'f>(&mut self, scope: &str, fields: impl Iterator<Item = &'f Field>) -> Printed {
        self.section(self.sorted(fields, |field| field.number), |printer, field| {
            printer.field(scope, field)
        })
    }

    fn field(&mut self, scope: &str, field: &Field) -> Printed {
        let label = field
            .label
            .map_or_else(String::new, |label| format!("{} ", label.name()));
        let declared_type = match (&field.kind, &mut self.normalizer) {
            (FieldKind::Group(body), _) => {
                return self.message(
                    &format!("{label}group {} = {}", body.name, field.number),
                    scope,
                    body,
                );
            }
            (FieldKind::Named(name), None) => format!("{label}{name}"),
            (FieldKind::Named(name), Some(normalizer)) => {
                let kind = normalizer
                    .resolve(scope, name)
                    .map_err(|reason| format!("{}: {reason}", join(scope, &field.name)))?;
                match normalizer.types.map_parts(kind) {
                    Some([key, value]) => format!(
                        "map<{}, {}>",
                        normalizer.types.qualified(key.kind),
                        normalizer.types.qualified(value.kind)
                    ),
                    None => format!("{label}{}", normalizer.types.qualified(kind)),
                }
            }
            // Confluent has stored maps whose value has an unknown type.
            (FieldKind::Map(parts), _) => {
                let value = self
                    .type_name(scope, &parts[1])
                    .unwrap_or_else(|_| parts[1].to_string());
                format!("map<{}, {value}>", parts[0])
            }
        };
        let options = self.options(scope, &field.options)?;
        self.out
            .write(&format!("{declared_type} {} = {}", field.name, field.number));
        self.out.end_with_options(&options);
        Ok(())
    }

    /// An enum has no empty lines.
    fn enumeration(&mut self, outer: &str, declared: &Enum) -> Printed {
        let scope = &inner_scope(outer, &declared.name)?;
        let options = self.options(scope, &declared.options)?;
        self.block(&format!("enum {}", declared.name), |printer| {
            printer.ranges("reserved", scope, &declared.reserved)?;
            if declared.reserved.is_empty() && !(options.is_empty() && declared.values.is_empty()) {
                printer.out.write("\n");
            }
            printer.out.depth += 1;
            options
                .iter()
                .for_each(|setting| printer.out.option_statement(setting));
            for value in printer.sorted(declared.values.iter(), |value| (value.number, &value.name)) {
                let options = printer.options(scope, &value.options)?;
                printer.out.write(&format!("{} = {}", value.name, value.number));
                printer.out.end_with_options(&options);
            }
            printer.out.depth -= 1;
            Ok(())
        })
    }

    /// `normalize` gives each number, range and name a statement of its own.
    fn ranges(&mut self, keyword: &str, scope: &str, statements: &[Ranges]) -> Printed {
        let is_normalized = self.normalizer.is_some();
        let item_text = |item: &Range| match *item {
            Range::Name(ref name) => quoted(name),
            Range::Number(number) => number.to_string(),
            Range::Span(first, last)
                if is_normalized && [last, last.min(MAX_FIELD_NUMBER)].contains(&first) =>
            {
                first.to_string()
            }
            Range::Span(first, MAX_FIELD_NUMBER..) => format!("{first} to max"),
            Range::Span(first, last) => format!("{first} to {last}"),
        };
        let lines = statements.iter().flat_map(|statement| {
            let length = if is_normalized { 1 } else { statement.items.len() };
            statement
                .items
                .chunks(length)
                .map(|items| (items, &statement.options))
        });
        let lines = self.sorted(lines, |(items, _)| match &items[0] {
            Range::Name(name) => (i32::MAX, name.to_string()),
            item @ (Range::Number(first) | Range::Span(first, _)) => (*first, item_text(item)),
        });
        self.section(lines, |printer, (items, options)| {
            let options = printer.options(scope, options)?;
            printer.out.write(keyword);
            for (index, item) in items.iter().enumerate() {
                printer.out.write(&format!(
                    "{} {}",
                    if index == 0 { "" } else { "," },
                    item_text(item)
                ));
            }
            printer.out.end_with_options(&options);
            Ok(())
        })
    }

    fn method(&mut self, scope: &str, method: &Method) -> Printed {
        self.out.write(&format!("rpc {}", method.name));
        for (before, argument) in ["", " returns"].into_iter().zip(&method.arguments) {
            let name = self.type_name(scope, &argument.type_name)?;
            self.out.write(&format!(
                "{before} ({}{name})",
                if argument.is_stream { "stream " } else { "" }
            ));
        }
        let options = self.options(scope, &method.options)?;
        if !options.is_empty() {
            self.out.write(" {\n");
            self.out.depth += 1;
            options
                .iter()
                .for_each(|setting| self.out.option_statement(setting));
            self.out.depth -= 1;
            self.out.write("}");
        }
        self.out.write(";\n");
        Ok(())
    }

    fn option_statements(&mut self, scope: &str, options: &[Setting]) -> Printed {
        let options = self.options(scope, options)?;
        self.section(options.iter(), |printer, setting| {
            printer.out.option_statement(setting);
            Ok(())
        })
    }

    fn options<'s>(&mut self, scope: &str, options: &'s [Setting]) -> Result<Cow<'s, [Setting]>, String> {
        let options = match options {
            [
                Setting {
                    value: Literal::Encoded(_),
                    ..
                },
                printed @ ..,
            ] => printed,
            printed => printed,
        };
        match &mut self.normalizer {
            Some(normalizer) => normalizer.options(scope, options).map(Cow::Owned),
            None => Ok(Cow::Borrowed(options)),
        }
    }

    fn type_name(&mut self, scope: &str, name: &str) -> Result<String, String> {
        match &mut self.normalizer {
            Some(normalizer) => normalizer
                .resolve(scope, name)
                .map(|kind| normalizer.types.qualified(kind)),
            None => Ok(name.to_owned()),
        }
    }

    /// Sorts only for `normalize`.
    fn sorted<T, K: Ord>(&self, items: impl Iterator<Item = T>, key: impl FnMut(&T) -> K) -> Vec<T> {
        let mut items: Vec<_> = items.collect();
        if self.normalizer.is_some() {
            items.sort_by_cached_key(key);
        }
        items
    }

    /// `head {`, the sections that `body` prints, and `}`.
    fn block(&mut self, head: &str, body: impl FnOnce(&mut Self) -> Printed) -> Printed {
        self.out.write(&format!("{head} {{"));
        let outer = std::mem::replace(&mut self.indent, 1);
        body(self)?;
        self.indent = outer;
        self.out.write("}\n");
        Ok(())
    }

    /// A line break and the items, or nothing. The break ends the line of `{`, or leaves an empty line.
    fn section<T>(
        &mut self,
        items: impl IntoIterator<Item = T>,
        mut print: impl FnMut(&mut Self, T) -> Printed,
    ) -> Printed {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            self.out.write("\n");
        }
        self.out.depth += self.indent;
        items.try_for_each(|item| print(self, item))?;
        self.out.depth -= self.indent;
        Ok(())
    }
}

/// Each type copies the name of its scope, and the stored text is printed before the linker has checked any name.
fn inner_scope(outer: &str, name: &str) -> Result<String, String> {
    check_length(outer, name)?;
    Ok(join(outer, name))
}
