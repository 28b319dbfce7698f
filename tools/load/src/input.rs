//! Reads the files that a user names, which may be pipes or devices without an end.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use cli::CliError;
use cli::output::number;

pub fn read(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(bytes_max + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        return Err(io::Error::other(format!(
            "it has more than {} bytes",
            number::grouped(bytes_max)
        )));
    }
    Ok(bytes)
}

/// Takes the encodings of all usual editors and shells.
pub fn read_text(path: &Path, bytes_max: u64) -> Result<String, CliError> {
    let text = read(path, bytes_max).and_then(|bytes| config::decode_text(&bytes).map_err(io::Error::other));
    text.map_err(|source| CliError::File {
        path: path.to_owned(),
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a result that PowerShell has redirected is rejected, or a wrong path fills the memory.
    #[test]
    fn a_file_is_decoded_and_bounded() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for saved in [&b"\xff\xfea\0"[..], b"\xef\xbb\xbfa", b"a"] {
            std::fs::write(file.path(), saved).unwrap();
            assert_eq!(read_text(file.path(), 4).unwrap(), "a");
        }
        let error = read_text(Path::new("/dev/zero"), 4).unwrap_err();
        assert!(error.to_string().contains("more than 4 bytes"), "{error}");
    }
}
