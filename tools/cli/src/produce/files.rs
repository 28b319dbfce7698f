//! Reads files whose whole content is the value of a record.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::lines::LINE_BYTES_MAX;
use crate::CliError;

const STANDARD_INPUT: &str = "-";

/// Finds a misspelled name before any record is written. It opens nothing, because a pipe can be opened only once.
pub fn check(paths: &[PathBuf]) -> Result<(), CliError> {
    for path in paths.iter().filter(|path| path.as_os_str() != STANDARD_INPUT) {
        if path
            .metadata()
            .map_err(|source| unreadable(path, source))?
            .is_dir()
        {
            return Err(unreadable(path, io::ErrorKind::IsADirectory.into()));
        }
    }
    Ok(())
}

pub async fn read(path: &Path) -> Result<Vec<u8>, CliError> {
    let owned = path.to_owned();
    let content = reactor::background(move || match owned.as_os_str() == STANDARD_INPUT {
        true => read_all(io::stdin()),
        false => read_all(File::open(owned)?),
    });
    content.await.map_err(|source| unreadable(path, source))
}

fn read_all(input: impl Read) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    match input.take(LINE_BYTES_MAX as u64 + 1).read_to_end(&mut content)? {
        0..=LINE_BYTES_MAX => Ok(content),
        _ => Err(io::Error::other(format!(
            "it has more than {LINE_BYTES_MAX} bytes"
        ))),
    }
}

fn unreadable(path: &Path, source: io::Error) -> CliError {
    CliError::File {
        path: path.to_owned(),
        source,
    }
}
