//! Translates the regular expressions of ECMA-262, which JSON Schema prescribes, to the syntax of `regex-automata`.
//!
//! A pattern matches code points, as with JavaScript's flag `u`. The tolerant syntax without that flag (annex B) is read too:
//! `{`, `}` and `]` can be plain characters, and any punctuation can be escaped.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Untranslatable {
    /// Both JavaScript and Java reject the pattern, for this reason.
    Invalid(&'static str),
    /// The pattern needs backtracking, or has syntax of another dialect. The rest of it has not been read.
    Unsupported,
}

use Untranslatable::{Invalid, Unsupported};

pub(super) fn translate(pattern: &str) -> Result<String, Untranslatable> {
    let mut translator = Translator {
        rest: pattern,
        out: String::new(),
        last: Term::None,
        is_dot_all: false,
        groups: Vec::new(),
    };
    while let Some(character) = translator.next() {
        translator.last = translator.term(character)?;
    }
    match translator.groups.is_empty() {
        true => Ok(translator.out),
        false => Err(Invalid("unclosed group")),
    }
}

struct Translator<'a> {
    rest: &'a str,
    out: String,
    last: Term,
    /// The flag `s`.
    is_dot_all: bool,
    /// The flag `s` outside each open group.
    groups: Vec<bool>,
}

/// The kind of term that precedes a quantifier.
#[derive(Clone, Copy)]
enum Term {
    None,
    Atom,
    /// An assertion or a quantifier. Only Java repeats those.
    Other,
}

/// A member of a class.
enum Member {
    Character(char),
    Class(String),
}

impl<'a> Translator<'a> {
    fn term(&mut self, character: char) -> Result<Term, Untranslatable> {
        match character {
            '^' | '$' => self.write(character.encode_utf8(&mut [0; 4]), Term::Other),
            '|' => self.write("|", Term::None),
            '.' if self.is_dot_all => self.write(ANY, Term::Atom),
            '.' => self.write(r"[^\n\r\x{2028}\x{2029}]", Term::Atom),
            '(' => self.group(),
            ')' => {
                self.is_dot_all = self.groups.pop().ok_or(Invalid("unopened group"))?;
                self.write(")", Term::Atom)
            }
            '[' => self.class(),
            '*' | '+' | '?' if matches!(self.last, Term::None) => Err(Invalid("nothing to repeat")),
            '*' | '+' | '?' => self.quantifier(&character.to_string()),
            '{' => match self.counts()? {
                Some(counts) => self.quantifier(&format!("{{{counts}}}")),
                None => self.write(&literal('{'), Term::Atom),
            },
            '\\' if self.eat("b") => self.write(r"(?-u:\b)", Term::Other),
            '\\' if self.eat("B") => self.write(r"(?-u:\B)", Term::Other),
            // The anchors of Java and Python, whose authors write many schemas.
            '\\' if self.eat("A") => self.write(r"\A", Term::Other),
            '\\' if self.eat("z") => self.write(r"\z", Term::Other),
            '\\' if self.rest.starts_with(|next| matches!(next, '1'..='9')) => Err(Unsupported),
            '\\' => {
                let escaped = self.escape()?;
                self.write(&escaped.text(), Term::Atom)
            }
            _ => self.write(&literal(character), Term::Atom),
        }
    }

    fn quantifier(&mut self, text: &str) -> Result<Term, Untranslatable> {
        // A lazy quantifier changes where a match ends, but not whether there is one.
        self.eat("?");
        match self.last {
            Term::Atom => self.write(text, Term::Other),
            Term::None | Term::Other => Err(Unsupported),
        }
    }

    /// The inside of `{2}`, `{2,}` or `{2,5}`. `None` if the brace is a plain character.
    fn counts(&mut self) -> Result<Option<&'a str>, Untranslatable> {
        let start = self.rest;
        let counts = self.take_while(|next| next.is_ascii_digit() || next == ',');
        let (min, max) = counts.split_once(',').unwrap_or((counts, ""));
        if min.is_empty() || max.contains(',') || !self.eat("}") {
            self.rest = start;
            return Ok(None);
        }
        match (min.parse::<u64>(), max.parse::<u64>()) {
            (Ok(min), Ok(max)) if min > max => Err(Invalid("a quantifier's minimum is above its maximum")),
            _ => Ok(Some(counts)),
        }
    }

    fn group(&mut self) -> Result<Term, Untranslatable> {
        let outer = self.is_dot_all;
        let mut flags = "";
        if self.eat("?<") || self.eat("?P<") {
            let name = self.take_while(|next| next.is_alphanumeric() || matches!(next, '_' | '$'));
            if name.is_empty() || !self.eat(">") {
                return Err(Unsupported);
            }
        } else if self.eat("?") {
            flags = self.take_while(|next| "ims-".contains(next));
            let (on, off) = flags.split_once('-').unwrap_or((flags, ""));
            self.is_dot_all = (outer || on.contains('s')) && !off.contains('s');
            if !flags.is_empty() && self.eat(")") {
                return self.write(&format!("(?R{flags})"), Term::None);
            }
            if !self.eat(":") {
                return Err(Unsupported);
            }
        }
        self.groups.push(outer);
        // With `R`, the flag `m` also ends a line at a carriage return.
        self.write(&format!("(?R{flags}:"), Term::None)
    }

    /// Classes do not nest, and `]` ends one even as its first character.
    fn class(&mut self) -> Result<Term, Untranslatable> {
        let is_negated = self.eat("^");
        let mut members = String::new();
        while !self.eat("]") {
            let first = self.member()?;
            members.push_str(&first.text());
            if self.rest.starts_with("-]") || !self.eat("-") {
                continue;
            }
            let last = self.member()?;
            members.push_str(match (&first, &last) {
                (Member::Character(first), Member::Character(last)) if first > last => {
                    return Err(Invalid("a range in a class is out of order"));
                }
                (Member::Character(_), Member::Character(_)) => "-",
                _ => r"\-",
            });
            members.push_str(&last.text());
        }
        let class = match (members.is_empty(), is_negated) {
            (true, true) => ANY.to_owned(),
            (true, false) => format!("[^{ANY}]"),
            (false, true) => format!("[^{members}]"),
            (false, false) => format!("[{members}]"),
        };
        self.write(&class, Term::Atom)
    }

    fn member(&mut self) -> Result<Member, Untranslatable> {
        match self.next().ok_or(Invalid("unclosed character class"))? {
            '\\' => self.escape(),
            plain => Ok(Member::Character(plain)),
        }
    }

    /// Translates the escape sequence after a backslash, unless it is an assertion or a backreference.
    fn escape(&mut self) -> Result<Member, Untranslatable> {
        let letter = self.next().ok_or(Invalid("a backslash at the end"))?;
        let class = |members: &str| {
            let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
            Ok(Member::Class(format!("[{negation}{members}]")))
        };
        let code = match letter {
            'd' | 'D' => return class("0-9"),
            'w' | 'W' => return class("0-9A-Za-z_"),
            's' | 'S' => return class(r"\t-\r\p{Zs}\x{2028}\x{2029}\x{feff}"),
            'p' | 'P' => return class(&format!(r"\p{{{}}}", self.property()?)),
            'b' => Some(0x08),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'v' => Some(0x0b),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            'c' => (self.next().filter(char::is_ascii_alphabetic)).map(|letter| u32::from(letter) % 32),
            'x' | 'u' if self.eat("{") => {
                let digits = self.take_while(|next| next.is_ascii_hexdigit());
                u32::from_str_radix(digits, 16).ok().filter(|_| self.eat("}"))
            }
            'x' => self.digits(2, 16),
            'u' => self.utf_16(),
            '0'..='7' => Some(self.octal(u32::from(letter) - u32::from('0'))),
            // With the flag `u` these are errors, and other dialects give them meanings.
            _ if letter.is_ascii_alphanumeric() => None,
            plain => Some(plain.into()),
        };
        // Half of a surrogate pair is no character: such a pattern counts the code units of UTF-16.
        (code.and_then(char::from_u32).map(Member::Character)).ok_or(Unsupported)
    }

    /// `{Letter}`, `{Script=Greek}`, or Java's single letter.
    fn property(&mut self) -> Result<String, Untranslatable> {
        let name = if self.eat("{") {
            let name = self.take_while(|next| next.is_ascii_alphanumeric() || matches!(next, '_' | '='));
            self.eat("}").then(|| name.to_owned())
        } else {
            self.next().filter(char::is_ascii_alphabetic).map(String::from)
        };
        name.ok_or(Unsupported)
    }

    fn utf_16(&mut self) -> Option<u32> {
        let high = self.digits(4, 16)?;
        if !(0xd800..0xdc00).contains(&high) || !self.eat(r"\u") {
            return Some(high);
        }
        let low = self.digits(4, 16).filter(|low| (0xdc00..0xe000).contains(low))?;
        Some(0x1_0000 + ((high - 0xd800) << 10) + (low - 0xdc00))
    }

    /// Up to three digits, and at most `\377`.
    fn octal(&mut self, mut code: u32) -> u32 {
        for _ in 0..2 {
            if code < 0o40
                && let Some(digit) = self.digits(1, 8)
            {
                code = code * 8 + digit;
            }
        }
        code
    }

    fn digits(&mut self, count: usize, radix: u32) -> Option<u32> {
        let (digits, rest) = self.rest.split_at_checked(count)?;
        let number = (digits.chars()).try_fold(0, |sum, digit| Some(sum * radix + digit.to_digit(radix)?))?;
        self.rest = rest;
        Some(number)
    }

    fn next(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn take_while(&mut self, is_taken: fn(char) -> bool) -> &'a str {
        let end = self.rest.find(|next| !is_taken(next)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(end);
        self.rest = rest;
        taken
    }

    fn write(&mut self, text: &str, term: Term) -> Result<Term, Untranslatable> {
        self.out.push_str(text);
        Ok(term)
    }
}

impl Member {
    fn text(&self) -> String {
        match self {
            Member::Character(character) => literal(*character),
            Member::Class(class) => class.clone(),
        }
    }
}

/// In a class, the target syntax gives a meaning to `[`, `&&`, `--` and `~~`. A number has none anywhere.
fn literal(character: char) -> String {
    format!(r"\x{{{:x}}}", u32::from(character))
}

const ANY: &str = r"[\x{0}-\x{10ffff}]";
