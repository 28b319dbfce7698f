//! Commands that the documents show.

use super::Finding;
use crate::shell::{self, Done};

const README: &str = "README.md";
/// `tests/cluster/operations.py` runs its marked commands.
const CLUSTER_PAGE: &str = "docs/operate/cluster.md";
/// The store of the README's cluster example.
const STORE: &str = "quorum";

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
    let fault = untested_cluster(&text(README)?, &text(CLUSTER_PAGE)?);
    Ok(Vec::from_iter(fault))
}

/// Reports a cluster example in the README that is missing, or differs from the tested one in docs/operate/cluster.md.
fn untested_cluster(readme: &str, cluster_page: &str) -> Option<String> {
    let tested = marked(cluster_page, STORE);
    let differs = tested.is_none() || marked(readme, STORE) != tested;
    differs.then(|| format!("<!-- test {STORE} --> marks different commands in {README} and {CLUSTER_PAGE}"))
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
        let readme = block(STORE, "serve");
        let tested = block("etcd", "serve --etcd") + &readme;
        assert_eq!(untested_cluster(&readme, &tested), None);
        let changed = untested_cluster(&block(STORE, "serve --other"), &tested);
        assert!(changed.is_some_and(|fault| fault.contains("test quorum")));
        assert!(untested_cluster("", &tested).is_some());
        assert!(untested_cluster("", "").is_some());
    }
}
