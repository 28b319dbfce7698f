//! Checks the depth and size of a text or descriptor before a library reads it.

use super::limits::{Budget, MAX_BRACKET_DEPTH, MAX_MESSAGE_DEPTH, MAX_NAME_BYTES, TOKEN_COST};
use super::spelling::Spelling;
use super::wire::{Raw, Reader};

/// Checks a `.proto` text or an option's value, and returns it respelled and without comments.
///
/// protox rejects `/*` inside a comment, which Confluent accepts. Every token stays on its line.
pub(super) fn text(text: &str, budget: &mut Budget) -> Result<String, String> {
    budget.spend(text.len())?;
    let mut clean = Spelling::default();
    let mut shape = Shape::default();
    let mut start = 0;
    while let Some(first) = text[start..].chars().next() {
        let rest = &text[start..];
        let fail = |reason: &str| format!("{}: {reason}", position(text, start));
        let blank = match first {
            '/' if rest.starts_with("/*") => {
                rest[2..]
                    .find("*/")
                    .ok_or_else(|| fail("the comment has no end"))?
                    + 4
            }
            '/' if rest.starts_with("//") => rest.find('\n').unwrap_or(rest.len()),
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '\u{feff}' if start == 0 => first.len_utf8(),
            _ if first.is_ascii_whitespace() => 1,
            _ => 0,
        };
        if blank > 0 {
            clean.text.extend(
                rest[..blank]
                    .bytes()
                    .map(|byte| if byte == b'\n' { '\n' } else { ' ' }),
            );
            start += blank;
            continue;
        }
        let length = match first {
            '"' | '\'' => string_length(rest.as_bytes()).ok_or_else(|| fail("the string has no end"))?,
            _ if is_word(first) => rest.find(|next| !is_word(next)).unwrap_or(rest.len()),
            _ if first.is_ascii() => 1,
            _ => return Err(fail(&format!("unexpected character {first:?}"))),
        };
        budget.spend(TOKEN_COST + shape.add(first, length).map_err(|reason| fail(&reason))?)?;
        clean.push(&rest[..length]);
        start += length;
    }
    Ok(clean.text)
}

/// Checks an encoded `FileDescriptorProto`.
pub(super) fn descriptor(bytes: &[u8], budget: &mut Budget) -> Result<(), String> {
    budget.spend(bytes.len())?;
    count_parts(bytes, Part::File, 0, budget)
}

/// The line and column of a byte, for an error message.
pub(super) fn position(text: &str, offset: usize) -> String {
    let before = text.get(..offset).unwrap_or(text);
    let column = before
        .chars()
        .rev()
        .take_while(|&character| character != '\n')
        .count()
        + 1;
    format!("line {}, column {column}", before.matches('\n').count() + 1)
}

/// The state after the tokens so far, which the checks of the next token need.
#[derive(Default)]
struct Shape {
    depth: usize,
    /// The length of the dotted name that the last token belongs to.
    name_bytes: usize,
    after_dot: bool,
    commas: usize,
    /// protox copies the options of `extensions 1, 2, 3 [...]` for each range.
    copies: usize,
    /// The depth inside the brackets of these options.
    copied_depth: usize,
}

impl Shape {
    /// Returns the cost of the token's copies.
    fn add(&mut self, first: char, length: usize) -> Result<usize, String> {
        self.name_bytes = match first {
            '.' => self.name_bytes + 1,
            _ if is_word(first) && self.after_dot => self.name_bytes + length,
            _ if is_word(first) => length,
            _ => 0,
        };
        self.after_dot = first == '.';
        match first {
            '{' | '[' | '<' | '(' => self.depth += 1,
            '}' | ']' | '>' | ')' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        match first {
            ',' => self.commas += 1,
            '[' if self.copies == 0 => (self.copies, self.copied_depth) = (self.commas, self.depth),
            ';' | ':' | '=' | '{' | '}' | ']' => self.commas = 0,
            _ => {}
        }
        if self.depth < self.copied_depth {
            self.copies = 0;
        }
        if self.depth > MAX_BRACKET_DEPTH {
            return Err(format!("nested deeper than {MAX_BRACKET_DEPTH} levels"));
        }
        if self.name_bytes > MAX_NAME_BYTES {
            return Err(format!("a name or number is longer than {MAX_NAME_BYTES} bytes"));
        }
        Ok(self.copies * (TOKEN_COST + length))
    }
}

fn is_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// The length of the string literal at the start of `bytes`, with both quotes.
fn string_length(bytes: &[u8]) -> Option<usize> {
    let mut at = 1;
    loop {
        match *bytes.get(at)? {
            b'\n' => return None,
            b'\\' if bytes.get(at + 1) != Some(&b'\n') => at += 2,
            byte if byte == bytes[0] => return Some(at + 1),
            _ => at += 1,
        }
    }
}

#[derive(Clone, Copy)]
enum Part {
    File,
    Message,
    /// An enum or a service.
    List,
}

fn count_parts(bytes: &[u8], part: Part, depth: usize, budget: &mut Budget) -> Result<(), String> {
    if depth > MAX_MESSAGE_DEPTH {
        return Err(format!(
            "messages are nested deeper than {MAX_MESSAGE_DEPTH} levels"
        ));
    }
    let mut reader = Reader::new(bytes);
    while let Some((number, raw)) = reader.field()? {
        budget.spend(4 * TOKEN_COST)?;
        match (part, number, raw) {
            (Part::File, 4, Raw::Bytes(inner)) | (Part::Message, 3, Raw::Bytes(inner)) => {
                count_parts(inner, Part::Message, depth + 1, budget)?;
            }
            (Part::File, 5 | 6, Raw::Bytes(inner)) | (Part::Message, 4, Raw::Bytes(inner)) => {
                count_parts(inner, Part::List, depth, budget)?;
            }
            _ => {}
        }
    }
    Ok(())
}
