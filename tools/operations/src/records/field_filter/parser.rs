//! A filter, and its grammar.
//!
//! ```text
//! filter    = all { ("or" | "||") all }
//! all       = condition { ["and" | "&&" | ","] condition }
//! condition = path operator word
//! path      = word { "." word | "[" word "]" }
//! word      = bare text | "a string of JSON" | 'text'
//! ```

use std::str::FromStr;

use engine::batch::Record;

use super::comparison::{Comparison, Operator, Word};
use super::condition::{Condition, Sense};
use super::path::FieldPath;
use crate::records::json_path::{DEPTH_MAX, string_length};
use crate::records::needle::Case;
use crate::schema::DecodedRecord;

/// Each condition reads a record once.
const CONDITIONS_MAX: usize = 32;

/// A longer sign stands before the one that it begins with.
const OPERATORS: [(&str, Operator, Sense); 10] = [
    ("==", Operator::Equal(Case::Match), Sense::Any),
    ("=", Operator::Equal(Case::Ignore), Sense::Any),
    ("!==", Operator::Equal(Case::Match), Sense::None),
    ("!=", Operator::Equal(Case::Ignore), Sense::None),
    ("~", Operator::Contains, Sense::Any),
    ("!~", Operator::Contains, Sense::None),
    ("<=", Operator::LessOrEqual, Sense::Any),
    ("<", Operator::Less, Sense::Any),
    (">=", Operator::GreaterOrEqual, Sense::Any),
    (">", Operator::Greater, Sense::Any),
];
const SIGNS: &str = "=!~<>";

/// Alternatives, of which a record must meet one with all its conditions.
#[derive(Debug, Clone)]
pub struct FieldFilter(Vec<Vec<Condition>>);

impl FieldFilter {
    pub(in crate::records) fn paths(&self) -> impl Iterator<Item = &FieldPath> {
        self.0.iter().flatten().map(|condition| &condition.path)
    }

    pub(in crate::records) fn takes(&self, record: &Record<'_>, decoded: &DecodedRecord) -> bool {
        let holds = |condition: &Condition| condition.holds_for(record, decoded);
        self.0.iter().any(|all| all.iter().all(holds))
    }

    pub(in crate::records) fn may_take_any(&self, records: &[u8]) -> bool {
        let may_hold = |condition: &Condition| condition.may_hold_in(records);
        self.0.iter().any(|all| all.iter().all(may_hold))
    }
}

impl FromStr for FieldFilter {
    type Err = String;

    fn from_str(text: &str) -> Result<FieldFilter, String> {
        let mut parser = Parser { rest: text };
        let (mut alternatives, mut all) = (Vec::new(), Vec::new());
        for _ in 0..CONDITIONS_MAX {
            all.push(parser.condition()?);
            let is_at_end = parser.rest.trim().is_empty();
            if is_at_end || parser.take("||") || parser.take("or ") {
                alternatives.push(std::mem::take(&mut all));
            } else {
                let _ = parser.take("&&") || parser.take("and ") || parser.take(",");
            }
            if is_at_end {
                return Ok(FieldFilter(alternatives));
            }
        }
        Err(format!("more than {CONDITIONS_MAX} conditions"))
    }
}

/// Reads paths with commas or white space between them.
pub fn parse_paths(text: &str, count_max: usize) -> Result<Vec<FieldPath>, String> {
    let mut parser = Parser { rest: text.trim() };
    let mut paths = Vec::new();
    while !parser.rest.is_empty() {
        if paths.len() == count_max {
            return Err(format!("more than {count_max} fields"));
        }
        let wrong = format!("expected a field like customer.city, found {}", parser.rest);
        paths.push(FieldPath::new(parser.path().map_err(|_| wrong)?));
        parser.take(",");
        parser.rest = parser.rest.trim_start();
    }
    Ok(paths)
}

struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    fn condition(&mut self) -> Result<Condition, String> {
        self.rest = self.rest.trim_start();
        if self.rest.starts_with('(') {
            return Err("parentheses are not supported: \"and\" binds more tightly than \"or\"".to_owned());
        }
        let path = self.path()?;
        let operator = OPERATORS.into_iter().find(|(sign, ..)| self.take(sign));
        let (sign, operator, sense) = operator.ok_or_else(|| {
            let name = &path[path.len() - 1].text;
            format!("expected =, !=, <, <=, >, >= or ~ after \"{name}\", as in status=paid; a value with spaces needs quotes")
        })?;
        // In `a= b=1`, the second condition must not pass for the value of the first.
        let is_apart = self.rest.starts_with(char::is_whitespace);
        self.rest = self.rest.trim_start();
        let value = self.word(",&|", &format!("a value after {sign}"))?;
        let is_sign = |character| SIGNS.contains(character);
        if !value.is_quoted
            && (value.text.starts_with(is_sign)
                || (is_apart && value.text.trim_end_matches('=').contains(is_sign)))
        {
            return Err(format!(
                "expected a value after {sign}, found {}; such a value needs quotes",
                value.text
            ));
        }
        Ok(Condition::new(
            FieldPath::new(path),
            Comparison::new(operator, &value),
            sense,
        ))
    }

    fn path(&mut self) -> Result<Vec<Word>, String> {
        let name = |parser: &mut Self| parser.word(".[],&|=!~<>", "the name of a field, as in status=paid");
        // jq begins a path with a dot, and JSONPath with `$.`.
        let _ = self.take("$.") || self.take(".");
        let mut path = vec![name(self)?];
        while path.len() <= DEPTH_MAX {
            // Without a position, a path means each element anyway.
            while self.take("[]") || self.take("[*]") {}
            if self.take(".") {
                path.push(name(self)?);
            } else if self.take("[") {
                path.push(name(self)?);
                if !self.take("]") {
                    return Err(self.expected("]"));
                }
            } else {
                return Ok(path);
            }
        }
        Err(format!("a path has more than {DEPTH_MAX} names"))
    }

    /// Without quotes, a word ends at white space or at one of `ends`.
    fn word(&mut self, ends: &str, what: &str) -> Result<Word, String> {
        let rest = self.rest;
        let unclosed = || format!("the quote of {rest} is not closed");
        let (text, length) = if rest.starts_with('"') {
            let string = &rest[..string_length(rest.as_bytes()).ok_or_else(unclosed)?];
            let text =
                serde_json::from_str(string).map_err(|_| format!("{string} is not a string of JSON"))?;
            (text, string.len())
        } else if let Some(inner) = rest.strip_prefix('\'') {
            let (text, _) = inner.split_once('\'').ok_or_else(unclosed)?;
            (text.to_owned(), text.len() + 2)
        } else {
            let end = rest.find(|character: char| character.is_whitespace() || ends.contains(character));
            let text = &rest[..end.unwrap_or(rest.len())];
            (text.to_owned(), text.len())
        };
        if length == 0 {
            return Err(self.expected(what));
        }
        self.rest = &rest[length..];
        Ok(Word {
            is_quoted: rest.starts_with(['"', '\'']),
            text,
        })
    }

    /// Passes white space and this token, in any case, if they come next.
    fn take(&mut self, token: &str) -> bool {
        let next = self.rest.trim_start().split_at_checked(token.len());
        let next = next.filter(|(found, _)| found.eq_ignore_ascii_case(token));
        next.inspect(|(_, rest)| self.rest = rest).is_some()
    }

    fn expected(&self, what: &str) -> String {
        match self.rest.trim() {
            "" => format!("expected {what}"),
            rest => format!("expected {what}, found {rest}"),
        }
    }
}
