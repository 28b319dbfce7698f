//! Loads and parses schemas with their references, and keeps a bounded number of them.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;

use reactor::Instant;
use schemas::frame::SchemaKey;
use schemas::{Referenced, Schema, Strictness};

use super::decoder::Side;
use super::entry::{Deleted, Entry, Reference, Version, items, text};
use super::registry::{Registry, escaped};
use crate::{Choice, Error};

/// A guess: more than the versions in the topics of one command, each counted once for each topic.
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

/// A schema as the keys or the values of a topic name it. Another topic may mean another schema by that id: each context of the
/// registry counts its own ids.
#[derive(Clone, Copy)]
pub struct Name<'a> {
    pub topic: &'a str,
    pub side: Side,
    pub key: SchemaKey,
}

#[derive(Default)]
pub struct Catalog {
    /// `:.NAME:`. `None`: the topic's subject selects the context, as it does for a deserializer.
    context: Option<String>,
    kept: RefCell<BTreeMap<String, SchemasOfTopic>>,
}

type SchemasOfTopic = BTreeMap<(Side, SchemaKey), Kept>;

struct Kept {
    schema: Loaded,
    /// False if the registry denies the schema, or has it only in subjects of values.
    may_be_of_keys: bool,
    bytes: usize,
    loaded_at: Instant,
}

impl Catalog {
    pub fn of_context(context: Option<String>) -> Catalog {
        Catalog {
            context,
            kept: RefCell::default(),
        }
    }

    fn find<T>(&self, name: Name<'_>, take: impl FnOnce(&Kept) -> T) -> Option<T> {
        self.kept
            .borrow()
            .get(name.topic)?
            .get(&(name.side, name.key))
            .map(take)
    }

    fn sum(&self, weight: fn(&Kept) -> usize) -> usize {
        self.kept
            .borrow()
            .values()
            .flat_map(BTreeMap::values)
            .map(weight)
            .sum()
    }

    fn retain(&self, keeps: &dyn Fn(Name<'_>, &Kept) -> bool) {
        self.kept.borrow_mut().retain(|topic, schemas| {
            schemas.retain(|&(side, key), kept| keeps(Name { topic, side, key }, kept));
            !schemas.is_empty()
        });
    }

    pub fn get(&self, name: Name<'_>) -> Option<Loaded> {
        self.find(name, |kept| kept.schema.clone())
    }

    pub fn may_be_of_keys(&self, name: Name<'_>) -> bool {
        self.find(name, |kept| kept.may_be_of_keys) == Some(true)
    }

    pub fn failure_count(&self) -> usize {
        self.sum(|kept| kept.schema.is_err().into())
    }

    pub fn is_full(&self) -> bool {
        self.sum(|_| 1) >= SCHEMAS_MAX || self.sum(|kept| kept.bytes) >= BYTES_MAX
    }

    pub fn forget_old_failures(&self) {
        self.retain(&|_, kept| {
            kept.schema.is_ok() || reactor::now().saturating_since(kept.loaded_at) < FAILURE_LIFE
        });
    }

    /// Afterwards [`Catalog::get`] finds the schemas of one record: of its key and its value. A full catalog forgets all others.
    pub async fn load(&self, registry: Registry<'_>, topic: &str, keys: &[(Side, SchemaKey)]) {
        for &(side, key) in keys {
            if self.get(Name { topic, side, key }).is_some() {
                continue;
            }
            if self.is_full() {
                self.retain(&|name, _| name.topic == topic && keys.contains(&(name.side, name.key)));
            }
            let hint = self
                .context
                .clone()
                .unwrap_or_else(|| format!("{topic}-{}", side.word()));
            let parsed = async { parse(registry, &registry.schema(key, &hint).await?).await };
            let parsed = parsed.await;
            let may_be_of_keys = match (&parsed, side, key) {
                (Ok(_), Side::Key, SchemaKey::Id(id)) => !is_only_of_values(registry, id, &hint).await,
                (Err(Error::Registry(error)), ..) => !matches!(error.status, 403 | 404),
                _ => true,
            };
            let (schema, bytes) = match parsed {
                Ok((schema, bytes)) => (Ok(Rc::new(schema)), bytes),
                Err(error) => (Err(error.to_string()), 0),
            };
            let kept = Kept {
                schema,
                may_be_of_keys,
                bytes,
                loaded_at: reactor::now(),
            };
            self.kept
                .borrow_mut()
                .entry(topic.to_owned())
                .or_default()
                .insert((side, key), kept);
        }
    }
}

async fn is_only_of_values(registry: Registry<'_>, id: i32, hint: &str) -> bool {
    let target = format!(
        "/schemas/ids/{id}/versions?deleted=true&subject={}",
        escaped(hint)
    );
    let uses = registry.get(&target).await.unwrap_or_default();
    let uses = items(&uses);
    !uses.is_empty()
        && uses
            .iter()
            .all(|found| text(&found["subject"]).ends_with("-value"))
}

/// The schema, and the bytes of all its texts.
pub async fn parse(registry: Registry<'_>, entry: &Entry) -> Result<(Schema, usize), Error> {
    let texts = referenced(registry, entry).await?;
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
async fn referenced(registry: Registry<'_>, entry: &Entry) -> Result<Vec<(String, String)>, Error> {
    enum Step {
        Load(Reference),
        Finish(String, String),
    }
    let steps_of = |entry: &Entry| {
        let qualified = |reference: &Reference| Reference {
            subject: reference.subject_below(&entry.subject),
            ..reference.clone()
        };
        Vec::from_iter(entry.references.iter().rev().map(qualified).map(Step::Load))
    };
    let mut steps = steps_of(entry);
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
                let below = steps_of(&entry);
                bytes += entry.text.len();
                steps.push(Step::Finish(name, entry.text));
                steps.extend(below);
            }
        }
    }
    Ok(texts)
}
