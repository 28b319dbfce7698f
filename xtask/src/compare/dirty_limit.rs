//! Limits the dirty pages of a disk's device, so that a short load without fsync meets the write-back, as a lasting one does.

use super::machine;
use crate::shell::{self, Done};
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Stdio};

/// The warm-up of a turn reaches this limit. With less, each of 1,000 partitions would be written back in pieces that are too small.
pub const BYTES: u64 = 64 << 20;
/// Waits for the end of its input, which also comes after `kill -9` of this process, and restores the device's settings.
const RESTORE: &str = r#"read -r _; echo "$2" > "$1/max_ratio_fine"; echo "$3" > "$1/strict_limit""#;

/// The limit ends when this is dropped.
pub struct DirtyLimit {
    restorer: Child,
}

impl DirtyLimit {
    /// Needs root and Linux 6.2. The limit holds for all programs that write to the device of `place`.
    pub fn set(place: &Path) -> Done<DirtyLimit> {
        let device = machine::device(place)?;
        // A partition has the settings of its disk.
        let folders = ["bdi", "../bdi"].map(|name| device.join(name));
        let folder = folders.iter().find(|folder| folder.exists());
        let folder = folder.ok_or_else(|| format!("{} is on no block device", place.display()))?;
        let mut restorer = shell::program("sh");
        restorer.args(["-c", RESTORE, "sh"]).arg(folder);
        for name in ["max_ratio_fine", "strict_limit"] {
            restorer.arg(shell::read(&folder.join(name))?.trim());
        }
        restorer.process_group(0); // Ctrl-C must not end it
        let restorer = restorer.stdin(Stdio::piped()).stderr(Stdio::null()).spawn();
        let limit = DirtyLimit {
            restorer: restorer.map_err(|why| format!("sh: {why}"))?,
        };
        // Without `strict_limit`, the kernel ignores a device's limit while the machine has few dirty pages.
        for (name, value) in [("max_bytes", BYTES), ("strict_limit", 1)] {
            let path = folder.join(name);
            fs::write(&path, value.to_string()).map_err(|why| format!("{}: {why}", path.display()))?;
        }
        Ok(limit)
    }
}

impl Drop for DirtyLimit {
    fn drop(&mut self) {
        let _closes_the_input = self.restorer.wait();
    }
}
