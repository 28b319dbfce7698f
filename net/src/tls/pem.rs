//! PEM as Kafka reads it. Keys in properties and variables lose their line breaks or get indented, which RFC 7468 and its
//! parsers forbid.

use types::base64;

use super::store::StoreError;

/// The labels and contents of the sections with one of these labels, in order. All other text is ignored.
pub(super) fn sections(
    text: &str,
    labels: &[&'static str],
) -> Result<Vec<(&'static str, Vec<u8>)>, StoreError> {
    // A shell leaves `\n` as two characters. Base64 has no backslashes.
    let text = text.replace("\\n", "\n").replace("\\r", "\r");
    let lines = text
        .split(['\n', '\r'])
        .filter(|line| !line.trim_start().starts_with('#'));
    let text = lines.collect::<Vec<_>>().join("\n");
    let mut found = Vec::new();
    for section in text.split("-BEGIN ").skip(1) {
        let (label, rest) = section.split_once('-').unwrap_or((section, ""));
        let Some(label) = labels.iter().find(|known| **known == label.trim()) else {
            continue;
        };
        let (content, _) = rest
            .split_once(&format!("-END {label}"))
            .ok_or(StoreError::Pem("a section has no END line"))?;
        found.push((*label, decode(content.trim_matches('-'))?));
    }
    Ok(found)
}

fn decode(content: &str) -> Result<Vec<u8>, StoreError> {
    if content.contains("DEK-Info:") {
        return Err(StoreError::KeyCipher);
    }
    // Headers have a colon.
    let lines = content.lines().filter(|line| !line.contains(':'));
    let mut digits: String = lines.flat_map(str::split_whitespace).collect();
    while !digits.len().is_multiple_of(4) {
        digits.push('=');
    }
    let decoded = base64::decode(&digits).filter(|decoded| !decoded.is_empty());
    decoded.ok_or(StoreError::Pem("a section is not base64"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "-----BEGIN CERTIFICATE-----\nb25l\nIQ==\n-----END CERTIFICATE-----\n\
                        -----BEGIN CERTIFICATE-----\ndHdv\n-----END CERTIFICATE-----\n";

    fn read(text: &str) -> Result<Vec<String>, StoreError> {
        let found = sections(text, &["CERTIFICATE"])?.into_iter();
        Ok(found
            .map(|(_, content)| String::from_utf8(content).expect("text"))
            .collect())
    }

    /// Breaks in production: the broker does not start with the properties of a Kafka broker.
    #[test]
    fn line_breaks_do_not_matter() {
        for end in ["\n", "\r\n", "\r", " ", "", "\n    ", " \n\t", "\\n", "\\r\\n"] {
            assert_eq!(
                read(&TEXT.replace('\n', end)).expect(end),
                ["one!", "two"],
                "{end:?}"
            );
        }
    }

    #[test]
    fn other_text_is_ignored() {
        let commented: String = TEXT.lines().map(|line| format!("# {line}\n")).collect();
        let others = "Bag Attributes\n  friendlyName: a\n-----BEGIN EC PARAMETERS-----\n?\n\u{feff}";
        let text = format!(
            "{commented}{others}{}",
            TEXT.replace("dHdv", "Comment: x-y\n\ndHdv")
        );
        assert_eq!(read(&text).expect("valid"), ["one!", "two"]);
    }

    /// Breaks in production: an authority is missing from the trusted ones, and nothing says so.
    #[test]
    fn damaged_sections_are_errors() {
        let no_end = Err(StoreError::Pem("a section has no END line"));
        assert_eq!(read(&TEXT.replacen("END", "", 1)), no_end);
        assert_eq!(read("-----BEGIN CERTIFICATE-----"), no_end);
        assert_eq!(
            read(&TEXT.replace("dHdv", "dH?v")),
            Err(StoreError::Pem("a section is not base64"))
        );
        assert_eq!(
            read(&TEXT.replace("dHdv", "DEK-Info: AES\n\ndHdv")),
            Err(StoreError::KeyCipher)
        );
    }
}
