//! The parser of JSON text (RFC 8259).

use std::fmt;

use super::{Number, Value};

/// Arrays and objects inside one another. A level of a schema takes two to four of them, so a schema can
/// have at least 60 levels.
pub const MAX_DEPTH: usize = 256;

/// Values in one text. This limits a tree to about 100 MB beyond its strings.
const MAX_VALUES: usize = 1_000_000;

/// Why a text is not JSON. Lines and columns count from 1, columns in characters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    pub line: usize,
    pub column: usize,
    pub reason: String,
}

impl fmt::Display for SyntaxError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "invalid JSON at line {}, column {}: {}",
            self.line, self.column, self.reason
        )
    }
}

impl std::error::Error for SyntaxError {}

pub(super) fn parse(text: &str) -> Result<Value, SyntaxError> {
    let mut parser = Parser {
        text: text.strip_prefix('\u{feff}').unwrap_or(text),
        position: 0,
        values: 0,
    };
    let value = parser.value(0)?;
    parser.skip_spaces();
    if parser.peek().is_some() {
        Err(parser.expected("the end of the text"))
    } else {
        Ok(value)
    }
}

struct Parser<'a> {
    text: &'a str,
    /// In bytes, always at the start of a character.
    position: usize,
    values: usize,
}

impl Parser<'_> {
    fn value(&mut self, depth: usize) -> Result<Value, SyntaxError> {
        self.skip_spaces();
        self.values += 1;
        match self.peek() {
            _ if self.values > MAX_VALUES => Err(self.error(format!("more than {MAX_VALUES} values"))),
            Some(b'[' | b'{') if depth == MAX_DEPTH => {
                Err(self.error(format!("nested more than {MAX_DEPTH} levels deep")))
            }
            Some(b'[') => self.array(depth + 1),
            Some(b'{') => self.object(depth + 1),
            Some(b'"') => self.string().map(Value::String),
            Some(b'-' | b'0'..=b'9') => self.number(),
            _ if self.take("true") => Ok(Value::Bool(true)),
            _ if self.take("false") => Ok(Value::Bool(false)),
            _ if self.take("null") => Ok(Value::Null),
            _ => Err(self.expected("a value")),
        }
    }

    fn array(&mut self, depth: usize) -> Result<Value, SyntaxError> {
        self.position += 1;
        let mut items = Vec::new();
        while !self.take_token("]") {
            if !items.is_empty() && !self.take(",") {
                return Err(self.expected("',' or ']'"));
            }
            items.push(self.value(depth)?);
        }
        items.shrink_to_fit();
        Ok(Value::Array(items))
    }

    fn object(&mut self, depth: usize) -> Result<Value, SyntaxError> {
        self.position += 1;
        let mut members = Vec::new();
        while !self.take_token("}") {
            if !members.is_empty() && !self.take(",") {
                return Err(self.expected("',' or '}'"));
            }
            self.skip_spaces();
            let name = self.string()?;
            if !self.take_token(":") {
                return Err(self.expected("':'"));
            }
            members.push((name, self.value(depth)?));
        }
        Ok(Value::Object(members.into()))
    }

    fn string(&mut self) -> Result<String, SyntaxError> {
        if !self.take("\"") {
            return Err(self.expected("a name in double quotes"));
        }
        let mut string = String::new();
        loop {
            let start = self.position;
            self.skip_while(|byte| !matches!(byte, b'"' | b'\\' | ..b' '));
            string.push_str(&self.text[start..self.position]);
            if self.take("\"") {
                return Ok(string);
            }
            if !self.take("\\") {
                return Err(self.expected("the closing quote of the string"));
            }
            string.push(self.escape()?);
        }
    }

    fn escape(&mut self) -> Result<char, SyntaxError> {
        let character = match self.peek() {
            Some(byte @ (b'"' | b'\\' | b'/')) => char::from(byte),
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(b'n') => '\n',
            Some(b'r') => '\r',
            Some(b't') => '\t',
            _ if self.take("u") => return self.unicode_escape(),
            _ => return Err(self.expected("an escape such as \\n or \\\\")),
        };
        self.position += 1;
        Ok(character)
    }

    /// Half a surrogate pair is valid JSON but no character. It becomes U+FFFD.
    fn unicode_escape(&mut self) -> Result<char, SyntaxError> {
        let first = self.code_unit()?;
        let after_first = self.position;
        if (0xd800..0xdc00).contains(&first) && self.take("\\u") {
            if let Some(Ok(character)) = char::decode_utf16([first, self.code_unit()?]).next() {
                return Ok(character);
            }
            self.position = after_first;
        }
        Ok(char::from_u32(first.into()).unwrap_or(char::REPLACEMENT_CHARACTER))
    }

    fn code_unit(&mut self) -> Result<u16, SyntaxError> {
        let mut unit = 0;
        for _ in 0..4 {
            let digit = self.peek().and_then(|byte| char::from(byte).to_digit(16));
            unit = unit * 16 + digit.ok_or_else(|| self.expected("a hexadecimal digit"))? as u16;
            self.position += 1;
        }
        Ok(unit)
    }

    fn number(&mut self) -> Result<Value, SyntaxError> {
        let start = self.position;
        self.take("-");
        if !self.take("0") {
            self.digits()?;
        }
        if self.take(".") {
            self.digits()?;
        }
        if self.take("e") || self.take("E") {
            if !self.take("+") {
                self.take("-");
            }
            self.digits()?;
        }
        Ok(Value::Number(Number(self.text[start..self.position].into())))
    }

    fn digits(&mut self) -> Result<(), SyntaxError> {
        let start = self.position;
        self.skip_while(|byte| byte.is_ascii_digit());
        if self.position == start {
            Err(self.expected("a digit"))
        } else {
            Ok(())
        }
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.position).copied()
    }

    fn take(&mut self, word: &str) -> bool {
        let found = self.text[self.position..].starts_with(word);
        if found {
            self.position += word.len();
        }
        found
    }

    fn take_token(&mut self, token: &str) -> bool {
        self.skip_spaces();
        self.take(token)
    }

    fn skip_spaces(&mut self) {
        self.skip_while(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
    }

    fn skip_while(&mut self, skipped: impl Fn(u8) -> bool) {
        while self.peek().is_some_and(&skipped) {
            self.position += 1;
        }
    }

    fn expected(&self, wanted: &str) -> SyntaxError {
        self.error(match self.text[self.position..].chars().next() {
            Some(found) => format!("expected {wanted}, found {found:?}"),
            None => format!("expected {wanted}, found the end of the text"),
        })
    }

    fn error(&self, reason: String) -> SyntaxError {
        let before = &self.text[..self.position];
        let column = before
            .chars()
            .rev()
            .take_while(|&character| character != '\n')
            .count()
            + 1;
        SyntaxError {
            line: before.matches('\n').count() + 1,
            column,
            reason,
        }
    }
}
