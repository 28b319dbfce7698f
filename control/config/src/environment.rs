//! The files and variables that properties refer to. The caller reaches them, so this crate does no input.

use std::io;
use std::path::Path;

use super::text::decode_text;

#[derive(Clone, Copy)]
pub struct Environment {
    pub read: fn(&Path) -> io::Result<Vec<u8>>,
    pub variable: fn(&str) -> Option<String>,
}

impl Environment {
    /// The variables of this process, and the files that `read` finds.
    pub fn of_process(read: fn(&Path) -> io::Result<Vec<u8>>) -> Environment {
        let variable = |name: &str| std::env::var(name).ok();
        Environment { read, variable }
    }

    /// A file that cannot be read counts: it may have the settings for security, so its reader must report the error.
    pub(super) fn may_exist(&self, path: &Path) -> bool {
        !(self.read)(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    /// The error names the file.
    pub(super) fn text(&self, path: &Path) -> Result<String, String> {
        let bytes = (self.read)(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        decode_text(&bytes).map_err(|error| format!("{} {error}", path.display()))
    }
}
