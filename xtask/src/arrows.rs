//! Checks that the crates depend on each other only as drawn in `docs/internals/architecture.md`. The source is `cargo metadata`.

use crate::shell::{self, Done};
use crate::{broker_folders, shard_circle};
use serde_json::Value;

/// Packages of the workspace, and the project's crates that each may use. Benches may use more: nobody ships them.
const ARROWS: [(&str, &[&str]); 20] = [
    ("types", &[]),
    ("wire", &["types"]),
    ("reactor", &[]),
    ("engine", &["reactor", "types"]),
    ("tiered", &["config", "engine", "net", "reactor", "types"]),
    ("net", &["config", "reactor", "types", "wire"]),
    ("config", &["types"]),
    ("coordinator", &["metadata", "types", "wire"]),
    ("metadata", &["config", "engine", "reactor", "types", "wire"]),
    ("schemas", &[]),
    ("registry", &["schemas", "types"]),
    ("client", &["config", "engine", "net", "reactor", "types"]),
    (
        "cli",
        &[
            "client",
            "config",
            "coordinator",
            "engine",
            "metadata",
            "net",
            "reactor",
            "schemas",
            "tiered",
            "types",
        ],
    ),
    (
        "ringlog-console",
        &["cli", "client", "config", "engine", "net", "reactor", "types"],
    ),
    ("load", &["cli", "client", "engine", "net", "reactor", "types"]),
    ("ringlog", ALL),
    ("ringlog-benches", ALL),
    ("ringlog-fuzz", ALL),
    ("xtask", &[]),
    ("commit", &[]),
];

/// The program uses all crates, and benches measure them. Only the commands and the console use `client`.
const ALL: &[&str] = &[
    "types",
    "wire",
    "reactor",
    "engine",
    "tiered",
    "net",
    "config",
    "coordinator",
    "metadata",
    "schemas",
    "registry",
    "cli",
    "ringlog-console",
    "load",
    "commit",
];

pub fn check() -> Done {
    let text =
        shell::output(shell::cargo().args(["metadata", "--format-version", "1", "--no-deps", "--offline"]))?;
    let metadata: Value = serde_json::from_str(&text).map_err(|why| format!("cargo metadata: {why}"))?;
    broker_folders::check()?;
    shard_circle::check()?;
    let wrong = violations(&metadata);
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(wrong.join("\n"))
    }
}

fn violations(metadata: &Value) -> Vec<String> {
    let ours: Vec<&str> = ARROWS.iter().map(|(name, _)| *name).collect();
    let mut wrong = Vec::new();
    for package in list(metadata, "packages") {
        let name = text(package, "name");
        let Some((_, allowed)) = ARROWS.iter().find(|(known, _)| *known == name) else {
            wrong.push(format!(
                "{name} has no entry in xtask/src/arrows.rs: a new crate is a design change"
            ));
            continue;
        };
        for dependency in list(package, "dependencies") {
            let target = text(dependency, "name");
            if ours.contains(&target) && !allowed.contains(&target) {
                wrong.push(format!(
                    "{name} uses {target}, but docs/internals/architecture.md does not allow it"
                ));
            }
        }
    }
    wrong
}

fn list<'a>(value: &'a Value, key: &str) -> &'a [Value] {
    value
        .get(key)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value.get(key).and_then(Value::as_str).unwrap_or("")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Without this check, nobody would notice early that the engine opens sockets.
    #[test]
    fn dependencies_that_are_not_drawn_are_reported() {
        let package = |name: &str, uses: &[&str]| json!({ "name": name, "dependencies": uses.iter().map(|name| json!({ "name": name })).collect::<Vec<_>>() });
        let good =
            json!({ "packages": [package("engine", &["reactor", "bytes"]), package("reactor", &["libc"])] });
        assert_eq!(violations(&good), Vec::<String>::new());

        let bad = json!({ "packages": [package("reactor", &["engine"]), package("surprise", &[])] });
        let found = violations(&bad);
        assert_eq!(found.len(), 2);
        assert!(found[0].starts_with("reactor uses engine"), "{found:?}");
        assert!(found[1].starts_with("surprise has no entry"), "{found:?}");
    }
}
