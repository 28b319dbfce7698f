//! The metadata has the keys of users and the passwords of keystores, so only the broker's user may read its files.
//!
//! The directory keeps others out, also while a file is being created. The files have permissions of their own, because copies keep
//! those. A file system that refuses the change does not stop the broker.

use std::io;
use std::path::Path;

use reactor::disk;

/// Restricts the directory of the log, and the files that Kafka or an earlier version has left in it.
pub(in crate::store) fn restrict_directory(dir: &Path) {
    if let Err(error) = disk::restrict_to_owner(dir) {
        tracing::warn!(dir = %dir.display(), %error, "cannot restrict the metadata to the broker's user: others may read its secrets");
    }
    for entry in disk::read_dir(dir).unwrap_or_default() {
        restrict_file(&dir.join(entry.name));
    }
}

pub(in crate::store) fn restrict_file(path: &Path) {
    let _the_directory_protects_it = disk::restrict_to_owner(path);
}

/// [`disk::write_atomic`] for a file with secrets. A part that was written does not stay, since it may have the disk's last blocks.
pub(in crate::store) fn write_atomic(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let written = disk::write_atomic(path, bytes);
    if written.is_ok() {
        restrict_file(path);
    } else {
        let mut unfinished = path.as_os_str().to_owned();
        unfinished.push(".tmp");
        let _the_next_start_removes_it = disk::remove_file(Path::new(&unfinished));
    }
    written
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Breaks in production: another user of the machine reads the keys of SCRAM, and guesses passwords from them.
    #[test]
    fn old_and_new_files_are_the_owners() {
        let dir = tempfile::tempdir().unwrap();
        let (old, new) = (dir.path().join("old"), dir.path().join("new"));
        fs::write(&old, "keys").unwrap();
        fs::set_permissions(&old, Permissions::from_mode(0o664)).unwrap();
        fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
        restrict_directory(dir.path());
        write_atomic(&new, b"keys").unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!([mode(dir.path()), mode(&old), mode(&new)], [0o700, 0o600, 0o600]);
    }
}
