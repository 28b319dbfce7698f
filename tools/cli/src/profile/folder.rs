//! The folder of profiles: a file `NAME.properties` for each, and the name of the one in use in the file `in-use`.

use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use crate::CliError;

const EXTENSION: &str = ".properties";
const IN_USE: &str = "in-use";

/// A name has no dot and no slash, so `--profile` can tell it from a path.
pub fn parse_name(text: &str) -> Result<String, String> {
    let is_allowed = |found: char| found.is_alphanumeric() || matches!(found, '-' | '_');
    match !text.is_empty() && text.chars().all(is_allowed) {
        true => Ok(text.to_owned()),
        false => Err("expected letters, digits, - and _".to_owned()),
    }
}

fn folder() -> Result<PathBuf, CliError> {
    let variable = |name| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let base = variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config")));
    let base = base.ok_or_else(|| CliError::Usage("profiles need HOME or XDG_CONFIG_HOME".to_owned()))?;
    Ok(base.join("ringlog"))
}

pub fn path_of(name: &str) -> Result<PathBuf, CliError> {
    Ok(folder()?.join(format!("{name}{EXTENSION}")))
}

/// Like [`path_of`], for a profile that must exist.
pub fn find(name: &str) -> Result<PathBuf, CliError> {
    let known = names()?;
    if known.iter().any(|found| found == name) {
        return path_of(name);
    }
    Err(CliError::Usage(match known.is_empty() {
        true => format!("there is no profile {name}; `ringlog profile create` makes one"),
        false => format!("there is no profile {name}, only {}", known.join(", ")),
    }))
}

pub fn names() -> Result<Vec<String>, CliError> {
    let path = folder()?;
    let entries = match fs::read_dir(&path) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(source) => return Err(CliError::File { path, source }),
    };
    let name_of = |entry: fs::DirEntry| parse_name(entry.file_name().to_str()?.strip_suffix(EXTENSION)?).ok();
    let mut names: Vec<String> = entries.flatten().filter_map(name_of).collect();
    names.sort();
    Ok(names)
}

/// A user without a home, or with that of another user, has no profile in use.
pub fn in_use() -> Result<Option<String>, CliError> {
    let path = folder().ok().map(|folder| folder.join(IN_USE));
    let Some(path) = path.filter(|path| path.exists()) else {
        return Ok(None);
    };
    let bytes = fs::read(&path).map_err(|source| CliError::File { path, source })?;
    let name = config::decode_text_lossy(&bytes).trim().to_owned();
    Ok(Some(name).filter(|name| !name.is_empty()))
}

pub fn set_in_use(name: Option<&str>) -> Result<(), CliError> {
    write(
        &folder()?.join(IN_USE),
        &format!("{}\n", name.unwrap_or_default()),
    )
}

pub fn delete(name: &str) -> Result<(), CliError> {
    let path = find(name)?;
    if in_use()?.as_deref() == Some(name) {
        set_in_use(None)?;
    }
    fs::remove_file(&path).map_err(|source| CliError::Write { path, source })
}

/// Replaces a file in one step. At no moment can others read it.
pub fn write(path: &Path, content: &str) -> Result<(), CliError> {
    let folder = folder()?;
    let draft = folder.join(format!(".draft-{}", std::process::id()));
    let steps = || -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&draft)?;
        file.write_all(content.as_bytes())?;
        file.sync_all()?;
        fs::rename(&draft, path)
    };
    steps().map_err(|source| {
        let _ = fs::remove_file(&draft); // the first error is the one that counts
        CliError::Write {
            path: path.to_owned(),
            source,
        }
    })
}
