//! Finds the files that a schema imports, among its references and the built-in files.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::{Budget, MAX_IMPORT_DEPTH, excerpt};
use super::model::File;
use super::{builtin, source};
use crate::{Referenced, Strictness};

/// An imported file.
pub(super) struct Import {
    pub name: String,
    pub file: File,
    /// The file is the built-in one of `google/protobuf/`.
    pub is_well_known: bool,
}

/// The files `names` and all that they import, each once, and dependencies first.
pub(super) fn load(
    names: &[String],
    references: &[Referenced<'_>],
    strictness: Strictness,
    budget: &mut Budget,
) -> Result<Vec<Import>, String> {
    // Of two references with one name, the later is nearer to the schema.
    let texts = references
        .iter()
        .map(|reference| (reference.name, reference.text))
        .collect();
    let mut loader = Loader {
        texts,
        strictness,
        budget,
        chain: Vec::new(),
        seen: BTreeSet::new(),
        loaded: Vec::new(),
    };
    names.iter().try_for_each(|name| loader.load(name))?;
    Ok(loader.loaded)
}

struct Loader<'a> {
    texts: BTreeMap<&'a str, &'a str>,
    strictness: Strictness,
    budget: &'a mut Budget,
    /// The files whose imports are being loaded, outermost first.
    chain: Vec<String>,
    seen: BTreeSet<String>,
    loaded: Vec<Import>,
}

impl Loader<'_> {
    fn load(&mut self, name: &str) -> Result<(), String> {
        if !self.seen.insert(name.to_owned()) {
            let Some(start) = self.chain.iter().position(|open| open == name) else {
                return Ok(());
            };
            let circle: Vec<_> = self.chain[start..].iter().map(|open| excerpt(open)).collect();
            return Err(format!(
                "the imports form a circle: {} -> {}",
                circle.join(" -> "),
                excerpt(name)
            ));
        }
        if self.chain.len() == MAX_IMPORT_DEPTH {
            return Err(format!(
                "imports are nested deeper than {MAX_IMPORT_DEPTH} levels"
            ));
        }
        let Some(import) = self.open(name)? else {
            return Ok(());
        };
        self.chain.push(name.to_owned());
        for inner in &import.file.imports {
            self.load(inner)?;
        }
        self.chain.pop();
        self.loaded.push(*import);
        Ok(())
    }

    fn open(&mut self, name: &str) -> Result<Option<Box<Import>>, String> {
        let import = |file, is_well_known| {
            Some(Box::new(Import {
                name: name.to_owned(),
                file,
                is_well_known,
            }))
        };
        if let Some(file) = builtin::well_known(name) {
            return Ok(import(file, true));
        }
        let file = match self.texts.get(name) {
            Some(text) => Some(source::read(text, self.budget)),
            None => builtin::common(name, self.budget),
        };
        match (file, self.strictness) {
            (Some(Ok(file)), _) => Ok(import(file, false)),
            (Some(Err(reason)), _) => Err(format!("import {}: {reason}", excerpt(name))),
            // Confluent accepts an import without a reference if no field needs it.
            (None, Strictness::Stored) => Ok(None),
            (None, Strictness::New) => Err(format!(
                "import {} is not built in, and the schema has no reference with this name",
                excerpt(name)
            )),
        }
    }
}
