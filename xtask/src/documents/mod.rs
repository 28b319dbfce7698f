//! Checks the documents. Each file here finds one kind of fault.

mod commands;
mod config_page;
mod links;
mod machine_paths;
mod markdown;
mod tables;

pub use config_page::write as write_config;

use crate::shell::{self, Done};
use std::path::PathBuf;

/// A fault in a file: the number of its line, from 1, and what is wrong.
type Finding = (usize, String);

pub fn check() -> Done {
    let mut wrong = commands::untested_in_readme()?;
    wrong.extend(faults_of_files()?);
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(format!("\n  {}", wrong.join("\n  ")))
    }
}

fn faults_of_files() -> Done<Vec<String>> {
    let mut wrong = Vec::new();
    for file in committed()? {
        let path = shell::root().join(&file);
        let Ok(text) = std::fs::read_to_string(&path) else {
            continue; // a binary file (golden files, seeds), or deleted in the work tree
        };
        let mut findings = machine_paths::named(&file, &text);
        if markdown::is_page(&file) {
            findings.extend(links::broken(&path, &text));
            findings.extend(tables::broken(&text));
            findings.extend(commands::unknown(&text));
        }
        let located = |(line, what)| format!("{}:{line}: {what}", file.display());
        wrong.extend(findings.into_iter().map(located));
    }
    Ok(wrong)
}

/// Files that git tracks or would add.
fn committed() -> Done<Vec<PathBuf>> {
    let names = shell::output(shell::program("git").args([
        "ls-files",
        "--cached",
        "--others",
        "--exclude-standard",
        "-z",
    ]))?;
    Ok(names
        .split('\0')
        .filter(|name| !name.is_empty())
        .map(PathBuf::from)
        .collect())
}
