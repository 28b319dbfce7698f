//! `ringlog completion` and `ringlog manual`: files that are generated from the definition of the command line.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use clap_complete::Shell;
use cli::CliError;

/// Print the script with which a shell completes commands and flags.
#[derive(Debug, Args)]
pub struct Completion {
    shell: Shell,
}

impl Completion {
    pub fn run(self, mut line: clap::Command) -> Result<(), CliError> {
        // The generator panics if it cannot write.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut line, "ringlog", &mut script);
        let mut out = std::io::stdout().lock();
        let written = out.write_all(&script).and_then(|()| out.flush());
        written.map_err(CliError::Output)
    }
}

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
