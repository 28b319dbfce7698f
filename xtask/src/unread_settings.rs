//! Finds settings that are parsed but never used. The broker must read each field of the typed views (`control/config/src`), or
//! `docs/reference/configuration.md` promises an effect that does not exist. A test beside the views checks that each property reaches a
//! view.
//!
//! The compiler cannot warn because the fields are public. So this searches the sources for reads such as `config.log.idle_ms`. Other types
//! may have a field of the same name. Then only reads through a name of the view count: a field or function of its type, a parameter, or a
//! variable that is assigned from one of these.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::shell::{self, Done};

const VIEWS: &str = "control/config/src";
/// Only the files of the views contain this text, not the rest of their folder.
const PARSING: &str = " reader.";
/// The engine's configuration for each log, made from the views.
const LOG_CONFIG: &str = "engine/src/log/config.rs";

pub fn check() -> Done {
    let root = shell::root();
    let (views, mut readers): (Vec<_>, Vec<_>) = sources(&root.join("control"))?
        .into_iter()
        .partition(|(path, _)| path.starts_with(root.join(VIEWS)));
    for folder in ["broker", "net/src/tls", "net/src/http"] {
        readers.extend(sources(&root.join(folder))?);
    }
    let views = views.into_iter().filter(|(_, text)| text.contains(PARSING));
    let mut unread = unread(&texts(views), &texts(readers));
    let log = shell::read(&root.join(LOG_CONFIG))?;
    unread.extend(self::unread(&[log], &texts(sources(&root.join("engine/src"))?)));
    if unread.is_empty() {
        return Ok(());
    }
    Err(format!(
        "parsed but never used: {}. Use each field, or document in {VIEWS}/section that its property has no effect",
        unread.join(", ")
    ))
}

fn texts(files: impl IntoIterator<Item = (PathBuf, String)>) -> Vec<String> {
    files.into_iter().map(|(_, text)| text).collect()
}

/// Path and text of the Rust files below a folder, without tests.
fn sources(folder: &Path) -> Done<Vec<(PathBuf, String)>> {
    let wrong = |why| format!("{}: {why}", folder.display());
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).map_err(wrong)? {
        let path = entry.map_err(wrong)?.path();
        let is_test = path
            .file_stem()
            .is_some_and(|name| name == "tests" || name == "sim");
        if is_test {
            continue;
        }
        if path.is_dir() {
            found.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = shell::read(&path)?;
            found.push((path, text));
        }
    }
    Ok(found)
}

/// Public fields in `views` that no text in `readers` reads, as `View::field`.
fn unread(views: &[String], readers: &[String]) -> Vec<String> {
    let views: Vec<Vec<&str>> = views.iter().map(|text| tokens(text)).collect();
    let readers: Vec<Vec<&str>> = readers.iter().map(|text| tokens(text)).collect();
    let mut unread = Vec::new();
    for (view, fields) in views.iter().flat_map(|file| structs(file)) {
        let mut known = BTreeSet::new();
        for file in views.iter().chain(&readers) {
            known.extend(
                typed_names(file, view)
                    .filter(|name| name.is_public)
                    .map(|name| name.word),
            );
        }
        let mut missing: BTreeSet<&str> = fields.into_iter().collect();
        for file in &readers {
            let mut names = known.clone();
            names.extend(typed_names(file, view).map(|name| name.word));
            add_variables(file, &mut names);
            missing.retain(|field| !is_read(file, field, &names));
        }
        unread.extend(missing.into_iter().map(|field| format!("{view}::{field}")));
    }
    unread
}

/// Public structs with the names of their public fields.
fn structs<'a>(file: &[&'a str]) -> Vec<(&'a str, Vec<&'a str>)> {
    let starts = (0..file.len()).filter(|at| file[*at..].starts_with(&["pub", "struct"]));
    let mut found = Vec::new();
    for at in starts {
        let Some(open) = (at..file.len()).find(|at| matches!(file[*at], "{" | ";" | "(")) else {
            continue;
        };
        if file[open] != "{" {
            continue;
        }
        let body = &file[open..closing(file, open)];
        let fields = body
            .windows(3)
            .filter(|words| words[0] == "pub" && words[2] == ":");
        found.push((file[at + 2], fields.map(|words| words[1]).collect()));
    }
    found
}

struct TypedName<'a> {
    word: &'a str,
    /// Whether the name is visible in other files.
    is_public: bool,
}

/// Fields, parameters and functions whose type names the view: `config: Arc<View>`, `fn config(&self) -> Ref<View>`.
fn typed_names<'a>(file: &'a [&'a str], view: &'a str) -> impl Iterator<Item = TypedName<'a>> {
    let is_part_of_type =
        |word: &str| matches!(word, "&" | "<" | "::" | "mut" | "'") || word.starts_with(char::is_alphabetic);
    (0..file.len())
        .filter(move |at| file[*at] == view)
        .filter_map(move |at| {
            let start = (0..at).rev().find(|at| !is_part_of_type(file[*at]))?;
            match file[start] {
                ":" => Some(TypedName {
                    word: file[start.checked_sub(1)?],
                    is_public: matches!(file[start.checked_sub(2)?], "pub" | ")"),
                }),
                "->" => {
                    let open = opening(file, start.checked_sub(1)?)?;
                    Some(TypedName {
                        word: file[open.checked_sub(1)?],
                        is_public: true,
                    })
                }
                _ => None,
            }
        })
}

/// `let limits = &node.config.requests;`: the variable means the same as the last name of its expression.
fn add_variables<'a>(file: &[&'a str], names: &mut BTreeSet<&'a str>) {
    for at in (0..file.len()).filter(|at| file[*at] == "let") {
        let Some(&[word, "="]) = file.get(at + 1..at + 3) else {
            continue;
        };
        let end = (at..file.len()).find(|at| file[*at] == ";").unwrap_or(file.len());
        if let Some(last) = end.checked_sub(1).and_then(|last| value_name(file, last))
            && names.contains(last)
        {
            names.insert(word);
        }
    }
}

/// Methods that return a reference to their receiver, or a copy.
const TRANSPARENT: [&str; 6] = ["as_ref", "borrow", "clone", "deref", "get", "load"];

/// Name of the field, variable or function whose value ends at `at`.
fn value_name<'a>(file: &[&'a str], mut at: usize) -> Option<&'a str> {
    loop {
        match file[at] {
            "?" => at = at.checked_sub(1)?,
            ")" => {
                at = opening(file, at)?.checked_sub(1)?;
                if TRANSPARENT.contains(&file[at]) {
                    at = at.checked_sub(2)?;
                }
            }
            name => return Some(name),
        }
    }
}

/// Whether the file contains `NAME.field` for one of the names.
fn is_read(file: &[&str], field: &str, names: &BTreeSet<&str>) -> bool {
    (2..file.len()).any(|at| {
        file[at] == field
            && file[at - 1] == "."
            && file.get(at + 1) != Some(&"(")
            && value_name(file, at - 2).is_some_and(|name| names.contains(name))
    })
}

/// Index of the bracket that closes the one at `open`.
fn closing(file: &[&str], open: usize) -> usize {
    let mut depth = 0usize;
    for (at, word) in file.iter().enumerate().skip(open) {
        match *word {
            "{" | "(" | "[" => depth += 1,
            "}" | ")" | "]" => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return at;
        }
    }
    file.len()
}

/// Index of the bracket that opens the one at `close`.
fn opening(file: &[&str], close: usize) -> Option<usize> {
    let mut depth = 0usize;
    (0..=close).rev().find(|at| {
        match file[*at] {
            "}" | ")" | "]" => depth += 1,
            "{" | "(" | "[" => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0
    })
}

/// Words and punctuation of Rust source, without comments, strings and the test module at the end.
fn tokens(text: &str) -> Vec<&str> {
    let text = text.split("#[cfg(test)]\nmod ").next().unwrap_or(text);
    let mut found = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if first == '"' {
            end_of_text(rest)
        } else if is_word(first) {
            rest.find(|c| !is_word(c)).unwrap_or(rest.len())
        } else if rest.starts_with("::") || rest.starts_with("->") {
            2
        } else {
            first.len_utf8()
        };
        let (token, behind) = rest.split_at(length);
        if !token.starts_with("//") && first != '"' {
            found.push(token);
        }
        // a character such as '"' does not start a string
        let behind_quote = behind.strip_prefix("\"'").filter(|_| token == "'");
        rest = behind_quote.unwrap_or(behind).trim_start();
    }
    found
}

fn end_of_text(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.char_indices().skip(1).find(|(_, character)| {
        let ends = *character == '"' && !is_escaped;
        is_escaped = *character == '\\' && !is_escaped;
        ends
    });
    end.map_or(text.len(), |(at, _)| at + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIEW: &str = "
        pub struct BrokerConfig { pub log: LogUpkeep, pub rack: Option<String>, settings: Settings }
        /// How often.
        pub struct LogUpkeep { pub idle_ms: u64, /** Planted. */ pub planted_ms: u64 }";

    fn unread_by(reader: &str) -> Vec<String> {
        unread(&[VIEW.to_owned()], &[reader.to_owned()])
    }

    /// Breaks in production: an operator could set a documented limit that has no effect.
    #[test]
    fn unread_fields_are_reported() {
        let reader = "pub struct Node { pub config: Arc<BrokerConfig> }
            fn f(node: &Node) { wait(node.config.log.idle_ms); node.config.rack.clone() }";
        assert_eq!(unread_by(reader), ["LogUpkeep::planted_ms"]);
        for no_read in [
            "// config.log.planted_ms",
            "fn g() { print(\"config.log.planted_ms\") }",
            "fn g(segment: &Segment) { segment.planted_ms }",
            "fn g(config: &BrokerConfig) { config.log.planted_ms() }",
            "#[cfg(test)]\nmod tests { fn g() { config.log.planted_ms } }",
        ] {
            assert_eq!(
                unread_by(&format!("{reader}\n{no_read}")),
                ["LogUpkeep::planted_ms"],
                "{no_read}"
            );
        }
    }

    #[test]
    fn reads_through_any_name_of_the_view_are_found() {
        let others = "fn f(config: &BrokerConfig) { config.log.idle_ms + config.rack }";
        for read in [
            "fn g(shard: &Shard) { shard.node.config.log\n.planted_ms }",
            "fn g(upkeep: &LogUpkeep) { upkeep.planted_ms }",
            "fn g(shard: &Shard) { let all = &shard.config.log; let quote = '\"'; all.planted_ms }",
            "fn upkeep(&self, now: u64) -> Rc<LogUpkeep> { x } fn g(&self) { self.upkeep(f(1)).planted_ms }",
            "struct A { upkeep: RefCell<LogUpkeep> } fn g(&self) { self.upkeep.borrow().planted_ms }",
        ] {
            assert_eq!(
                unread_by(&format!("{others}\n{read}")),
                Vec::<String>::new(),
                "{read}"
            );
        }
    }
}
