//! Translates the syntax of RE2, which Kafka's protocol promises, into that of the crate `regex`.
//!
//! | pattern | RE2 | `regex` |
//! |---|---|---|
//! | `\Q.\E`, `\101`, `\<` | literal text | an error, or a word boundary |
//! | `\d`, `\s`, `\w`, `\b` | ASCII | Unicode, and many times as large |
//! | `{` without a count | literal | an error |
//! | `[`, `&&`, `--`, `~~` and a `-` after `\w` in a class | literal | set operations, or an error |
//! | `\p{^Greek}`, `(?P<1st>a)`, `(?)` | valid | an error |
//!
//! All other syntax is copied, and `regex` checks it. So a few patterns are valid here that RE2 rejects.

use super::PatternError;

pub(super) fn translate(pattern: &str) -> Result<String, PatternError> {
    let mut translator = Translator {
        rest: pattern,
        out: String::with_capacity(pattern.len()),
    };
    translator.pattern()?;
    Ok(translator.out)
}

struct Translator<'a> {
    rest: &'a str,
    out: String,
}

/// The meaning of an escape sequence, or of one item of a class.
enum Item {
    Literal(char),
    /// A class or an assertion, in the syntax of `regex`.
    Syntax(String),
}

impl<'a> Translator<'a> {
    fn pattern(&mut self) -> Result<(), PatternError> {
        let mut depth = 0_usize;
        while let Some(next) = self.take() {
            match next {
                '\\' if self.skip("Q") => {
                    let (quoted, rest) = self.rest.split_once("\\E").unwrap_or((self.rest, ""));
                    self.rest = rest;
                    quoted.chars().for_each(|one| self.push(Item::Literal(one)));
                }
                '\\' => {
                    let item = self.escape()?;
                    self.push(item);
                }
                '[' => self.class()?,
                '{' => self.repetition(),
                '(' if self.skip("?)") => {}
                '(' => {
                    depth += 1;
                    self.skip_group_name();
                    self.out.push('(');
                }
                ')' => {
                    // It would close the group in which the caller anchors the pattern.
                    depth = depth.checked_sub(1).ok_or_else(|| invalid("unopened group"))?;
                    self.out.push(')');
                }
                other => self.out.push(other),
            }
        }
        Ok(())
    }

    /// Continues after `(`. Nobody reads what a group has captured.
    fn skip_group_name(&mut self) {
        let before = self.rest;
        let is_named = (self.skip("?P<") || self.skip("?<"))
            && !self
                .take_while(|one| one.is_ascii_alphanumeric() || one == '_')
                .is_empty()
            && self.skip(">");
        if !is_named {
            self.rest = before;
        }
    }

    /// Continues after `{`, which is literal unless `n}`, `n,}` or `n,m}` follows.
    fn repetition(&mut self) {
        let before = self.rest;
        let counts = self.take_while(|one| one.is_ascii_digit() || one == ',');
        let is_count =
            |text: &str| text == "0" || !(text.is_empty() || text.starts_with('0') || text.contains(','));
        let (min, max) = counts.split_once(',').unwrap_or((counts, ""));
        if is_count(min) && (max.is_empty() || is_count(max)) && self.skip("}") {
            self.out.extend(["{", counts, "}"]);
        } else {
            self.rest = before;
            self.push(Item::Literal('{'));
        }
    }

    /// Continues after `[`. The first item may be `]`.
    fn class(&mut self) -> Result<(), PatternError> {
        let open = if self.skip("^") { "[^" } else { "[" };
        self.out.push_str(open);
        loop {
            let first = match self.posix_class() {
                Some(class) => class,
                None => self.class_item()?,
            };
            let is_literal = matches!(first, Item::Literal(_));
            self.push(first);
            if is_literal && !self.rest.starts_with("-]") && self.skip("-") {
                self.out.push('-');
                let last = self.class_item()?;
                self.push(last);
            }
            if self.skip("]") {
                self.out.push(']');
                return Ok(());
            }
        }
    }

    /// `[:alpha:]` or `[:^alpha:]`
    fn posix_class(&mut self) -> Option<Item> {
        let before = self.rest;
        if self.skip("[:") {
            let name = self.take_while(|one| one.is_ascii_lowercase() || one == '^');
            if self.skip(":]") {
                return Some(Item::Syntax(format!("[:{name}:]")));
            }
        }
        self.rest = before;
        None
    }

    fn class_item(&mut self) -> Result<Item, PatternError> {
        match self.take() {
            Some('\\') => self.escape(),
            Some(literal) => Ok(Item::Literal(literal)),
            None => Err(invalid("unclosed character class")),
        }
    }

    /// Continues after a backslash.
    fn escape(&mut self) -> Result<Item, PatternError> {
        let syntax = |text: &str| Item::Syntax(text.to_owned());
        let next = self.take().ok_or_else(|| invalid("trailing backslash"))?;
        Ok(match next {
            'd' => syntax("[0-9]"),
            'D' => syntax("[^0-9]"),
            's' => syntax(r"[\t\n\f\r\x20]"),
            'S' => syntax(r"[^\t\n\f\r\x20]"),
            'w' => syntax("[0-9A-Za-z_]"),
            'W' => syntax("[^0-9A-Za-z_]"),
            'b' | 'B' => Item::Syntax(format!(r"(?-u:\{next})")),
            'p' | 'P' => {
                let name = self.argument(1)?;
                let positive = name.strip_prefix('^');
                let letter = if (next == 'P') == positive.is_some() {
                    'p'
                } else {
                    'P'
                };
                Item::Syntax(format!(r"\{letter}{{{}}}", positive.unwrap_or(name)))
            }
            'x' => character(self.argument(2)?, 16)?,
            '0'..='7' => {
                let more = self
                    .rest
                    .bytes()
                    .take(2)
                    .take_while(|digit| (b'0'..=b'7').contains(digit));
                let (more, rest) = self.rest.split_at(more.count());
                if next != '0' && more.is_empty() {
                    return Err(invalid("backreferences are not supported"));
                }
                self.rest = rest;
                character(&format!("{next}{more}"), 8)?
            }
            'a' => Item::Literal('\x07'),
            'f' => Item::Literal('\x0c'),
            'n' => Item::Literal('\n'),
            'r' => Item::Literal('\r'),
            't' => Item::Literal('\t'),
            'v' => Item::Literal('\x0b'),
            other if other.is_ascii_alphanumeric() => Item::Syntax(format!(r"\{other}")),
            other => Item::Literal(other),
        })
    }

    /// The text in braces, or the next `short_bytes` if there are no braces.
    fn argument(&mut self, short_bytes: usize) -> Result<&'a str, PatternError> {
        let parts = match self.skip("{") {
            true => self.rest.split_once('}'),
            false => self.rest.split_at_checked(short_bytes),
        };
        let (argument, rest) = parts.ok_or_else(|| invalid("incomplete escape sequence"))?;
        self.rest = rest;
        Ok(argument)
    }

    fn push(&mut self, item: Item) {
        match item {
            Item::Literal(one) => self.out.push_str(&format!(r"\x{{{:x}}}", u32::from(one))),
            Item::Syntax(text) => self.out.push_str(&text),
        }
    }

    fn take(&mut self) -> Option<char> {
        let mut chars = self.rest.chars();
        let next = chars.next();
        self.rest = chars.as_str();
        next
    }

    fn take_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|one| !is_wanted(one)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    /// Returns whether the rest began with `prefix`.
    fn skip(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }
}

fn character(digits: &str, radix: u32) -> Result<Item, PatternError> {
    let code = u32::from_str_radix(digits, radix).ok().and_then(char::from_u32);
    code.map(Item::Literal)
        .ok_or_else(|| invalid("invalid character code"))
}

fn invalid(reason: &str) -> PatternError {
    PatternError(reason.to_owned())
}
