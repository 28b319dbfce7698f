//! Checks that a folder of the engine imports only the folders that `docs/internals/architecture.md` draws below it.

use std::path::Path;

use crate::shell::{self, Done};

const PAGE: &str = "docs/internals/architecture.md";
const SOURCES: &str = "engine/src";

pub fn check() -> Done {
    let page = shell::read(&shell::root().join(PAGE))?;
    let layers = layers(&page);
    let files =
        shell::output(shell::program("git").args(["ls-files", "-co", "--exclude-standard", SOURCES]))?;
    let mut wrong = Vec::new();
    for file in files.lines().filter(|file| shell::root().join(file).exists()) {
        let text = shell::read(&shell::root().join(file))?;
        let found = violations(&layers, &file[SOURCES.len() + 1..], &text);
        wrong.extend(found.into_iter().map(|why| Err(format!("{file}: {why}"))));
    }
    shell::all_of(wrong)
}

/// The rows of the drawing, from the top. Each is `| names | job |`, and the names of one row may not import each other.
fn layers(page: &str) -> Vec<Vec<&str>> {
    let section = page.lines().skip_while(|line| *line != "## The engine's layers");
    let drawing = section.skip_while(|line| !line.starts_with("+-"));
    let rows = drawing.take_while(|line| !line.starts_with("```"));
    rows.filter_map(|row| Some(row.strip_prefix("| ")?.split('|').next()?.trim()))
        .filter(|names| !names.is_empty())
        .map(|names| names.split(", ").collect())
        .collect()
}

/// `file` is relative to the crate's sources.
fn violations(layers: &[Vec<&str>], file: &str, text: &str) -> Vec<String> {
    let module = Path::new(file).with_extension("");
    let module: Vec<&str> = module.iter().filter_map(|part| part.to_str()).collect();
    let row_of = |name: &str| layers.iter().position(|row| row.contains(&name));
    let (own, depth) = (module[0], module.iter().filter(|part| **part != "mod").count());
    let Some(own_row) = row_of(own) else {
        return Vec::from_iter((own != "lib").then(|| format!("{PAGE} has no layer {own}")));
    };
    let to_root = "super::".repeat(depth);
    let mut wrong = Vec::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with("//")) {
        // An indented import may be in a module of tests, where `super` is the file itself.
        let by_parents = line
            .strip_prefix("use ")
            .and_then(|path| path.strip_prefix(&to_root));
        for path in line.split("crate::").skip(1).chain(by_parents) {
            let used = path.split(|c: char| !c.is_alphanumeric() && c != '_').next();
            let used = used.unwrap_or_default();
            if used != own && row_of(used).is_none_or(|row| row <= own_row) {
                wrong.push(format!("`{}` names no layer below {own}", line.trim()));
            }
        }
    }
    wrong
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without this check, the next shortcut would let a parser depend on the log again.
    #[test]
    fn imports_that_do_not_point_down_are_reported() {
        let page = shell::read(&shell::root().join(PAGE)).unwrap();
        let count = |file, text| violations(&layers(&page), file, text).len();
        let down = "//! [`crate::upkeep`]\nuse super::state::State;\nuse crate::segment::Segment;";
        assert_eq!(count("log/read.rs", down), 0);
        for up in [
            "use crate::log::Log;",
            "use crate::{format, log};",
            "use crate::ShardLogs;",
            "use super::super::journal::Journal;",
            "    let log = crate::upkeep::open();",
        ] {
            assert_eq!(count("segment/file.rs", up), 1, "{up}");
        }
        assert_eq!(count("segment/mod.rs", "use super::journal::Journal;"), 1);
        assert_eq!(count("surprise/mod.rs", ""), 1);
    }
}
