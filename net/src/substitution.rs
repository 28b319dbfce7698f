//! Java's replacements, in the rules that make principals of names.

use regex::{Captures, Regex};

use crate::java_pattern::JavaPattern;

/// Replaces what a pattern matches, as in Java's `Matcher`.
#[derive(Clone, Debug)]
pub(crate) struct Substitution {
    pattern: JavaPattern,
    replacement: Vec<Piece>,
}

#[derive(Clone, Debug)]
enum Piece {
    Text(String),
    Group(usize),
}

/// The case of a new name.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Unchanged,
    Lower,
    Upper,
}

impl Case {
    /// `L`, `U`, or nothing.
    pub fn of(letter: Option<&str>) -> Case {
        match letter {
            Some("L") => Case::Lower,
            Some("U") => Case::Upper,
            _ => Case::Unchanged,
        }
    }

    pub fn apply(self, name: String) -> String {
        match self {
            Case::Unchanged => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}

impl Substitution {
    /// `None`: the pattern or the replacement is invalid, or not supported.
    pub fn new(pattern: &str, replacement: &str) -> Option<Substitution> {
        let pattern = JavaPattern::new(pattern)?;
        let replacement = pieces(replacement, pattern.anywhere())?;
        Some(Substitution { pattern, replacement })
    }

    pub fn pattern(&self) -> &JavaPattern {
        &self.pattern
    }

    pub fn replace_first(&self, text: &str) -> Option<String> {
        self.replace(text, 1)
    }

    pub fn replace_all(&self, text: &str) -> Option<String> {
        self.replace(text, usize::MAX)
    }

    /// Replaces as Java does: an empty match may follow directly after another one. `None`: Java's result might differ.
    fn replace(&self, text: &str, count_max: usize) -> Option<String> {
        if !self.pattern.is_exact_for(text) {
            return None;
        }
        let mut replaced = String::new();
        let (mut copied, mut from, mut count) = (0, 0, 0);
        while count < count_max
            && from <= text.len()
            && let Some(groups) = self.pattern.anywhere().captures_at(text, from)
            && let Some(found) = groups.get(0)
        {
            replaced.push_str(&text[copied..found.start()]);
            expand(&self.replacement, &groups, &mut replaced);
            copied = found.end();
            from = found.end();
            if found.is_empty() {
                from += text[from..].chars().next().map_or(1, char::len_utf8);
            }
            count += 1;
        }
        replaced.push_str(&text[copied..]);
        Some(replaced)
    }
}

/// Java's form of a replacement: `$1` and `${name}` are groups, and `\` takes the meaning from a character. `None`: Kafka would
/// fail for some or all of the names that the rule matches.
fn pieces(text: &str, pattern: &Regex) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut plain = String::new();
    let mut chars = text.chars().peekable();
    let groups = pattern.captures_len();
    while let Some(char) = chars.next() {
        match char {
            '\\' => {
                let escaped = chars.next()?;
                // Kafka puts a second backslash before `\$9`, which makes it a missing group.
                if escaped == '$' && chars.peek().is_some_and(char::is_ascii_digit) {
                    return None;
                }
                plain.push(escaped);
            }
            '$' => {
                let group = if chars.next_if_eq(&'{').is_some() {
                    let name: String = std::iter::from_fn(|| chars.next_if(|char| *char != '}')).collect();
                    chars.next()?;
                    let mut names = pattern.capture_names();
                    names.position(|known| known == Some(name.as_str()))?
                } else {
                    let mut group = chars.next()?.to_digit(10)? as usize;
                    // A further digit is text if there is no such group.
                    while let Some(digit) = chars.peek().and_then(|char| char.to_digit(10))
                        && group * 10 + (digit as usize) < groups
                    {
                        group = group * 10 + digit as usize;
                        chars.next();
                    }
                    group
                };
                if group >= groups {
                    return None;
                }
                pieces.push(Piece::Text(std::mem::take(&mut plain)));
                pieces.push(Piece::Group(group));
            }
            char => plain.push(char),
        }
    }
    pieces.push(Piece::Text(plain));
    Some(pieces)
}

fn expand(replacement: &[Piece], groups: &Captures<'_>, to: &mut String) {
    for piece in replacement {
        match piece {
            Piece::Text(text) => to.push_str(text),
            Piece::Group(group) => to.push_str(groups.get(*group).map_or("", |group| group.as_str())),
        }
    }
}
