//! Commands that the documents show.

use super::Finding;
use crate::shell::{self, Done};

const README: &str = "README.md";
/// `tests/cluster/operations.py` runs its marked commands.
const CLUSTER_PAGE: &str = "docs/operate/cluster.md";
const STORES: [&str; 3] = ["etcd", "quorum", "zookeeper"];

/// `cargo xtask WORD` in a document, where WORD is not a command.
pub fn unknown(text: &str) -> Vec<Finding> {
    (1..)
        .zip(text.lines())
        .flat_map(|(number, line)| {
            line.split("cargo xtask ")
                .skip(1)
                .filter_map(|rest| {
                    rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
                        .next()
                })
                .filter(|word| !word.is_empty() && !crate::USAGE.contains(&format!("\n  {word} ")))
                .map(move |word| (number, format!("`cargo xtask {word}` does not exist")))
        })
        .collect()
}

pub fn untested_in_readme() -> Done<Vec<String>> {
    let text = |file| shell::read(&shell::root().join(file));
    Ok(untested_clusters(&text(README)?, &text(CLUSTER_PAGE)?))
}

/// Stores whose commands in the README differ from the tested ones in docs/operate/cluster.md.
fn untested_clusters(readme: &str, operations: &str) -> Vec<String> {
    let differs = |store: &&&str| {
        let tested = marked(operations, store);
        tested.is_none() || marked(readme, store) != tested
    };
    STORES
        .iter()
        .filter(differs)
        .map(|store| {
            format!(
                "the commands marked <!-- test {store} --> are not the same in {README} and {CLUSTER_PAGE}"
            )
        })
        .collect()
}

/// The code block after a mark.
fn marked<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("<!-- test {name} -->\n```sh\n"))?;
    Some(rest.split_once("```")?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_in_documents_exist() {
        let found = unknown("run `cargo xtask test`\nor `cargo xtask dance`.");
        assert_eq!(found, [(2, "`cargo xtask dance` does not exist".to_owned())]);
    }

    /// A reader who copies commands from the README must get the cluster that was tested.
    #[test]
    fn the_readme_shows_tested_commands() {
        let block = |store: &str, command: &str| format!("<!-- test {store} -->\n```sh\n{command}\n```\n");
        let tested: String = STORES.iter().map(|store| block(store, "serve")).collect();
        assert_eq!(untested_clusters(&tested, &tested), Vec::<String>::new());
        let other = block("etcd", "serve") + &block("quorum", "serve --other");
        let found = untested_clusters(&other, &tested);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(found[0].contains("test quorum") && found[1].contains("test zookeeper"));
    }
}
