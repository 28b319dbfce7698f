//! `--write` stores a run in the published matrix. The tables and charts of the documents are made from that file alone.

use std::path::PathBuf;

use super::matrix::{self, Entry};
use super::report::put;
use super::{chart, scaling, summary};
use crate::shell::{self, Done};

const MATRIX: &str = "docs/reference/performance.csv";
const DOCUMENT: &str = "docs/reference/performance.md";
const README: &str = "README.md";
/// The end of a generated block of a document.
const END: &str = "<!-- end -->";

pub fn store(entries: Vec<Entry>) -> Done {
    let path = shell::root().join(MATRIX);
    let mut stored = matrix::read(&path)?;
    matrix::merge(&mut stored, entries);
    matrix::write(&path, &stored)?;
    write_documents()
}

/// Names the programs and the machine of the figures.
pub fn describe(machine: String) -> Done {
    let (path, text) = filled(DOCUMENT, &[("machine", machine)])?;
    put(&path, &text)
}

pub fn write_documents() -> Done {
    documents()?.iter().try_for_each(|(path, text)| put(path, text))
}

/// Each file that depends on the matrix, with its text.
fn documents() -> Done<[(PathBuf, String); 4]> {
    let path = shell::root().join(MATRIX);
    let entries = matrix::read(&path)?;
    let headlines = summary::headlines(&entries);
    let blocks = [
        ("headlines", summary::table(&headlines)),
        ("ranges", summary::ranges(&entries)),
    ];
    let blocks_of_readme = [
        ("defaults", summary::of_readme(&headlines, matrix::DEFAULTS)),
        ("fsync", summary::of_readme(&headlines, matrix::BOTH_FSYNC)),
    ];
    Ok([
        filled(DOCUMENT, &blocks)?,
        filled(README, &blocks_of_readme)?,
        (path.with_extension("svg"), chart::svg(&headlines)),
        (path.with_file_name(scaling::CHART), scaling::svg(&entries)),
    ])
}

/// The path of a document, and its text with new contents in these blocks.
fn filled(document: &str, blocks: &[(&str, String)]) -> Done<(PathBuf, String)> {
    let path = shell::root().join(document);
    let text = blocks
        .iter()
        .try_fold(shell::read(&path)?, |text, (name, content)| {
            with_block(&text, name, content)
                .ok_or_else(|| format!("{document} lacks the block `compare {name}`"))
        })?;
    Ok((path, text))
}

fn with_block(text: &str, name: &str, content: &str) -> Option<String> {
    let mark = format!("<!-- compare {name} -->\n");
    let (before, rest) = text.split_once(&mark)?;
    let (_, after) = rest.split_once(END)?;
    Some(format!("{before}{mark}\n{content}\n{END}{after}"))
}

#[cfg(test)]
mod tests {
    use super::super::options::ROUNDS;
    use super::*;

    #[test]
    fn only_text_between_the_marks_is_replaced() {
        let text = "a\n<!-- compare x -->\nold\n<!-- end -->\nb\n<!-- end -->\n";
        assert_eq!(
            with_block(text, "x", "new\n").as_deref(),
            Some("a\n<!-- compare x -->\n\nnew\n\n<!-- end -->\nb\n<!-- end -->\n")
        );
        assert_eq!(with_block("a\n", "x", "new"), None);
    }

    #[test]
    fn the_documents_have_the_figures_of_the_matrix() {
        for (path, text) in documents().expect("the documents") {
            let is_current = shell::read(&path).expect("the file") == text;
            assert!(is_current, "{}: run `cargo xtask fix`", path.display());
        }
    }

    /// Figures of several builds, or of a single round, would look comparable in one table.
    #[test]
    fn the_matrix_has_three_rounds_of_the_build_that_the_document_names() {
        let document = shell::read(&shell::root().join(DOCUMENT)).expect("the document");
        let entries = matrix::read(&shell::root().join(MATRIX)).expect("the matrix");
        assert!(document.contains(&entries[0].build));
        for entry in &entries {
            assert_eq!(entry.build, entries[0].build, "{entry:?}");
            for rounds in [&entry.ringlog_rounds, &entry.rival_rounds] {
                let count = rounds.split_whitespace().count();
                assert!(count == 0 || count >= ROUNDS, "{entry:?}");
            }
        }
        for line in summary::headlines(&entries) {
            assert!(line.entry.ratio.is_some(), "{}: {:?}", line.title(), line.entry);
        }
    }
}
