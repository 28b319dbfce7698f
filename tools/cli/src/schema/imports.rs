//! Finds the files that a `.proto` file imports, directly or not.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

use schemas::outline;
use types::LeanCollect;

use super::file;
use crate::CliError;

/// The registry's limits for the references of one schema. The bytes are higher, because it may drop comments.
const FILES_MAX: usize = 1_000;
const BYTES_MAX: usize = 64 << 20;

/// The files that Confluent's serializers register no subject for, by their folders.
const BUILT_IN: [(&str, &str); 5] = [
    ("confluent", "meta"),
    ("confluent/type", "decimal variant"),
    ("confluent/types", "decimal"),
    (
        "google/protobuf",
        "any api descriptor duration empty field_mask source_context struct timestamp type wrappers",
    ),
    (
        "google/type",
        "calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month phone_number \
         postal_address quaternion timeofday",
    ),
];

pub struct Import {
    /// The path in the `import` statement.
    pub name: String,
    pub path: PathBuf,
    pub text: String,
}

/// The imports of a text, each once.
pub fn direct(text: &str) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    let mut names = outline::imports(text);
    names.retain(|name| seen.insert(*name));
    names
}

/// All imports of a file, each once and after its own imports. The names in `registered` need no file.
pub fn load(
    root: &Path,
    text: &str,
    folders: &[PathBuf],
    registered: &[&str],
) -> Result<Vec<Import>, CliError> {
    let mut loader = Loader {
        folders,
        finished: registered.iter().map(|name| (*name).to_owned()).lean_collect(),
        open: Vec::new(),
        loaded: Vec::new(),
        bytes: 0,
    };
    loader.load_imports(root, text)?;
    Ok(loader.loaded)
}

struct Loader<'a> {
    folders: &'a [PathBuf],
    finished: BTreeSet<String>,
    /// The files whose imports are being loaded, outermost first.
    open: Vec<String>,
    loaded: Vec<Import>,
    bytes: usize,
}

impl Loader<'_> {
    fn load_imports(&mut self, importer: &Path, text: &str) -> Result<(), CliError> {
        let fault = |reason: String| CliError::Usage(format!("{}: {reason}", importer.display()));
        for name in direct(text) {
            if self.finished.contains(name) || is_built_in(name) {
                continue;
            }
            if let Some(start) = self.open.iter().position(|open| open == name) {
                let cycle = self.open[start..].join(" -> ");
                return Err(fault(format!("the imports form a cycle: {cycle} -> {name}")));
            }
            let path = self.find(name).map_err(fault)?;
            let text = file::read(&path)?;
            self.bytes += text.len();
            if self.open.len() + self.loaded.len() == FILES_MAX || self.bytes > BYTES_MAX {
                return Err(fault(format!(
                    "the imports exceed {FILES_MAX} files or {BYTES_MAX} bytes"
                )));
            }
            self.open.push(name.to_owned());
            self.load_imports(&path, &text)?;
            self.open.pop();
            let name = name.to_owned();
            self.finished.insert(name.clone());
            self.loaded.push(Import { name, path, text });
        }
        Ok(())
    }

    /// As for protoc, the first folder wins. The name becomes a subject, so it must have one spelling, and cannot name a context.
    fn find(&self, name: &str) -> Result<PathBuf, String> {
        let is_plain = |part: &str| matches!(Path::new(part).components().next(), Some(Component::Normal(_)));
        if !name.split('/').all(is_plain) || name.starts_with(":.") {
            return Err(format!(
                "invalid import \"{name}\": expected a relative path without \".\" or \"..\""
            ));
        }
        let mut paths = self.folders.iter().map(|folder| folder.join(name));
        paths.find(|path| path.is_file()).ok_or_else(|| {
            let folders = Vec::from_iter(self.folders.iter().map(|folder| folder.display().to_string()));
            format!(
                "the import \"{name}\" is not in {}: add its folder with --import-path",
                folders.join(" or ")
            )
        })
    }
}

fn is_built_in(name: &str) -> bool {
    let parts = name.strip_suffix(".proto").and_then(|name| name.rsplit_once('/'));
    parts.is_some_and(|(folder, stem)| {
        (BUILT_IN.iter())
            .any(|(known, stems)| *known == folder && stems.split(' ').any(|known| known == stem))
    })
}

#[cfg(test)]
mod tests {
    use schemas::{Format, Schema, Strictness};

    use super::*;

    /// Each file is its name and the names of its imports. The first is the root.
    fn order(files: &[(&str, &[&str])], registered: &[&str]) -> Result<Vec<String>, String> {
        let folder = tempfile::tempdir().unwrap();
        let text =
            |imports: &[&str]| String::from_iter(imports.iter().map(|name| format!("import '{name}';")));
        for (name, imports) in files {
            std::fs::write(folder.path().join(name), text(imports)).unwrap();
        }
        let loaded = load(
            Path::new(files[0].0),
            &text(files[0].1),
            &[folder.path().into()],
            registered,
        );
        Ok(Vec::from_iter(
            loaded
                .map_err(|error| error.to_string())?
                .into_iter()
                .map(|import| import.name),
        ))
    }

    #[test]
    fn a_shared_import_comes_once_and_first() {
        let files: [(&str, &[&str]); 4] = [
            ("root", &["a", "b", "given"]),
            ("a", &["c"]),
            ("b", &["c"]),
            ("c", &["google/type/date.proto"]),
        ];
        assert_eq!(order(&files, &["given"]).unwrap(), ["c", "a", "b"]);
    }

    #[test]
    fn a_cycle_a_missing_file_and_a_path_outside_the_folders_are_named() {
        let error = |files: &[(&str, &[&str])]| order(files, &[]).unwrap_err();
        assert!(error(&[("a", &["b"]), ("b", &["a"])]).contains("cycle: b -> a -> b"));
        assert!(error(&[("a", &["b"]), ("b", &["c"])]).contains("b: the import \"c\" is not in"));
        for name in ["../a", "/a", "./a", "x//a", ""] {
            assert!(error(&[("a", &[name])]).contains("invalid import"), "{name}");
        }
    }

    /// Breaks in production: the command skips a file that the registry lacks. An unused import always passes, so a type is used.
    #[test]
    fn the_registry_has_each_built_in_file() {
        let capitalized = |word: &str| word[..1].to_uppercase() + &word[1..];
        for (folder, stems) in BUILT_IN {
            let package = folder.replace("/types", "/type").replace('/', ".");
            for stem in stems.split(' ') {
                let words = match stem {
                    "descriptor" => "file_options",
                    "wrappers" => "bool_value",
                    "datetime" => "date_time",
                    "dayofweek" => "day_of_week",
                    "latlng" => "lat_lng",
                    "timeofday" => "time_of_day",
                    other => other,
                };
                let name = String::from_iter(words.split('_').map(capitalized));
                let text = format!(
                    "syntax = 'proto3'; import '{folder}/{stem}.proto'; message M {{ {package}.{name} a = 1; }}"
                );
                Schema::parse(Format::Protobuf, &text, &[], Strictness::New).unwrap();
            }
        }
    }
}
