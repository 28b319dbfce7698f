//! Plans in files: `--from` and `--write`.

use std::path::Path;

use balancer::Move;
use balancer::assignment::{self, Assignment};
use config::decode_text;
use operations::Parsed;

use crate::CliError;

pub fn read(file: &Path) -> Result<Parsed<Vec<Assignment>>, CliError> {
    let content = std::fs::read(file).map_err(|source| CliError::File {
        path: file.to_owned(),
        source,
    })?;
    let wrong = |what| CliError::Usage(format!("{}: {what}", file.display()));
    let text = decode_text(&content).map_err(|error| wrong(error.to_string()))?;
    let value = assignment::parse(&text).map_err(wrong)?;
    Ok(Parsed {
        text: file.display().to_string(),
        value,
    })
}

/// Writes the plan, and the current assignment for a rollback.
pub fn write(file: &Path, moves: &[Move]) -> Result<(), CliError> {
    let there: Vec<Assignment> = moves.iter().map(Assignment::from).collect();
    let back = moves.iter().map(|moved| Assignment {
        replicas: moved.from.clone(),
        ..Assignment::from(moved)
    });
    let mut rollback = file.as_os_str().to_owned();
    rollback.push(".rollback");
    let files = [(file.to_owned(), there), (rollback.into(), back.collect())];
    for (path, assignments) in files {
        let text = format!("{}\n", assignment::write(&assignments));
        std::fs::write(&path, text).map_err(|source| CliError::Write { path, source })?;
    }
    Ok(())
}
