//! The options of a text, with their values.

use std::collections::BTreeMap;

use super::parser::Parser;
use crate::protobuf::limits::MAX_OPTION_DEPTH;
use crate::protobuf::tree::{DEFAULT, FieldKind, JSON_NAME, Literal, Name, Setting};

/// Paid for each value, on top of its memory: `normalize` makes a copy and an index of it.
const VALUE_COST: usize = 2 * size_of::<Literal>();

impl Parser<'_> {
    /// Reads `option a = 1;`. Returns false if another statement is next.
    pub(super) fn option_statement(&mut self, options: &mut Vec<Setting>) -> Result<bool, String> {
        if !self.scanner.accept_word("option") {
            return Ok(false);
        }
        let setting = self.setting('=', 0)?;
        self.budget.push(options, setting)?;
        self.scanner.expect(';').map(|()| true)
    }

    /// Reads `[a = 1, b = 2]`, if it is next.
    pub(super) fn option_list(&mut self) -> Result<Vec<Setting>, String> {
        let mut options = Vec::new();
        if self.scanner.accept('[') {
            while options.is_empty() || self.scanner.accept(',') {
                let setting = self.setting('=', 0)?;
                self.budget.push(&mut options, setting)?;
            }
            self.scanner.expect(']')?;
        }
        Ok(options)
    }

    /// The options of a field, with its default and its JSON name at the end.
    pub(super) fn field_options(&mut self, kind: &FieldKind) -> Result<Vec<Setting>, String> {
        let mut options = self.option_list()?;
        for name in [DEFAULT, JSON_NAME] {
            let Some(last) = options.extract_if(.., |setting| *setting.name == *name).last() else {
                continue;
            };
            let Some((text, bytes)) = last.value.as_str().zip(last.value.as_bytes()) else {
                return Err(self.scanner.error(&format!("{name} needs a single value")));
            };
            options.push(match (name, kind) {
                (DEFAULT, FieldKind::Named(type_name)) => Setting::default_of(type_name, text, bytes),
                (DEFAULT, _) => return Err(self.scanner.error("a map has no default")),
                _ => Setting {
                    name: name.into(),
                    ..Setting::default_of("string", text, bytes)
                },
            });
        }
        Ok(options)
    }

    /// A name, `separator` and a value.
    fn setting(&mut self, separator: char, depth: usize) -> Result<Setting, String> {
        let is_custom = self.scanner.accept('(');
        let name = if is_custom {
            let name = self.scanner.dotted_name()?;
            self.scanner.expect(')')?;
            name
        } else if self.scanner.accept('[') {
            let mut name = self.scanner.dotted_name()?;
            // The type URL of an `Any`.
            if self.scanner.accept('/') {
                name = format!("{name}/{}", self.scanner.dotted_name()?);
            }
            self.scanner.expect(']')?;
            format!("[{name}]")
        } else {
            self.scanner.word()?.to_owned()
        };
        let value = self.members(separator, depth)?;
        Ok(Setting {
            name: self.budget.copy(&name)?,
            is_custom,
            value,
        })
    }

    /// The rest of a setting after the first part of its name, such as `.b.(c) = 1`.
    fn members(&mut self, separator: char, depth: usize) -> Result<Literal, String> {
        if !self.scanner.accept('.') {
            // Inside a message, a value in brackets needs no colon.
            if separator == '=' || !self.scanner.rest.starts_with(['{', '<', '[']) {
                self.scanner.expect(separator)?;
            }
            return self.value(depth);
        }
        self.check_depth(depth)?;
        let is_custom = self.scanner.accept('(');
        let name = if is_custom {
            self.scanner.dotted_name()?
        } else {
            self.scanner.undotted_word()?.to_owned()
        };
        if is_custom {
            self.scanner.expect(')')?;
        }
        self.budget.spend(VALUE_COST + size_of::<Setting>())?;
        let (name, value) = (self.budget.copy(&name)?, self.members(separator, depth + 1)?);
        Ok(match separator {
            '=' => Literal::Member(Box::new(Setting {
                name,
                is_custom,
                value,
            })),
            _ => Literal::Message(vec![(name, value)]),
        })
    }

    fn value(&mut self, depth: usize) -> Result<Literal, String> {
        self.budget.spend(VALUE_COST)?;
        if self.scanner.accept('{') {
            self.message_value('}', depth)
        } else if self.scanner.accept('<') {
            self.message_value('>', depth)
        } else if self.scanner.accept('[') {
            self.list(depth)
        } else if self.scanner.sees_string() {
            let (text, bytes) = self.scanner.string()?;
            self.budget.spend(bytes.len())?;
            Ok(Literal::Text(
                self.budget.copy(&text)?,
                (text.as_bytes() != bytes).then(|| bytes.into()),
            ))
        } else {
            Ok(Literal::Word(self.budget.copy(&self.scanner.signed_word()?)?))
        }
    }

    /// A key that occurs several times gets a list of its values.
    fn message_value(&mut self, end: char, depth: usize) -> Result<Literal, String> {
        self.check_depth(depth)?;
        let mut entries: Vec<(Name, Literal)> = Vec::new();
        let mut positions = BTreeMap::new();
        while !self.scanner.accept(end) {
            let Setting { name, value, .. } = self.setting(':', depth + 1)?;
            let position = *positions.entry(name.clone()).or_insert(entries.len());
            if let Some((_, earlier)) = entries.get_mut(position) {
                let mut items = std::mem::replace(earlier, Literal::List(Vec::new())).into_items();
                value
                    .into_items()
                    .into_iter()
                    .try_for_each(|item| self.budget.push(&mut items, item))?;
                *earlier = Literal::List(items);
            } else {
                self.budget.push(&mut entries, (name, value))?;
            }
            _ = self.scanner.accept(',') || self.scanner.accept(';');
        }
        Ok(Literal::Message(entries))
    }

    /// Only a list in a list adds to the depth, because printing turns a repeated key into a list.
    fn list(&mut self, depth: usize) -> Result<Literal, String> {
        let mut items = Vec::new();
        while !self.scanner.accept(']') {
            let is_nested = self.scanner.sees('[');
            if is_nested {
                self.check_depth(depth)?;
            }
            let item = self.value(depth + usize::from(is_nested))?;
            self.budget.push(&mut items, item)?;
            if !self.scanner.sees(']') {
                self.scanner.expect(',')?;
            }
        }
        Ok(Literal::List(items))
    }

    fn check_depth(&self, depth: usize) -> Result<(), String> {
        if depth >= MAX_OPTION_DEPTH {
            return Err(self.scanner.error(&format!(
                "an option is nested deeper than {MAX_OPTION_DEPTH} levels"
            )));
        }
        Ok(())
    }
}
