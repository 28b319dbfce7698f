//! Checks that the folders of the broker (`src/`) use each other only as drawn in `docs/internals/architecture.md`, so that no new import
//! cycle grows.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::shell::{self, Done};

/// Layers from the bottom up. A folder may use the layers below its own.
const LAYERS: [&[&str]; 15] = [
    &["audit", "schema_ids"],
    &["machine", "logging", "watchdog", "metrics", "access"],
    &["tls", "http"],
    &[
        "admission",
        "client_metrics",
        "cluster",
        "issuers",
        "log_dirs",
        "quotas",
    ],
    &["listeners", "partition", "remote"],
    &["fetch"],
    CIRCLE,
    &["registry", "request", "tiering"],
    &["handling"],
    &["api"],
    &["dispatch"],
    &["console"],
    &["admin"],
    &["serve"],
    &["lib"],
];

/// These folders may use each other: a shard owns the state of the others, and they work on its partitions.
pub const CIRCLE: &[&str] = &["coordinators", "replication", "shard", "shares"];

/// Stands for the crates of the commands. Cargo offers them to the broker, because `bin/` belongs to the same package.
const COMMANDS: &str = "the commands";

pub fn check() -> Done {
    let src = shell::root().join("src");
    let entries = fs::read_dir(&src).map_err(|why| format!("{}: {why}", src.display()))?;
    let mut wrong = Vec::new();
    for entry in entries {
        let path = entry.map_err(|why| why.to_string())?.path();
        let folder = path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        let mut used = BTreeSet::new();
        uses(&path, &mut used)?;
        wrong.extend(violations(&folder, &used));
    }
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(wrong.join("\n"))
    }
}

fn violations(folder: &str, used: &BTreeSet<String>) -> Vec<String> {
    let layer = |folder: &str| LAYERS.iter().position(|folders| folders.contains(&folder));
    let Some(own) = layer(folder) else {
        return vec![format!(
            "src/{folder} has no layer in xtask/src/broker_folders.rs"
        )];
    };
    if used.contains(COMMANDS) {
        return vec![format!(
            "src/{folder} uses the crate cli or load, which are only for bin/"
        )];
    }
    let is_allowed = |other: &str| match layer(other) {
        Some(below) => below < own || (CIRCLE.contains(&folder) && CIRCLE.contains(&other)),
        None => true, // an item that lib.rs re-exports
    };
    let others = used.iter().filter(|other| *other != folder && !is_allowed(other));
    others
        .map(|other| {
            format!("src/{folder} uses src/{other}, but docs/internals/architecture.md does not allow it")
        })
        .collect()
}

/// Collects the names after `crate::` in the sources below a path. Tests may use everything.
fn uses(path: &Path, found: &mut BTreeSet<String>) -> Done {
    if path.is_dir() {
        let entries = fs::read_dir(path).map_err(|why| format!("{}: {why}", path.display()))?;
        for entry in entries {
            uses(&entry.map_err(|why| why.to_string())?.path(), found)?;
        }
        return Ok(());
    }
    if path.extension().is_none_or(|extension| extension != "rs") || path.ends_with("tests.rs") {
        return Ok(());
    }
    let text = shell::read(path)?;
    let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    if uses_commands(code) {
        found.insert(COMMANDS.to_owned());
    }
    for import in code.split("crate::").skip(1) {
        match import.strip_prefix('{') {
            Some(list) => found.extend(list.split([',', '}']).map(|item| first_word(item.trim()))),
            None => drop(found.insert(first_word(import))),
        }
    }
    Ok(())
}

/// The broker has modules named `load`, and the crate of that name exports only `Bench`.
fn uses_commands(code: &str) -> bool {
    let mut paths = code.split(|character: char| !character.is_alphanumeric() && !"_:".contains(character));
    paths.any(|path| path.starts_with("cli::") || path.starts_with("load::Bench"))
}

fn first_word(text: &str) -> String {
    let is_of_name = |character: &char| character.is_alphanumeric() || *character == '_';
    text.chars().take_while(is_of_name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without this check, cyclic imports between the broker's folders would return one by one.
    #[test]
    fn uses_of_a_higher_layer_are_reported() {
        let used = |folders: &[&str]| folders.iter().map(ToString::to_string).collect();
        assert_eq!(
            violations("partition", &used(&["log_dirs", "partition"])),
            Vec::<String>::new()
        );
        assert_eq!(
            violations("shard", &used(&["coordinators", "partition", "machine"])),
            Vec::<String>::new()
        );
        assert_eq!(violations("shard", &used(&["api"])).len(), 1);
        let found = violations("partition", &used(&["shard", "metrics"]));
        assert_eq!(found.len(), 1);
        assert!(found[0].starts_with("src/partition uses src/shard"), "{found:?}");
        assert!(violations("attic", &used(&[]))[0].starts_with("src/attic has no layer"));
    }

    #[test]
    fn uses_of_the_commands_are_reported() {
        assert!(uses_commands("use cli::output;") && uses_commands("fn run(bench: load::Bench)"));
        assert!(!uses_commands("use super::load::load; // cli"));
        assert_eq!(violations("serve", &[COMMANDS.to_owned()].into()).len(), 1);
    }
}
