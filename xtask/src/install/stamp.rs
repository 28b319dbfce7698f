//! Each installation into `.cache/` stores its manifests in a stamp file. If a manifest changes, it runs again.

use std::fs;
use std::path::{Path, PathBuf};

use crate::shell::{self, Done};

/// Runs `make` if the stamp of `name` differs from the manifests, or if `product` is missing.
pub fn once(name: &str, manifests: &[PathBuf], product: &Path, make: impl FnOnce() -> Done) -> Done {
    let mut wanted = String::new();
    for manifest in manifests {
        wanted += &shell::read(manifest)?;
    }
    let stamp = shell::cache().join(format!("{name}.stamp"));
    if product.exists() && fs::read_to_string(&stamp).is_ok_and(|found| found == wanted) {
        return Ok(());
    }
    shell::step(&format!("installing {name} into .cache"));
    fs::create_dir_all(shell::cache()).map_err(|why| format!(".cache: {why}"))?;
    make()?;
    fs::write(&stamp, wanted).map_err(|why| format!("{}: {why}", stamp.display()))
}
