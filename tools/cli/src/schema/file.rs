//! Reads the file of a schema as editors save it.

use std::io::Read;
use std::path::Path;

use crate::CliError;

/// Far above what the registry accepts. A wrong file, such as a device, must not fill the memory.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// `-` is the standard input.
pub fn read(path: &Path) -> Result<String, CliError> {
    let mut bytes = Vec::new();
    let mut read_all = |source: &mut dyn Read| source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    if path == Path::new("-") {
        read_all(&mut std::io::stdin()).map_err(CliError::Input)?;
    } else {
        let read = std::fs::File::open(path).and_then(|mut file| read_all(&mut file));
        read.map_err(|source| CliError::File {
            path: path.to_owned(),
            source,
        })?;
    }
    let text = match bytes.len() as u64 > FILE_BYTES_MAX {
        true => Err(format!(
            "more than {FILE_BYTES_MAX} bytes are too many for a schema"
        )),
        false => decode(&bytes),
    };
    text.map_err(|why| CliError::Usage(format!("{}: {why}", path.display())))
}

/// Reads UTF-8 and UTF-16.
fn decode(bytes: &[u8]) -> Result<String, String> {
    if matches!(bytes, [0xff, 0xfe, 0, 0, ..] | [0, 0, ..]) {
        return Err("the file is neither UTF-8 nor UTF-16 text".to_owned());
    }
    let text = match types::utf_16::decode(bytes) {
        Some(text) => text.map_err(|_| "the text is not valid UTF-16; save it as UTF-8")?,
        None => String::from_utf8(bytes.to_vec()).map_err(|error| {
            let before = &bytes[..error.utf8_error().valid_up_to()];
            let line = 1 + memchr::memchr_iter(b'\n', before).count();
            format!("line {line} is not UTF-8; save the file as UTF-8")
        })?,
    };
    // Scripts for DOS end a file with Ctrl-Z.
    let text = text.trim_start_matches('\u{feff}').trim_end_matches('\u{1a}');
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a schema that PowerShell has written is refused, or becomes a second version.
    #[test]
    fn files_from_windows_give_the_same_text() {
        for text in ["{\"é😀\":\r\n1}", "\u{feff}{\"é😀\":\r\n1}"] {
            let utf_16 = |bytes: fn(u16) -> [u8; 2]| Vec::from_iter(text.encode_utf16().flat_map(bytes));
            for bytes in [
                text.as_bytes().to_vec(),
                utf_16(u16::to_le_bytes),
                utf_16(u16::to_be_bytes),
            ] {
                assert_eq!(decode(&bytes).unwrap(), "{\"é😀\":\n1}");
            }
        }
        assert!(decode(b"{\n\"\xe9\"").unwrap_err().contains("line 2"));
        assert!(decode(b"\xff\xfe{").is_err());
    }
}
