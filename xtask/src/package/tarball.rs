//! The tarball. Its folder has the layout of `/usr/local`.

use std::path::{Path, PathBuf};

use super::contents::{Contents, DOCUMENTS};
use super::tree::Tree;
use crate::shell::{self, Done};

pub fn build(contents: &Contents, tree: &Tree, out: &Path) -> Done<PathBuf> {
    let name = format!(
        "ringlog-{}-linux-{}",
        contents.version, contents.target.architecture
    );
    tree.copy(&contents.path(""), &name)?;
    tree.copy(
        &shell::root().join("LICENSE"),
        format!("{name}/{DOCUMENTS}/LICENSE"),
    )?;
    let file = out.join(format!("{name}.tar.gz"));
    shell::run(
        tree.tar(contents.time_seconds, 0)
            .arg("-czf")
            .arg(&file)
            .arg(name),
    )?;
    Ok(file)
}
