//! Checks that `Shard` gets no new field, and its circle no new folder. All folders of the circle use each other, so each
//! addition there is within reach of all of them. A new feature gets a layer of its own in `broker_folders.rs`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::broker_folders::CIRCLE;
use crate::shell::{self, Done};

const SHARD_FILE: &str = "shard/shard.rs";

/// This list may only shrink.
const FIELDS: [&str; 23] = [
    "node",
    "router",
    "cluster",
    "authorization",
    "token_credentials",
    "partitions",
    "moves",
    "directories",
    "cache",
    "coordinators",
    "fetch_sessions",
    "share_partitions",
    "share_sessions",
    "has_share_watch",
    "producer_ids",
    "replication",
    "metrics",
    "ended",
    "quotas",
    "clients",
    "controller",
    "directory_reports",
    "dynamic",
];

/// The folders of the circle and those inside them, below `src/`. This list may only shrink.
const FOLDERS: &[&str] = &[
    "coordinators",
    "replication",
    "shard",
    "shares",
    "shares/dead_letters",
];

pub fn check() -> Done {
    let src = shell::root().join("src");
    let mut folders = BTreeSet::new();
    for folder in CIRCLE {
        find_folders(&src, folder, &mut folders)?;
    }
    let wrong = violations(&shell::read(&src.join(SHARD_FILE))?, &folders);
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(wrong.join("\n"))
    }
}

fn violations(shard_source: &str, folders: &BTreeSet<String>) -> Vec<String> {
    let folders = folders.iter().map(String::as_str).collect();
    let mut wrong = differences("Shard", "field", &fields(shard_source), &FIELDS);
    wrong.extend(differences("the circle of Shard", "folder", &folders, FOLDERS));
    wrong
}

/// A missing name is reported too. Otherwise it could return unnoticed, and a struct that has moved would always pass.
fn differences(owner: &str, kind: &str, found: &BTreeSet<&str>, listed: &[&str]) -> Vec<String> {
    let new = found.iter().filter(|name| !listed.contains(name));
    let new = new.map(|name| {
        format!("{owner} has the new {kind} {name}, but docs/internals/architecture.md allows none")
    });
    let gone = listed.iter().filter(|name| !found.contains(*name));
    let gone =
        gone.map(|name| format!("{owner} has no {kind} {name}: remove it from xtask/src/shard_circle.rs"));
    new.chain(gone).collect()
}

/// The fields of `Shard`, as rustfmt writes them: each begins a line.
fn fields(source: &str) -> BTreeSet<&str> {
    let lines = source
        .lines()
        .skip_while(|line| !line.ends_with("struct Shard {"));
    let lines = lines.take_while(|line| *line != "}").map(str::trim);
    lines
        .filter(|line| !line.starts_with(['/', '#']))
        .filter_map(|line| {
            line.split_once(": ")
                .map(|(head, _)| head)
                .or(line.strip_suffix(':'))
        })
        .filter_map(|head| head.rsplit(' ').next())
        .collect()
}

fn find_folders(src: &Path, folder: &str, found: &mut BTreeSet<String>) -> Done {
    found.insert(folder.to_owned());
    let wrong = |why| format!("src/{folder}: {why}");
    for entry in fs::read_dir(src.join(folder)).map_err(wrong)? {
        let entry = entry.map_err(wrong)?;
        if entry.path().is_dir() && !has_only_tests(&entry.path()) {
            find_folders(src, &format!("{folder}/{}", entry.file_name().display()), found)?;
        }
    }
    Ok(())
}

/// Long tests of `x.rs` lie in `x/tests.rs`.
fn has_only_tests(folder: &Path) -> bool {
    fs::read_dir(folder).is_ok_and(|entries| entries.flatten().all(|entry| entry.file_name() == "tests.rs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shard_with(line: &str) -> String {
        let source = shell::read(&shell::root().join("src").join(SHARD_FILE)).unwrap();
        source.replace("struct Shard {\n", &format!("struct Shard {{\n{line}\n"))
    }

    fn folders_with(more: &[&str]) -> BTreeSet<String> {
        FOLDERS.iter().chain(more).map(ToString::to_string).collect()
    }

    /// Without this check, each feature would put its state where all others can reach it.
    #[test]
    fn a_new_field_is_reported() {
        let found = |line| violations(&shard_with(line), &folders_with(&[]));
        assert_eq!(found("    /// Note: a comment."), Vec::<String>::new());
        for line in [
            "    mirror: Mirror,",
            "    pub(crate) mirror: std::rc::Rc<Mirror>,",
            "    pub mirror:\n        Mirror,",
        ] {
            assert_eq!(
                found(line),
                ["Shard has the new field mirror, but docs/internals/architecture.md allows none"]
            );
        }
        assert_eq!(violations("", &folders_with(&[])).len(), FIELDS.len());
    }

    #[test]
    fn a_new_folder_is_reported() {
        for folder in ["mirror", "shard/mirror"] {
            let found = violations(&shard_with(""), &folders_with(&[folder]));
            assert_eq!(found.len(), 1);
            assert!(found[0].contains(&format!("new folder {folder},")), "{found:?}");
        }
    }

    #[test]
    fn folders_inside_folders_are_found() {
        let mut found = BTreeSet::new();
        find_folders(&shell::root(), "net", &mut found).unwrap();
        assert!(
            found.contains("net") && found.contains("net/src/tls"),
            "{found:?}"
        );
    }
}
