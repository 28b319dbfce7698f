//! Prepares `ringlog.journal.dir` at the start. If it were unusable, each log would quietly sync its own segments.

use std::io;
use std::path::Path;

use engine::directory::{DirectoryError, JournalDisk, create_durably};
use engine::journal::JournalPaths;
use reactor::disk;

/// Creates the directory, and checks that it can be written. A read-only one is accepted if it has a journal to replay: a failing disk
/// or a snapshot may be mounted so.
pub(super) fn prepare(root: &Path, log_dirs: &[&Path]) -> io::Result<JournalDisk> {
    if log_dirs.iter().any(|log_dir| root.starts_with(log_dir)) {
        return Err(io::Error::other("it must be outside of log.dirs"));
    }
    let has_journal = |log_dir: &&Path| {
        let (log_dir, external_root) = (*log_dir, Some(root));
        let expected = JournalPaths {
            log_dir,
            external_root,
        }
        .expected_dir();
        expected.is_ok_and(|dir| dir.is_some_and(|dir| dir.starts_with(root) && disk::exists(&dir)))
    };
    let is_read_only = match create_and_probe(root) {
        Err(error)
            if error.kind() == io::ErrorKind::ReadOnlyFilesystem && log_dirs.iter().any(has_journal) =>
        {
            tracing::warn!(dir = %root.display(),
                "ringlog.journal.dir is read-only: it serves only the replay, and the next start needs a writable one");
            true
        }
        probed => probed.map(|()| false)?,
    };
    Ok(JournalDisk {
        root: root.to_owned(),
        is_read_only,
    })
}

fn create_and_probe(root: &Path) -> io::Result<()> {
    create_durably(root).map_err(|error| match &error {
        DirectoryError::Io { source, .. } => io::Error::new(source.kind(), source.clone()),
        _ => io::Error::other(error),
    })?;
    let probe = root.join(format!("ringlog-probe-{:016x}", reactor::random_u64()));
    disk::create_dir_all(&probe)?;
    disk::remove_dir_all(&probe)
}
