//! Relative links, which must lead to a file and a heading that exist.

use super::{Finding, markdown};
use std::path::Path;

/// The broken links of `text`, which is the page at `path`.
pub fn broken(path: &Path, text: &str) -> Vec<Finding> {
    targets(text)
        .filter(|(_, target)| !target.contains("://") && !target.starts_with("mailto:"))
        .filter_map(|(line, target)| {
            let missing = missing_part(path, text, target)?;
            Some((line, format!("link to {target}: no such {missing}")))
        })
        .collect()
}

fn missing_part(path: &Path, text: &str, target: &str) -> Option<&'static str> {
    let (file, anchor) = target.split_once('#').unwrap_or((target, ""));
    let linked = path.with_file_name(file);
    let anchors = if file.is_empty() {
        markdown::anchors(text)
    } else if !linked.exists() {
        return Some("file");
    } else if anchor.is_empty() || !markdown::is_page(&linked) {
        return None;
    } else {
        markdown::anchors(&std::fs::read_to_string(linked).unwrap_or_default())
    };
    (!anchors.contains(anchor)).then_some("heading")
}

/// The targets of `[text](target)` outside of code blocks, with the numbers of their lines.
fn targets(text: &str) -> impl Iterator<Item = (usize, &str)> {
    markdown::prose(text).flat_map(|(number, line)| {
        line.split("](")
            .skip(1)
            .filter_map(|rest| rest.split([')', ' ']).next())
            .filter(|target| !target.is_empty())
            .map(move |target| (number, target))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell;

    fn broken_in_readme(text: &str) -> Vec<Finding> {
        broken(&shell::root().join("README.md"), text)
    }

    /// `verify` must find a broken link before a reader does.
    #[test]
    fn links_outside_of_code_are_found() {
        let text = "see [one](a.md) and [two](b.md#part)\n```\n[no](code.md)\n```\n[three](https://x.test/)";
        assert_eq!(
            Vec::from_iter(targets(text)),
            [(1, "a.md"), (1, "b.md#part"), (5, "https://x.test/")]
        );
    }

    #[test]
    fn a_link_needs_its_file() {
        assert_eq!(
            broken_in_readme("[gone](docs/NO_SUCH_FILE.md) [there](Cargo.toml#L1) [far](https://x.test/#a)"),
            [(1, "link to docs/NO_SUCH_FILE.md: no such file".to_owned())]
        );
    }

    /// A heading that is renamed or moved to another page leaves its links behind.
    #[test]
    fn a_link_needs_its_heading() {
        let text = "# Own heading\n[a](#own-heading) [b](docs/reference/configuration.md#configuration)\n\
                    [c](#configuration)\n[d](docs/reference/configuration.md#own-heading)";
        assert_eq!(
            broken_in_readme(text),
            [
                (3, "link to #configuration: no such heading".to_owned()),
                (
                    4,
                    "link to docs/reference/configuration.md#own-heading: no such heading".to_owned()
                )
            ]
        );
    }
}
