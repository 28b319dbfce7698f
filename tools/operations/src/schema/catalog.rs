//! Loads and parses schemas with their references, and keeps a bounded number of them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;

use reactor::Instant;
use schemas::frame::SchemaKey;
use schemas::{Referenced, Schema, Strictness};

use super::entry::{Deleted, Entry, Reference, Version, items, text};
use super::registry::{Registry, escaped};
use crate::Error;

/// A guess: more than the versions in the topics of one command.
const SCHEMAS_MAX: usize = 1024;
/// Limit for the total size of the cached schema texts. A parsed schema takes several times as much.
const BYTES_MAX: usize = 4 << 20;
/// Direct and indirect references of one schema, and their bytes.
const REFERENCES_MAX: usize = 1000;
const REFERENCED_BYTES_MAX: usize = 32 << 20;
/// A failed lookup is remembered this long. Then the registry is asked again: it may have got the schema, or
/// a leader.
const FAILURE_LIFE: Duration = Duration::from_secs(30);

/// A schema, or the reason why it cannot be used.
pub type Loaded = Result<Rc<Schema>, String>;

#[derive(Default)]
pub struct Catalog(RefCell<BTreeMap<SchemaKey, Kept>>);

struct Kept {
    schema: Loaded,
    /// False if the registry denies the schema, or has it only in subjects of values.
    may_be_of_keys: bool,
    bytes: usize,
    loaded_at: Instant,
}

impl Catalog {
    pub fn get(&self, key: SchemaKey) -> Option<Loaded> {
        self.0.borrow().get(&key).map(|kept| kept.schema.clone())
    }

    pub fn may_be_of_keys(&self, key: SchemaKey) -> bool {
        self.0.borrow().get(&key).is_some_and(|kept| kept.may_be_of_keys)
    }

    pub fn failure_count(&self) -> usize {
        self.0
            .borrow()
            .values()
            .filter(|kept| kept.schema.is_err())
            .count()
    }

    pub fn is_full(&self) -> bool {
        let all = self.0.borrow();
        all.len() >= SCHEMAS_MAX || all.values().map(|kept| kept.bytes).sum::<usize>() >= BYTES_MAX
    }

    pub fn forget_old_failures(&self) {
        let is_recent = |kept: &Kept| reactor::now().saturating_since(kept.loaded_at) < FAILURE_LIFE;
        self.0
            .borrow_mut()
            .retain(|_, kept| kept.schema.is_ok() || is_recent(kept));
    }

    /// Afterwards [`Catalog::get`] finds all `keys`, which are those of one record. A full catalog forgets all others.
    pub async fn load(&self, registry: Registry<'_>, context: &str, keys: &[SchemaKey]) {
        for key in keys {
            if self.get(*key).is_some() {
                continue;
            }
            if self.is_full() {
                self.0.borrow_mut().retain(|key, _| keys.contains(key));
            }
            let parsed = async { parse(registry, &registry.schema(*key, context).await?, context).await };
            let parsed = parsed.await;
            let may_be_of_keys = match (&parsed, *key) {
                (Ok(_), id @ SchemaKey::Id(_)) => !is_only_of_values(registry, id, context).await,
                (Err(Error::Registry(error)), _) => !matches!(error.status, 403 | 404),
                _ => true,
            };
            let (schema, bytes) = match parsed {
                Ok((schema, bytes)) => (Ok(Rc::new(schema)), bytes),
                Err(error) => (Err(error.to_string()), 0),
            };
            let loaded_at = reactor::now();
            self.0.borrow_mut().insert(
                *key,
                Kept {
                    schema,
                    may_be_of_keys,
                    bytes,
                    loaded_at,
                },
            );
        }
    }
}

async fn is_only_of_values(registry: Registry<'_>, id: SchemaKey, context: &str) -> bool {
    let target = format!(
        "/schemas/ids/{id}/versions?deleted=true&subject={}",
        escaped(context)
    );
    let uses = registry.get(&target).await.unwrap_or_default();
    let uses = items(&uses);
    !uses.is_empty()
        && uses
            .iter()
            .all(|found| text(&found["subject"]).ends_with("-value"))
}

/// The schema, and the bytes of all its texts. Only the context of `subject` counts.
pub async fn parse(registry: Registry<'_>, entry: &Entry, subject: &str) -> Result<(Schema, usize), Error> {
    let texts = referenced(registry, entry, subject).await?;
    let references = Vec::from_iter(texts.iter().map(|(name, text)| Referenced { name, text }));
    let schema = guarded(|| Schema::parse(entry.format, &entry.text, &references, Strictness::Stored));
    let schema = schema.map_err(|why| Error::Schema(format!("the registered schema is invalid: {why}")))?;
    Ok((
        schema,
        entry.text.len() + texts.iter().map(|(_, text)| text.len()).sum::<usize>(),
    ))
}

/// Users choose schemas and records, and the console runs in the broker: a panic must end only this one conversion.
pub fn guarded<T, E: ToString>(work: impl FnOnce() -> Result<T, E>) -> Result<T, String> {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(_) => Err("internal error".to_owned()),
    }
}

/// The names and texts of all references, dependencies first. Each name counts once, which also ends a circle.
async fn referenced(
    registry: Registry<'_>,
    entry: &Entry,
    subject: &str,
) -> Result<Vec<(String, String)>, Error> {
    enum Step {
        Load(Reference),
        Finish(String, String),
    }
    let steps_of = |entry: &Entry, parent: &str| {
        let qualified = |reference: &Reference| Reference {
            subject: reference.subject_below(parent),
            ..reference.clone()
        };
        Vec::from_iter(entry.references.iter().rev().map(qualified).map(Step::Load))
    };
    let mut steps = steps_of(entry, subject);
    let (mut names, mut texts, mut bytes) = (BTreeSet::new(), Vec::new(), 0);
    while let Some(step) = steps.pop() {
        match step {
            Step::Finish(name, text) => texts.push((name, text)),
            Step::Load(reference) if !names.insert(reference.name.clone()) => {}
            Step::Load(_) if names.len() > REFERENCES_MAX || bytes > REFERENCED_BYTES_MAX => {
                return Err(Error::Schema(format!(
                    "the schema refers to more than {REFERENCES_MAX} schemas or {REFERENCED_BYTES_MAX} bytes"
                )));
            }
            Step::Load(Reference {
                name,
                subject,
                version,
            }) => {
                let version = if version > 0 {
                    Version::Number(version)
                } else {
                    Version::Latest
                };
                let entry = registry.version(&subject, version, Deleted::Included).await?;
                let below = steps_of(&entry, &subject);
                bytes += entry.text.len();
                steps.push(Step::Finish(name, entry.text));
                steps.extend(below);
            }
        }
    }
    Ok(texts)
}
