//! Checks that the crates depend on each other only as drawn in `docs/internals/architecture.md`. The source is `cargo metadata`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::shell::{self, Done};

const PAGE: &str = "docs/internals/architecture.md";

pub fn check() -> Done {
    let text =
        shell::output(shell::cargo().args(["metadata", "--format-version", "1", "--no-deps", "--offline"]))?;
    let metadata: Value = serde_json::from_str(&text).map_err(|why| format!("cargo metadata: {why}"))?;
    let wrong = violations(&shell::read(&shell::root().join(PAGE))?, &metadata);
    if wrong.is_empty() {
        Ok(())
    } else {
        Err(wrong.join("\n"))
    }
}

/// The page has lines such as `engine  ->  reactor, types`. It omits the prefix `ringlog-` of packages.
fn violations(page: &str, metadata: &Value) -> Vec<String> {
    let lines = page.lines().filter_map(|line| line.split_once("  ->  "));
    let arrows: BTreeMap<&str, &str> = lines
        .flat_map(|(users, allowed)| users.split(',').map(move |user| (user.trim(), allowed)))
        .collect();
    let short_name = |package| text(package, "name").trim_start_matches("ringlog-");
    let mut wrong = Vec::new();
    for package in list(metadata, "packages") {
        let name = short_name(package);
        let Some(allowed) = arrows.get(name) else {
            wrong.push(format!(
                "{name} has no arrow in {PAGE}: a new crate is a design change"
            ));
            continue;
        };
        let ours = list(package, "dependencies")
            .iter()
            .filter(|used| used.get("path").is_some() && short_name(used) != name); // tests enable features of their own crate
        for used in ours.map(short_name) {
            if !allowed
                .split(", ")
                .any(|allowed| [used, "all"].contains(&allowed))
            {
                wrong.push(format!("{name} uses {used}, but {PAGE} does not allow it"));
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
        let page = "fuzz, benches  ->  all\nengine  ->  reactor, types\nreactor  ->  none";
        let check = |name: &str, used: &str| {
            let dependencies = json!([{ "name": used, "path": "." }, { "name": "bytes" }]);
            violations(
                page,
                &json!({ "packages": [{ "name": name, "dependencies": dependencies }] }),
            )
            .concat()
        };
        assert_eq!(check("engine", "types") + &check("ringlog-benches", "engine"), "");
        assert!(check("reactor", "engine").starts_with("reactor uses engine"));
        assert!(check("surprise", "types").starts_with("surprise has no arrow"));
    }
}
