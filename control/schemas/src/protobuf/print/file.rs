//! Prints a file with its imports, enums and services.

use std::collections::BTreeSet;

use super::message::Scope;
use crate::protobuf::layout::{Layout, Style};
use crate::protobuf::limits::Budget;
use crate::protobuf::model::{Enum, Range, Service};
use crate::protobuf::pool::Linked;
use crate::protobuf::scalar::quoted;
use crate::protobuf::settings::{self, Setting};
use crate::protobuf::wire::MAX_FIELD_NUMBER;

pub(in crate::protobuf) fn print(
    linked: &Linked,
    style: Style,
    budget: &mut Budget,
) -> Result<String, String> {
    let mut printer = Printer {
        linked,
        style,
        budget,
        out: Layout::new(style),
        indent: 0,
    };
    printer.file()?;
    printer.out.finish()
}

pub(super) struct Printer<'a> {
    pub linked: &'a Linked,
    pub style: Style,
    pub budget: &'a mut Budget,
    pub out: Layout,
    /// The indentation of a section inside its block: none in the file itself.
    pub indent: usize,
}

pub(super) type Printed = Result<(), String>;

impl Printer<'_> {
    fn file(&mut self) -> Printed {
        let file = &self.linked.file;
        if file.is_proto3() {
            self.out.write("syntax = \"proto3\";\n");
        } else if self.style == Style::Stored {
            self.out.write("syntax = \"proto2\";\n");
        }
        if !file.package().is_empty() {
            self.out.write(&format!("package {};\n", file.package()));
        }
        self.imports();
        self.options("File", file.options())?;
        let scope = Scope::new(
            file.package().to_owned(),
            &file.messages,
            &[],
            &file.extensions,
            self.style,
        );
        self.types(&scope, &file.enums)?;
        self.extensions(&scope, &file.extensions)?;
        self.section(file.services.len(), &mut |printer, index| {
            printer.service(&file.services[index])
        })
    }

    fn imports(&mut self) {
        let file = &self.linked.file;
        let public: BTreeSet<_> = file.public_imports.iter().collect();
        let weak: BTreeSet<_> = file.weak_imports.iter().collect();
        let modifier = |index| match (public.contains(&index), weak.contains(&index)) {
            (true, _) => "public ",
            (_, true) => "weak ",
            _ => "",
        };
        let mut seen = BTreeSet::new();
        let mut imports: Vec<_> = (0..)
            .map(modifier)
            .zip(&file.imports)
            .filter(|(_, name)| seen.insert(*name))
            .collect();
        imports
            .sort_by_key(|&(modifier, name)| (modifier, (self.style == Style::Normalized).then_some(name)));
        if !imports.is_empty() {
            self.out.write("\n");
        }
        for (modifier, name) in imports {
            self.out
                .write(&format!("import {modifier}{};\n", quoted(name.as_bytes())));
        }
    }

    pub(super) fn enumeration(&mut self, declared: &Enum) -> Printed {
        let settings = self.settings("Enum", declared.options())?;
        let mut values: Vec<_> = declared.values.iter().collect();
        if self.style == Style::Normalized {
            // proto3 wants the value 0 first.
            let is_proto3 = self.linked.file.is_proto3();
            values.sort_by_key(|value| (is_proto3 && value.number() != 0, value.number(), &value.name));
        }
        self.out.write(&format!("enum {} {{\n", declared.name));
        self.out.depth += 1;
        let ranges = declared
            .reserved_ranges
            .iter()
            .map(|range| (range.start(), range.end()));
        for line in self.reserved(ranges.collect(), i32::MAX, &declared.reserved_names) {
            self.out.write(&line);
        }
        self.out.option_statements(&settings);
        for value in values {
            self.out.write(&format!("{} = {}", value.name, value.number()));
            self.end_with_options("EnumValue", value.options())?;
        }
        self.out.depth -= 1;
        self.out.write("}\n");
        Ok(())
    }

    fn service(&mut self, service: &Service) -> Printed {
        let package = self.linked.file.package();
        self.block(&format!("service {}", service.name), &mut |printer| {
            printer.options("Service", service.options())?;
            printer.section(service.methods.len(), &mut |printer, index| {
                let method = &service.methods[index];
                let argument = |is_stream, name| {
                    format!(
                        "({}{})",
                        if is_stream { "stream " } else { "" },
                        printer.type_name(package, name)
                    )
                };
                let input = argument(method.client_streaming, &method.input);
                let output = argument(method.server_streaming, &method.output);
                printer
                    .out
                    .write(&format!("rpc {} {input} returns {output}", method.name));
                let settings = printer.settings("Method", method.options())?;
                if !settings.is_empty() {
                    printer.out.write(" {\n");
                    printer.out.depth += 1;
                    printer.out.option_statements(&settings);
                    printer.out.depth -= 1;
                    printer.out.write("}");
                }
                printer.out.write(";\n");
                Ok(())
            })
        })
    }

    /// `head {`, the sections that `body` prints, and `}`.
    pub(super) fn block(&mut self, head: &str, body: &mut dyn FnMut(&mut Self) -> Printed) -> Printed {
        self.out.write(&format!("{head} {{"));
        let outer = std::mem::replace(&mut self.indent, 1);
        body(self)?;
        self.indent = outer;
        self.out.write("}\n");
        Ok(())
    }

    /// A line break and `count` items, or nothing. The break ends the line of `{`, or leaves an empty line.
    pub(super) fn section(
        &mut self,
        count: usize,
        item: &mut dyn FnMut(&mut Self, usize) -> Printed,
    ) -> Printed {
        if count > 0 {
            self.out.write("\n");
        }
        self.out.depth += self.indent;
        (0..count).try_for_each(|index| item(self, index))?;
        self.out.depth -= self.indent;
        Ok(())
    }

    pub(super) fn options(&mut self, kind: &str, encoded: &[u8]) -> Printed {
        let settings = self.settings(kind, encoded)?;
        self.section(settings.len().min(1), &mut |printer, _| {
            printer.out.option_statements(&settings);
            Ok(())
        })
    }

    pub(super) fn end_with_options(&mut self, kind: &str, encoded: &[u8]) -> Printed {
        let settings = self.settings(kind, encoded)?;
        self.out.end_with_options(&settings);
        Ok(())
    }

    pub(super) fn settings(&mut self, kind: &str, encoded: &[u8]) -> Result<Vec<Setting>, String> {
        settings::read(kind, encoded, self.linked.types.parent_pool(), self.budget)
    }

    /// One statement for each range and name. `ranges` include both ends.
    pub(super) fn reserved(&self, mut ranges: Vec<(i32, i32)>, max: i32, names: &[String]) -> Vec<String> {
        let mut names: Vec<_> = names.iter().collect();
        if self.style == Style::Normalized {
            ranges.sort_unstable();
            names.sort_unstable();
        }
        let ranges = ranges.into_iter().map(|range| range_text(range, max));
        let items = ranges.chain(names.into_iter().map(|name| quoted(name.as_bytes())));
        items.map(|item| format!("reserved {item};\n")).collect()
    }

    pub(super) fn type_name<'a>(&self, scope: &str, qualified: &'a str) -> &'a str {
        match self.style {
            Style::Stored => self
                .linked
                .symbols
                .shorten(self.linked.file.package(), scope, qualified),
            Style::Normalized => qualified,
        }
    }
}

/// The first and the last number of a range in a message.
pub(super) fn field_numbers(range: &Range) -> (i32, i32) {
    (range.start(), range.end().saturating_sub(1).min(MAX_FIELD_NUMBER))
}

pub(super) fn range_text((first, last): (i32, i32), max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last == max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}
