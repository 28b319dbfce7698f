//! A temporary folder with the files of a package. Their modes do not depend on the umask, nor their archive on the time.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::shell::{self, Done};

pub const PLAIN: u32 = 0o644;
pub const EXECUTABLE: u32 = 0o755;

/// Dropping it removes the folder.
pub struct Tree {
    root: PathBuf,
}

impl Tree {
    pub fn new(root: PathBuf) -> Done<Tree> {
        let _absent = fs::remove_dir_all(&root); // an interrupted run leaves its files
        let tree = Tree { root };
        tree.folder("", EXECUTABLE)?;
        Ok(tree)
    }

    /// An absolute name is taken as relative to the tree.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        let name = name.as_ref();
        self.root.join(name.strip_prefix("/").unwrap_or(name))
    }

    /// Creates a folder and those above it.
    pub fn folder(&self, name: impl AsRef<Path>, mode: u32) -> Done {
        let path = self.path(&name);
        if let Some(parent) = name.as_ref().parent()
            && !self.path(parent).exists()
        {
            self.folder(parent, EXECUTABLE)?;
        }
        fs::create_dir_all(&path).map_err(failed(&path))?;
        set_mode(&path, mode)
    }

    pub fn write(&self, name: impl AsRef<Path>, content: impl AsRef<[u8]>, mode: u32) -> Done {
        let path = self.path(&name);
        self.folder(name.as_ref().parent().unwrap_or(Path::new("")), EXECUTABLE)?;
        fs::write(&path, content).map_err(failed(&path))?;
        set_mode(&path, mode)
    }

    /// Creates a symbolic link in an existing folder.
    pub fn link(&self, name: impl AsRef<Path>, target: &str) -> Done {
        let path = self.path(name);
        std::os::unix::fs::symlink(target, &path).map_err(failed(&path))
    }

    /// Copies a file, or a folder with all its files. Symbolic links are followed. Hidden files stay behind: Compose keeps its
    /// secret in `deploy/.env`.
    pub fn copy(&self, from: &Path, name: impl AsRef<Path>) -> Done {
        let metadata = fs::metadata(from).map_err(failed(from))?;
        if metadata.is_dir() {
            for file in entries(from)? {
                let own = file.file_name().unwrap_or_default();
                if !own.as_encoded_bytes().starts_with(b".") {
                    self.copy(&file, name.as_ref().join(own))?;
                }
            }
            return Ok(());
        }
        let is_executable = metadata.permissions().mode() & 0o100 != 0;
        let content = fs::read(from).map_err(failed(from))?;
        self.write(name, content, if is_executable { EXECUTABLE } else { PLAIN })
    }

    /// `tar` in this folder, with the options that make equal archives of equal files.
    pub fn tar(&self, time_seconds: u64, owner: u32) -> Command {
        let mut tar = shell::program("tar");
        tar.current_dir(&self.root)
            .args(["--format=gnu", "--sort=name", "--numeric-owner", "--group=0"])
            .args([format!("--owner={owner}"), format!("--mtime=@{time_seconds}")]);
        tar
    }
}

impl Drop for Tree {
    fn drop(&mut self) {
        let _left = fs::remove_dir_all(&self.root); // the next run tries again
    }
}

/// The paths in a folder, sorted.
pub fn entries(folder: &Path) -> Done<Vec<PathBuf>> {
    let listed = fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut paths: Vec<PathBuf> = listed.map_err(failed(folder))?;
    paths.sort();
    Ok(paths)
}

pub fn sha256(file: &Path) -> Done<String> {
    let line = shell::output(shell::program("sha256sum").arg("--zero").arg(file))?;
    Ok(line.split(' ').next().unwrap_or_default().to_owned())
}

pub fn failed(path: &Path) -> impl Fn(io::Error) -> String {
    move |why| format!("{}: {why}", path.display())
}

fn set_mode(path: &Path, mode: u32) -> Done {
    fs::set_permissions(path, Permissions::from_mode(mode)).map_err(failed(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a package would publish the secret of a developer's cluster.
    #[test]
    fn hidden_files_are_not_copied() {
        let home = tempfile::tempdir().expect("a folder");
        let tree = Tree::new(home.path().join("tree")).expect("created");
        for name in ["from/.env", "from/compose.yaml"] {
            tree.write(name, "", PLAIN).expect("written");
        }
        tree.copy(&tree.path("from"), "to").expect("copied");
        assert_eq!(entries(&tree.path("to")), Ok(vec![tree.path("to/compose.yaml")]));
    }
}
