//! The licenses of the crates in the program. Most of them demand that their text accompanies each copy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use super::target::Target;
use super::tree;
use crate::shell::{self, Done};

/// A list of the crates, and then each different text once.
pub fn of_crates(target: Target) -> Done<String> {
    let platform = format!("--filter-platform={}", target.triple());
    let text = shell::output(shell::cargo().args(["metadata", "--format-version=1", "--locked", &platform]))?;
    let metadata: Value = serde_json::from_str(&text).map_err(|why| format!("cargo metadata: {why}"))?;
    let linked = linked(&metadata["resolve"]);
    let mut notices = "ringlog contains these crates:\n\n".to_owned();
    let mut users: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for package in list(&metadata["packages"]) {
        let field = |key: &str| package[key].as_str().unwrap_or_default();
        // Our own crates have no source.
        if !linked.contains(field("id")) || field("source").is_empty() {
            continue;
        }
        notices += &format!("{} {}: {}\n", field("name"), field("version"), field("license"));
        for file in tree::entries(&Path::new(field("manifest_path")).with_file_name(""))? {
            let name = file
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .to_uppercase();
            if ["LICEN", "COPYING", "NOTICE"]
                .iter()
                .any(|start| name.starts_with(start))
                && file.is_file()
            {
                let bytes = std::fs::read(&file).map_err(tree::failed(&file))?;
                let text = String::from_utf8_lossy(&bytes).trim().to_owned();
                users.entry(text).or_default().insert(field("name"));
            }
        }
    }
    for (text, crates) in users {
        notices += &format!("\n==== {}\n\n{text}\n", Vec::from_iter(crates).join(", "));
    }
    Ok(notices)
}

/// The ids of the root package and of all that it needs, except for its tests and build scripts.
fn linked(resolve: &Value) -> BTreeSet<&str> {
    let mut found = BTreeSet::new();
    let mut next = Vec::from_iter(resolve["root"].as_str());
    while let Some(id) = next.pop() {
        if found.insert(id) {
            let nodes = list(&resolve["nodes"]).iter().filter(|node| node["id"] == id);
            let needed = nodes.flat_map(|node| list(&node["deps"])).filter(|dependency| {
                list(&dependency["dep_kinds"])
                    .iter()
                    .any(|how| how["kind"].is_null())
            });
            next.extend(needed.filter_map(|dependency| dependency["pkg"].as_str()));
        }
    }
    found
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
