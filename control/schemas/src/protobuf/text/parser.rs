//! The declarations of a text.

use super::scanner::Scanner;
use crate::protobuf::limits::{Budget, MAX_MESSAGE_DEPTH, excerpt};
use crate::protobuf::tree::{
    Argument, Block, Enum, EnumValue, Field, FieldKind, File, Label, Message, Method, Name, Range, Ranges,
    Service, Syntax,
};
use crate::protobuf::types::Kind;
use crate::protobuf::wire::MAX_FIELD_NUMBER;

pub(in crate::protobuf) fn parse(text: &str, budget: &mut Budget) -> Result<File, String> {
    Parser {
        scanner: Scanner::new(text),
        budget,
        is_proto3: false,
        depth: 0,
    }
    .file()
}

pub(super) struct Parser<'a> {
    pub scanner: Scanner<'a>,
    pub budget: &'a mut Budget,
    is_proto3: bool,
    /// The messages and groups that are open.
    depth: usize,
}

/// The memory of options, for each byte of their text. A descriptor has a copy of them for each range of `extensions 1, 2 [...]`.
const OPTION_COPY_COST: usize = 32;

impl Parser<'_> {
    fn file(mut self) -> Result<File, String> {
        let mut file = File {
            syntax: self.syntax()?,
            ..File::default()
        };
        self.is_proto3 = file.is_proto3();
        while !self.scanner.rest.is_empty() {
            if self.scanner.accept_word("package") {
                file.package = self.type_name()?;
                self.scanner.expect(';')?;
            } else if self.scanner.accept_word("import") {
                self.import(&mut file)?;
            } else if self.scanner.accept_word("service") {
                let service = self.service()?;
                self.budget.push(&mut file.services, service)?;
            } else if !self.scanner.accept(';') && !self.shared_statement(&mut file.body)? {
                return Err(self
                    .scanner
                    .expected("package, import, option, message, enum, extend or service"));
            }
        }
        Ok(file)
    }

    fn syntax(&mut self) -> Result<Option<Syntax>, String> {
        if self.scanner.accept_word("edition") {
            return Err("editions are not supported in a text: send the descriptor, or use syntax \"proto2\" or \"proto3\"".to_owned());
        }
        if !self.scanner.accept_word("syntax") {
            return Ok(None);
        }
        self.scanner.expect('=')?;
        let syntax = match self.scanner.string()?.0.as_str() {
            "proto2" => Syntax::Proto2,
            "proto3" => Syntax::Proto3,
            other => return Err(self.scanner.error(&format!("unknown syntax {}", excerpt(other)))),
        };
        self.scanner.expect(';')?;
        Ok(Some(syntax))
    }

    fn import(&mut self, file: &mut File) -> Result<(), String> {
        let list = if self.scanner.accept_word("public") {
            &mut file.public_imports
        } else if self.scanner.accept_word("weak") {
            &mut Vec::new()
        } else {
            &mut file.imports
        };
        let path = self.budget.copy(&self.scanner.string()?.0)?;
        self.budget.push(list, path)?;
        self.scanner.expect(';')
    }

    /// Reads a statement that both a file and a message can have. Returns false if another one is next.
    fn shared_statement(&mut self, body: &mut Message) -> Result<bool, String> {
        if self.scanner.accept_word("message") {
            let name = self.name()?;
            let message = self.message(name)?;
            self.budget.push(&mut body.messages, message)?;
        } else if self.scanner.accept_word("enum") {
            let declared = self.enumeration()?;
            self.budget.push(&mut body.enums, declared)?;
        } else if self.scanner.accept_word("extend") {
            let name = self.type_name()?;
            let extend = Block {
                options: Vec::new(),
                ..self.block(name, Self::label)?
            };
            self.budget.push(&mut body.extends, extend)?;
        } else {
            return self.option_statement(&mut body.options);
        }
        Ok(true)
    }

    fn message(&mut self, name: Name) -> Result<Message, String> {
        self.depth += 1;
        if self.depth > MAX_MESSAGE_DEPTH {
            return Err(self.scanner.error(&format!(
                "messages are nested deeper than {MAX_MESSAGE_DEPTH} levels"
            )));
        }
        let mut message = Message {
            name,
            ..Message::default()
        };
        self.scanner.expect('{')?;
        while self.has_statement() {
            if self.scanner.accept_word("reserved") {
                let ranges = self.ranges()?;
                self.budget.push(
                    &mut message.reserved,
                    Ranges {
                        options: Vec::new(),
                        ..ranges
                    },
                )?;
            } else if self.scanner.accept_word("extensions") {
                let ranges = self.ranges()?;
                self.budget.push(&mut message.extension_ranges, ranges)?;
            } else if self.scanner.accept_word("oneof") {
                let name = self.name()?;
                let oneof = self.block(name, |_| Ok(None))?;
                self.budget.push(&mut message.oneofs, oneof)?;
            } else if !self.shared_statement(&mut message)? {
                let label = self.label()?;
                let field = self.field(label)?;
                self.budget.push(&mut message.fields, field)?;
            }
        }
        self.depth -= 1;
        Ok(message)
    }

    fn block(
        &mut self,
        name: Name,
        label: fn(&mut Self) -> Result<Option<Label>, String>,
    ) -> Result<Block, String> {
        let mut block = Block {
            name,
            ..Block::default()
        };
        self.scanner.expect('{')?;
        while self.has_statement() {
            if !self.option_statement(&mut block.options)? {
                let label = label(self)?;
                let field = self.field(label)?;
                self.budget.push(&mut block.fields, field)?;
            }
        }
        Ok(block)
    }

    fn label(&mut self) -> Result<Option<Label>, String> {
        let labels = [Label::Optional, Label::Required, Label::Repeated];
        match labels
            .into_iter()
            .find(|label| self.scanner.accept_word(label.name()))
        {
            Some(Label::Required) if self.is_proto3 => {
                Err(self.scanner.error("proto3 has no required fields"))
            }
            None if !self.is_proto3 && !self.sees_map() => {
                Err(self.scanner.expected("optional, required or repeated"))
            }
            Some(_) if self.sees_map() => Err(self.scanner.error("a map has no label")),
            label => Ok(label),
        }
    }

    fn sees_map(&self) -> bool {
        let mut ahead = Scanner::new(self.scanner.rest);
        ahead.accept_word("map") && ahead.sees('<')
    }

    fn field(&mut self, label: Option<Label>) -> Result<Field, String> {
        if self.scanner.accept_word("group") {
            return self.group(label);
        }
        let first = self.type_name()?;
        let kind = if &*first == "map" && self.scanner.accept('<') {
            self.map()?
        } else {
            FieldKind::Named(first)
        };
        if self
            .scanner
            .rest
            .starts_with(|first: char| first.is_ascii_digit())
        {
            return Err(self.scanner.expected("the name of a field"));
        }
        let name = self.name()?;
        self.scanner.expect('=')?;
        let number = self.scanner.number()?;
        let options = self.field_options(&kind)?;
        self.scanner.expect(';')?;
        Ok(Field {
            label,
            kind,
            name,
            number,
            options,
            was_group: false,
        })
    }

    fn map(&mut self) -> Result<FieldKind, String> {
        let key = self.type_name()?;
        if !Kind::scalar(&key).is_some_and(Kind::is_map_key) {
            return Err(self
                .scanner
                .error("the key of a map must be an integer, a boolean or a string"));
        }
        self.scanner.expect(',')?;
        let value = self.type_name()?;
        self.scanner.expect('>')?;
        self.budget.spend(size_of::<[Name; 2]>())?;
        Ok(FieldKind::Map(Box::new([key, value])))
    }

    fn group(&mut self, label: Option<Label>) -> Result<Field, String> {
        let message_name = self.name()?;
        let name = self.budget.copy(&message_name.to_ascii_lowercase())?;
        self.scanner.expect('=')?;
        let number = self.scanner.number()?;
        // Confluent cannot read a group with options.
        self.option_list()?;
        self.budget.spend(size_of::<Message>())?;
        let kind = FieldKind::Group(Box::new(self.message(message_name)?));
        Ok(Field {
            label,
            kind,
            name,
            number,
            options: Vec::new(),
            was_group: false,
        })
    }

    fn ranges(&mut self) -> Result<Ranges, String> {
        let mut items = Vec::new();
        while items.is_empty() || self.scanner.accept(',') {
            let item = if self.scanner.sees_string() {
                Range::Name(self.budget.copy(&self.scanner.string()?.0)?)
            } else {
                let first = self.scanner.number()?;
                if !self.scanner.accept_word("to") {
                    Range::Number(first)
                } else if self.scanner.accept_word("max") {
                    Range::Span(first, MAX_FIELD_NUMBER)
                } else {
                    Range::Span(first, self.scanner.number()?)
                }
            };
            self.budget.push(&mut items, item)?;
        }
        let before = self.scanner.rest.len();
        let options = self.option_list()?;
        let copied_bytes = (before - self.scanner.rest.len()) * (items.len() - 1);
        self.budget.spend(copied_bytes * OPTION_COPY_COST)?;
        self.scanner.expect(';')?;
        Ok(Ranges { items, options })
    }

    fn enumeration(&mut self) -> Result<Enum, String> {
        let mut declared = Enum {
            name: self.name()?,
            ..Enum::default()
        };
        self.scanner.expect('{')?;
        while self.has_statement() {
            if self.scanner.accept_word("reserved") {
                let ranges = self.ranges()?;
                self.budget.push(
                    &mut declared.reserved,
                    Ranges {
                        options: Vec::new(),
                        ..ranges
                    },
                )?;
            } else if !self.option_statement(&mut declared.options)? {
                let name = self.name()?;
                self.scanner.expect('=')?;
                let value = EnumValue {
                    name,
                    number: self.scanner.number()?,
                    options: self.option_list()?,
                };
                self.scanner.expect(';')?;
                self.budget.push(&mut declared.values, value)?;
            }
        }
        Ok(declared)
    }

    fn service(&mut self) -> Result<Service, String> {
        let mut service = Service {
            name: self.name()?,
            ..Service::default()
        };
        self.scanner.expect('{')?;
        while self.has_statement() {
            if self.scanner.accept_word("rpc") {
                let method = self.method()?;
                self.budget.push(&mut service.methods, method)?;
            } else if !self.option_statement(&mut service.options)? {
                return Err(self.scanner.expected("rpc or option"));
            }
        }
        Ok(service)
    }

    fn method(&mut self) -> Result<Method, String> {
        let (name, request) = (self.name()?, self.argument()?);
        if !self.scanner.accept_word("returns") {
            return Err(self.scanner.expected("returns"));
        }
        let mut method = Method {
            name,
            arguments: [request, self.argument()?],
            options: Vec::new(),
        };
        if !self.scanner.accept('{') {
            return self.scanner.expect(';').map(|()| method);
        }
        while self.has_statement() {
            if !self.option_statement(&mut method.options)? {
                return Err(self.scanner.expected("option"));
            }
        }
        Ok(method)
    }

    fn argument(&mut self) -> Result<Argument, String> {
        self.scanner.expect('(')?;
        let argument = Argument {
            is_stream: self.scanner.accept_word("stream"),
            type_name: self.type_name()?,
        };
        self.scanner.expect(')').map(|()| argument)
    }

    /// Skips empty statements. Returns false after the `}` of the block.
    fn has_statement(&mut self) -> bool {
        while self.scanner.accept(';') {}
        !self.scanner.accept('}')
    }

    fn name(&mut self) -> Result<Name, String> {
        self.budget.copy(self.scanner.word()?)
    }

    fn type_name(&mut self) -> Result<Name, String> {
        self.budget.copy(&self.scanner.dotted_name()?)
    }
}
