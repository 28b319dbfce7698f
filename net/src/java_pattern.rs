//! Java's regular expressions, translated for the crate `regex`.
//!
//! Both read much of the same text differently. In Java, `\w`, `\d` and `(?i)` know only ASCII, so a rule for `(?i)kafka` must not match
//! a name with the Kelvin sign. Syntax without an exact translation is rejected.

use std::fmt::Write;
use std::sync::LazyLock;

use regex::Regex;

#[derive(Clone, Debug)]
pub(crate) struct JavaPattern {
    anywhere: Regex,
    whole: Regex,
    has_word_boundary: bool,
}

/// Java's `.` and `$` treat these characters specially.
const LINE_BREAKS: [char; 5] = ['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}'];

/// For Java's `\b`, a combining mark continues a word.
static MARK: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\p{Mn}").expect("a constant"));

impl JavaPattern {
    /// `None`: the pattern is invalid, or has no translation.
    pub fn new(pattern: &str) -> Option<JavaPattern> {
        let mut translation = Translation {
            rest: pattern,
            ..Translation::default()
        };
        translation.pattern()?;
        Some(JavaPattern {
            anywhere: Regex::new(&translation.out).ok()?,
            whole: Regex::new(&format!(r"\A(?:{})\z", translation.out)).ok()?,
            has_word_boundary: translation.has_word_boundary,
        })
    }

    /// Whether the pattern matches the whole text. `None`: Java might answer otherwise.
    pub fn matches(&self, text: &str) -> Option<bool> {
        self.is_exact_for(text).then(|| self.whole.is_match(text))
    }

    /// Whether [`JavaPattern::anywhere`] finds in this text what Java finds.
    pub fn is_exact_for(&self, text: &str) -> bool {
        !(text.contains(LINE_BREAKS) || (self.has_word_boundary && MARK.is_match(text)))
    }

    pub fn anywhere(&self) -> &Regex {
        &self.anywhere
    }
}

/// Each method consumes a part of `rest`, and returns `None` if that part has no translation.
#[derive(Default)]
struct Translation<'a> {
    rest: &'a str,
    out: String,
    ignores_case: bool,
    /// For each open group, the value of `ignores_case` after its end.
    groups: Vec<bool>,
    has_word_boundary: bool,
}

enum Atom {
    Char(char),
    /// A class in the syntax of `regex`.
    Set(String),
}

/// The classes that Java limits to ASCII, as in `\p{Alpha}`.
const POSIX_CLASSES: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl",
    "XDigit", "Space",
];

impl<'a> Translation<'a> {
    fn pattern(&mut self) -> Option<()> {
        let mut can_repeat = false;
        while let Some(next) = self.take() {
            // A second quantifier is possessive or invalid in Java, but repeats the first one in `regex`.
            let could_repeat = std::mem::replace(&mut can_repeat, !"*+?{(|".contains(next));
            match next {
                '*' | '+' | '?' | '{' if !could_repeat => return None,
                '*' | '+' | '?' | '{' => self.quantifier(next)?,
                '(' => self.group()?,
                ')' => {
                    self.ignores_case = self.groups.pop()?;
                    self.out.push(')');
                }
                '[' => self.class()?,
                '.' | '^' | '$' | '|' => self.out.push(next),
                '\\' if self.skip("A") => self.out.push('^'),
                '\\' if self.skip("z") || self.skip("Z") => self.out.push('$'),
                '\\' if self.skip("b") => {
                    self.has_word_boundary = true;
                    self.out.push_str(r"(?-u:\b)");
                }
                _ => match self.atom(next)? {
                    Atom::Set(set) => self.out.push_str(&set),
                    Atom::Char(only) => {
                        self.out.push('[');
                        self.range(only, only);
                        self.out.push(']');
                    }
                },
            }
        }
        self.groups.is_empty().then_some(())
    }

    fn quantifier(&mut self, first: char) -> Option<()> {
        self.out.push(first);
        if first == '{' {
            let counts = self.until('}')?;
            if counts.starts_with(',') || !counts.chars().all(|char| char.is_ascii_digit() || char == ',') {
                return None;
            }
            self.out.extend([counts, "}"]);
        }
        if self.skip("?") {
            self.out.push('?');
        }
        Some(())
    }

    fn group(&mut self) -> Option<()> {
        let outside = self.ignores_case;
        if self.skip("?<") {
            let name = self.until('>')?;
            if !name.chars().all(|char| char.is_ascii_alphanumeric()) {
                return None;
            }
            self.out.extend(["(?<", name, ">"]);
        } else if self.skip("?") {
            let mut is_on = true;
            loop {
                match self.take()? {
                    'i' => self.ignores_case = is_on,
                    's' | 'm' | 'd' => {} // They only concern line breaks.
                    '-' if is_on => is_on = false,
                    ')' => return Some(()),
                    ':' => break,
                    _ => return None,
                }
            }
            self.out.push_str("(?:");
        } else {
            self.out.push('(');
        }
        self.groups.push(outside);
        Some(())
    }

    fn class(&mut self) -> Option<()> {
        let (mut next, mut depth, mut is_first) = ('[', 0_usize, false);
        loop {
            match next {
                '[' => {
                    depth += 1;
                    let opening = if self.skip("^") { "[^" } else { "[" };
                    self.out.push_str(opening);
                }
                ']' if !is_first => {
                    depth -= 1;
                    self.out.push(']');
                    if depth == 0 {
                        return Some(());
                    }
                }
                '&' if self.skip("&") => {
                    if is_first || !self.rest.starts_with('[') {
                        return None;
                    }
                    self.out.push_str("&&");
                }
                _ => self.member(next)?,
            }
            is_first = next == '[';
            next = self.take()?;
        }
    }

    fn member(&mut self, first: char) -> Option<()> {
        let is_range = |rest: &str| rest.starts_with('-') && !rest[1..].starts_with(['[', ']']);
        match self.atom(first)? {
            Atom::Set(set) => self.out.push_str(&set),
            Atom::Char(low) if is_range(self.rest) => {
                self.skip("-");
                let next = self.take()?;
                let Atom::Char(high) = self.atom(next)? else {
                    return None;
                };
                self.range(low, high);
            }
            Atom::Char(only) => self.range(only, only),
        }
        Some(())
    }

    /// Writes members of a class.
    fn range(&mut self, low: char, high: char) {
        let _always_fits = write!(
            self.out,
            r"\x{{{:x}}}-\x{{{:x}}}",
            u32::from(low),
            u32::from(high)
        );
        if self.ignores_case {
            for letter in (low..=high.min('z')).filter(char::is_ascii_alphabetic) {
                self.out
                    .extend([letter.to_ascii_lowercase(), letter.to_ascii_uppercase()]);
            }
        }
    }

    fn atom(&mut self, first: char) -> Option<Atom> {
        if first != '\\' {
            return Some(Atom::Char(first));
        }
        let letter = self.take()?;
        let negation = if letter.is_ascii_uppercase() { "^" } else { "" };
        let posix = |name: &str| Atom::Set(format!("[[:{negation}{name}:]]"));
        Some(match letter {
            'd' | 'D' => posix("digit"),
            's' | 'S' => posix("space"),
            'w' | 'W' => posix("word"),
            'p' | 'P' => {
                let name = if self.skip("{") {
                    self.until('}')?
                } else {
                    self.bytes(1)?
                };
                if self.ignores_case && ["Lower", "Upper", "Ll", "Lu", "Lt"].contains(&name) {
                    return None;
                }
                match name.as_bytes() {
                    [kind] | [kind, b'a'..=b'z'] if b"CLMNPSZ".contains(kind) => {
                        Atom::Set(format!(r"\{letter}{{gc={name}}}"))
                    }
                    _ if POSIX_CLASSES.contains(&name) => posix(&name.to_ascii_lowercase()),
                    _ => return None,
                }
            }
            'x' | 'u' => {
                let digits = match letter {
                    'u' => self.bytes(4)?,
                    _ if self.skip("{") => self.until('}')?,
                    _ => self.bytes(2)?,
                };
                let code = u32::from_str_radix(digits, 16)
                    .ok()
                    .filter(|_| !digits.starts_with('+'))?;
                Atom::Char(char::from_u32(code)?)
            }
            't' => Atom::Char('\t'),
            'n' => Atom::Char('\n'),
            'r' => Atom::Char('\r'),
            'f' => Atom::Char('\u{c}'),
            _ if letter.is_ascii_alphanumeric() => return None,
            _ => Atom::Char(letter),
        })
    }

    fn take(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn skip(&mut self, prefix: &str) -> bool {
        let after = self.rest.strip_prefix(prefix);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn until(&mut self, end: char) -> Option<&'a str> {
        let (before, after) = self.rest.split_once(end)?;
        self.rest = after;
        Some(before)
    }

    fn bytes(&mut self, count: usize) -> Option<&'a str> {
        let (before, after) = self.rest.split_at_checked(count)?;
        self.rest = after;
        Some(before)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use crate::sasl::PrincipalToLocal;
    use crate::tls::PrincipalRules;

    /// Breaks in production: a client gets another name than with Kafka, and with it the ACLs of somebody else. The suite
    /// `protocol/identities` gives the same table to Kafka's code.
    #[test]
    fn rules_give_the_names_that_kafka_gives() {
        let mut wrong = Vec::new();
        for line in include_str!("../../tests/protocol/identities/rules.jsonl").lines() {
            let case: Value = serde_json::from_str(line).expect(line);
            let text = |field: &str| case[field].as_str().expect(line);
            let name = if case["ssl"].is_string() {
                let rules = PrincipalRules::parse(text("ssl")).ok();
                rules.and_then(|rules| rules.apply(text("name")))
            } else {
                let rules = Vec::from_iter(text("kerberos").split(',').map(str::to_owned));
                let rules = PrincipalToLocal::parse(&rules, "REALM.COM".to_owned()).ok();
                rules.and_then(|rules| rules.apply(text("name")))
            };
            // A case with a row of compatibility.md is one that only ringlog rejects.
            if name.as_deref() != case["kafka"].as_str().filter(|_| case["row"].is_null()) {
                wrong.push(format!("{name:?} for {line}"));
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}
