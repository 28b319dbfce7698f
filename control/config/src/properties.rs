//! The syntax of Java's `.properties` files, as `java.util.Properties` reads it.

use thiserror::Error;

use super::text::{TextError, decode_text};

/// One property of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Number of its first line, starting at 1.
    pub line: u32,
    pub name: String,
    pub value: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PropertiesError {
    #[error(transparent)]
    Text(#[from] TextError),
    #[error("line {line}: \\u must be followed by four hexadecimal digits")]
    BadEscape { line: u32 },
}

/// Reads a file's properties in order; a name may occur twice.
pub fn parse(bytes: &[u8]) -> Result<Vec<Entry>, PropertiesError> {
    logical_lines(&decode_text(bytes)?)
        .into_iter()
        .map(|(line, content)| property(line, &content))
        .collect()
}

/// Reads a value that stands alone, with the escapes and continued lines of a file. Its other line breaks stay.
pub(super) fn value(text: &str) -> Result<String, PropertiesError> {
    let mut joined = String::new();
    for natural in natural_lines(text) {
        let natural = natural.trim_start_matches(BLANKS);
        match is_continued(natural) {
            true => joined.push_str(&natural[..natural.len() - 1]),
            false => joined.extend([natural, "\n"]),
        }
    }
    unescape(1, joined.trim_end_matches('\n'))
}

fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

/// Joins continued lines; drops comments and blank lines.
fn logical_lines(text: &str) -> Vec<(u32, String)> {
    let mut lines = Vec::new();
    let mut open: Option<(u32, String)> = None;
    for (number, natural) in (1u32..).zip(natural_lines(text)) {
        let natural = natural.trim_start_matches(BLANKS);
        if open.is_none() && (natural.is_empty() || natural.starts_with(['#', '!'])) {
            continue;
        }
        // A stray backslash would make the next line's password a part of a value that errors and DescribeConfigs show.
        lines.extend(open.take_if(|(_, content)| is_secret(natural) && !is_secret(content)));
        let (first, mut content) = open.take().unwrap_or((number, String::new()));
        let continued = is_continued(natural);
        content.push_str(if continued {
            &natural[..natural.len() - 1]
        } else {
            natural
        });
        if continued {
            open = Some((first, content));
        } else {
            lines.push((first, content));
        }
    }
    lines.extend(open);
    lines
}

/// Whether a line begins with the name of a property whose value is a secret.
fn is_secret(line: &str) -> bool {
    let name = line
        .split_once('=')
        .map(|(name, _)| name.trim_end_matches(BLANKS));
    name.and_then(|name| crate::find(crate::Owner::Broker, name))
        .is_some_and(|row| row.is_sensitive())
}

const BLANKS: [char; 3] = [' ', '\t', '\u{c}'];

/// Splits at `\n`, `\r\n` and `\r`.
fn natural_lines(text: &str) -> impl Iterator<Item = &str> {
    text.split('\n')
        .flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

/// The name ends at the first `=`, `:` or blank that is not escaped.
fn property(line: u32, content: &str) -> Result<Entry, PropertiesError> {
    let mut escaped = false;
    let mut name_end = content.len();
    for (index, character) in content.char_indices() {
        if escaped {
            escaped = false;
        } else if character == '\\' {
            escaped = true;
        } else if matches!(character, '=' | ':') || BLANKS.contains(&character) {
            name_end = index;
            break;
        }
    }
    let (name, rest) = content.split_at(name_end);
    let rest = rest.trim_start_matches(BLANKS);
    let rest = rest
        .strip_prefix(['=', ':'])
        .unwrap_or(rest)
        .trim_start_matches(BLANKS);
    Ok(Entry {
        line,
        name: unescape(line, name)?,
        value: unescape(line, rest)?,
    })
}

fn unescape(line: u32, text: &str) -> Result<String, PropertiesError> {
    // Java's escapes are UTF-16 units, so a character outside the basic plane consists of two.
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut buffer = [0u16; 2];
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let plain = if character != '\\' {
            character
        } else {
            match characters.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    units.push(hex(line, &mut characters)?);
                    continue;
                }
                Some(other) => other,
                None => continue,
            }
        };
        units.extend_from_slice(plain.encode_utf16(&mut buffer));
    }
    Ok(String::from_utf16_lossy(&units))
}

fn hex(line: u32, characters: &mut std::str::Chars<'_>) -> Result<u16, PropertiesError> {
    let mut unit: u16 = 0;
    for _ in 0..4 {
        let digit = characters
            .next()
            .and_then(|c| c.to_digit(16))
            .ok_or(PropertiesError::BadEscape { line })?;
        // Four digits of four bits fill 16 bits exactly.
        unit = (unit << 4) | digit as u16;
    }
    Ok(unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(String, String)> {
        parse(text.as_bytes())
            .unwrap()
            .into_iter()
            .map(|p| (p.name, p.value))
            .collect()
    }

    /// Breaks in production: the error about `log.dirs` quotes the password. Options of a login module may have such names.
    #[test]
    fn a_stray_backslash_does_not_join_a_secret_to_another_value() {
        reads(
            "log.dirs=a,\\\n  b\\\nlistener.name.x.ssl.key.password = p\nsasl.jaas.config=M \\\n ssl.key.password=q;",
            &[
                ("log.dirs", "a,b"),
                ("listener.name.x.ssl.key.password", "p"),
                ("sasl.jaas.config", "M ssl.key.password=q;"),
            ],
        );
    }

    #[track_caller]
    fn reads(text: &str, expected: &[(&str, &str)]) {
        let expected: Vec<_> = expected
            .iter()
            .map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))
            .collect();
        assert_eq!(pairs(text), expected);
    }

    #[test]
    fn javas_properties_syntax_is_parsed() {
        // A file that Kafka reads must have the same meaning here.
        reads(
            "a=1\nb = 2 \nc:3\nd 4\ne\n",
            &[("a", "1"), ("b", "2 "), ("c", "3"), ("d", "4"), ("e", "")],
        );
        reads("# a=1\n  ! b=2\n\n\t\nc=3", &[("c", "3")]);
        reads("a=x,\\\n    y,\\\n  z\nb=1", &[("a", "x,y,z"), ("b", "1")]);
        reads("a=x\\\\\nb=1", &[("a", "x\\"), ("b", "1")]);
        reads("a=1\\\n#b\nc=2", &[("a", "1#b"), ("c", "2")]);
        reads("a\\ b\\=c=d\\te\\u0041", &[("a b=c", "d\teA")]);
        reads("a=\\uD83D\\uDE00", &[("a", "\u{1f600}")]);
        reads("a==b=c", &[("a", "=b=c")]);
        reads("a=1\r\nb=2\rc=3", &[("a", "1"), ("b", "2"), ("c", "3")]);
        reads("a=1\\", &[("a", "1")]);
        reads("p=C\\:\\\\x", &[("p", "C:\\x")]);
    }

    #[test]
    fn line_number_is_that_of_the_first_line() {
        let lines: Vec<u32> = parse(b"#\na=1,\\\n2\nb=3")
            .unwrap()
            .into_iter()
            .map(|p| p.line)
            .collect();
        assert_eq!(lines, [2, 4]);
    }

    #[test]
    fn a_broken_escape_names_its_line() {
        assert_eq!(
            parse(b"a=1\nb=\\u00g0"),
            Err(PropertiesError::BadEscape { line: 2 })
        );
        assert_eq!(parse(b"b=\\u00"), Err(PropertiesError::BadEscape { line: 1 }));
    }

    #[test]
    fn the_encoding_of_the_file_does_not_matter() {
        let utf_16: Vec<u8> = "\u{feff}a=ä\r\n"
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        for bytes in [&b"a=\xe4"[..], "a=ä".as_bytes(), &utf_16] {
            assert_eq!(parse(bytes).unwrap()[0].value, "ä", "{bytes:?}");
        }
    }
}
