//! Finds the journal that a data directory has on another disk. A backup is judged by its own files, and not by the journal of its
//! original, to which its link points.

use std::path::{Path, PathBuf};

use engine::journal::{JournalError, JournalPaths, linked_from};

use super::files::{Kind, LogFile};

const CONSEQUENCE: &str = "the last acknowledged records may be missing. If the journal is elsewhere, add its directory to the arguments";

/// The absolute paths of the journals that the arguments of a command include.
#[derive(Clone, Default)]
pub struct ExternalJournals(Vec<PathBuf>);

impl ExternalJournals {
    pub fn among<'f>(files: impl Iterator<Item = &'f LogFile>) -> ExternalJournals {
        let files = files.filter(|file| file.kind == Kind::Journal);
        let dir_of = |file: &LogFile| Some(std::path::absolute(&file.path).ok()?.parent()?.to_owned());
        ExternalJournals(files.filter_map(dir_of).collect())
    }

    pub fn is_named(&self, dir: &Path) -> bool {
        self.0.iter().any(|named| named == dir)
    }

    /// Like [`ExternalJournals::of`], for the data directory that has this link.
    pub fn of_link(&self, link: &Path) -> Result<Option<PathBuf>, String> {
        let link = std::path::absolute(link).map_err(|error| error.to_string())?;
        let log_dir = link.parent().and_then(linked_from);
        log_dir.map_or(Ok(None), |log_dir| self.of(log_dir))
    }

    /// The journal of a data directory, or why it is unusable. `None` if the directory needs none. `log_dir` must be absolute.
    pub fn of(&self, log_dir: &Path) -> Result<Option<PathBuf>, String> {
        let mut paths = JournalPaths::from(log_dir);
        let expected = paths.expected_dir().map_err(|error| error.to_string())?;
        let name = expected.as_deref().and_then(Path::file_name);
        // The arguments may include several backups of one broker.
        let nearness = |dir: &&PathBuf| {
            dir.iter()
                .zip(log_dir)
                .take_while(|(one, other)| one == other)
                .count()
        };
        let named = self
            .0
            .iter()
            .filter(|dir| dir.file_name() == name)
            .max_by_key(nearness);
        paths.external_root = named.and_then(|dir| dir.parent());
        match paths.external_dir() {
            Ok(Some(dir)) if named.is_none() && paths.is_copy_beside(&dir) => Err(format!(
                "this directory is a copy, and the journal {} belongs to its original: {CONSEQUENCE}",
                dir.display()
            )),
            Err(JournalError::Unavailable { dir, problem, .. }) => {
                Err(format!("the journal {} {problem}: {CONSEQUENCE}", dir.display()))
            }
            found => found.map_err(|error| error.to_string()),
        }
    }
}
