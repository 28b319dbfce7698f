//! The parts of a markdown page, as GitHub reads them.

use std::collections::BTreeSet;
use std::path::Path;

pub fn is_page(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "md")
}

/// The lines of a page with their numbers, from 1, and without indentation. The lines of code blocks are empty.
pub fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    (1..).zip(text.lines()).map(move |(number, line)| {
        let line = line.trim();
        let is_fence = line.starts_with("```");
        in_code ^= is_fence;
        (number, if in_code || is_fence { "" } else { line })
    })
}

/// The names by which links reach the headings of a page. Repeated headings get the suffixes `-1`, `-2` and so on.
pub fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for title in prose(text).filter_map(|(_, line)| title(line)) {
        let plain: String = title
            .to_lowercase()
            .replace(' ', "-")
            .chars()
            .filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_'))
            .collect();
        let mut anchor = plain.clone();
        let mut repetitions = 0;
        while !anchors.insert(anchor) {
            repetitions += 1;
            anchor = format!("{plain}-{repetitions}");
        }
    }
    anchors
}

/// The text of a heading. `None`: the line is not a heading.
fn title(line: &str) -> Option<&str> {
    let title = line
        .strip_prefix('#')?
        .trim_start_matches('#')
        .strip_prefix(' ')?;
    Some(title.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// With other anchors than GitHub's, `verify` would accept links that lead nowhere.
    #[test]
    fn headings_have_the_anchors_of_github() {
        let page = "# What does TLS cost?\n## Limits\n```sh\n# a comment\n```\n#no\n### Limits\n## `io_uring` (KIP-848)";
        assert_eq!(
            Vec::from_iter(anchors(page)),
            ["io_uring-kip-848", "limits", "limits-1", "what-does-tls-cost"]
        );
    }
}
