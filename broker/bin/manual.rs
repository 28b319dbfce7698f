//! `ringlog manual`: pages that are generated from the definition of the command line.

use std::path::PathBuf;

use clap::Args;
use cli::CliError;

/// Write a manual page for each command, for packages.
#[derive(Debug, Args)]
pub struct Manual {
    folder: PathBuf,
}

impl Manual {
    pub fn run(self, line: clap::Command) -> Result<(), CliError> {
        let written =
            std::fs::create_dir_all(&self.folder).and_then(|()| clap_mangen::generate_to(line, &self.folder));
        written.map_err(|source| CliError::Write {
            path: self.folder,
            source,
        })
    }
}
