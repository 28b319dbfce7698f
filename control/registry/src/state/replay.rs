//! The replay of `_schemas`, the only change of a [`State`].
//!
//! It checks no rule and expects no order. After compaction a soft delete comes without its registration, a tombstone without its
//! soft delete, and a schema before its references.

use std::sync::Arc;

use super::{Context, SchemaId, State, Version, guid_prefix};
use crate::content::Content;
use crate::known_id::IdChanges;
use crate::naming::Naming;
use crate::parsed::Parser;
use crate::planted::{self, Bug};
use crate::record::value::{self, SchemaValue};
use crate::record::{Key, Unreadable};
use crate::subject;

impl State {
    /// Applies one committed record. A record that cannot be read is counted, and the replay can go on.
    pub fn replay(&mut self, key: &[u8], value: Option<&[u8]>) -> Result<IdChanges, Unreadable> {
        let mut changes = IdChanges::default();
        let applied = self.apply(key, value, &mut changes);
        self.unreadable_records += u64::from(applied.is_err());
        applied.map(|()| changes)
    }

    fn apply(
        &mut self,
        bytes: &[u8],
        value: Option<&[u8]>,
        changes: &mut IdChanges,
    ) -> Result<(), Unreadable> {
        let key = match Key::parse(bytes)? {
            Some(Key::Schema(subject, number)) => Key::Schema(self.shared_name(subject), number),
            Some(key) => key,
            None => return Ok(()),
        };
        if !matches!(key, Key::HighestIds | Key::ClearSubject(_)) && key.to_bytes() != bytes {
            let spelling = (key.clone(), bytes.into());
            match value {
                Some(_) => self.spellings.insert(spelling),
                None => self.spellings.remove(&spelling),
            };
        }
        match (key, value) {
            (Key::Schema(subject, number), value) => {
                self.cleared.remove(&(subject.clone(), number));
                match value {
                    Some(value) => self.put_version(&subject, number, value, changes)?,
                    None => self.remove_version(&subject, number, changes),
                }
            }
            (Key::Config(scope), Some(value)) => _ = self.configs.insert(scope, value::read_config(value)?),
            (Key::Config(scope), None) => _ = self.configs.remove(&scope),
            (Key::Mode(scope), Some(value)) => _ = self.modes.insert(scope, value::read_mode(value)?),
            (Key::Mode(scope), None) => _ = self.modes.remove(&scope),
            (Key::DeleteSubject(subject), Some(value)) => {
                let last = value::read_deleted_version(value)?;
                self.change_versions(&subject, |versions| {
                    let covered = versions.iter_mut().take_while(|version| version.number <= last);
                    covered.for_each(|version| version.is_deleted = true);
                });
            }
            (Key::ClearSubject(scope), Some(_)) => self.clear(&scope, changes),
            (Key::DeleteSubject(_) | Key::ClearSubject(_), None) => {}
            (Key::Context(name), value) => self.open_context(&name).1.has_record = value.is_some(),
            (Key::HighestIds, value) => self.put_highest_ids(value.unwrap_or_default()),
        }
        Ok(())
    }

    fn put_version(
        &mut self,
        subject: &Arc<str>,
        number: i32,
        bytes: &[u8],
        changes: &mut IdChanges,
    ) -> Result<(), Unreadable> {
        let read = value::read_schema(bytes);
        let id = read
            .as_ref()
            .map_or_else(|_| value::read_id(bytes).unwrap_or(0), |value| value.id);
        let (index, context) = self.open_context(subject::context_of(subject));
        context.highest_id = context.highest_id.max(id);
        let SchemaValue {
            content, is_deleted, ..
        } = read?;
        let schema = SchemaId { context: index, id };
        let former = self
            .version(subject, number)
            .filter(|version| version.schema == schema);
        if former.is_none() {
            if self
                .schemas
                .get(&schema)
                .is_some_and(|known| !self.is_same_text(subject, known, &content))
            {
                return Err(Unreadable::new(format!(
                    "id {id} belongs to another schema, which it keeps"
                )));
            }
            self.remove_version(subject, number, changes);
            if !self.schemas.contains_key(&schema) {
                changes.added = Some(schema.known(&content));
                self.add_schema(schema, content);
            }
            self.uses.insert((schema, subject.clone(), number));
        }
        let version = Version {
            number,
            schema,
            is_deleted,
            naming: former.map_or_else(
                || Naming::of(subject, self.content(schema)),
                |former| former.naming,
            ),
        };
        if former.is_none() {
            changes.added_to_group = self.grouped_id(subject, version);
        }
        self.change_versions(subject, |versions| {
            match versions.binary_search_by_key(&number, |v| v.number) {
                Ok(index) => versions[index] = version,
                Err(index) => {
                    // Doubling from four would waste more than a subject with one small schema may take.
                    if versions.len() == versions.capacity() {
                        versions.reserve_exact(versions.len() / 2 + 1);
                    }
                    versions.insert(index, version);
                }
            }
        });
        Ok(())
    }

    /// Confluent's releases print one schema in different ways, and give it the same id.
    fn is_same_text(&self, subject: &str, known: &Content, other: &Content) -> bool {
        let parser = Parser::new(self);
        let printed = |content| {
            Some(
                parser
                    .parse_content(subject::context_of(subject), content)
                    .ok()?
                    .stored_text(),
            )
        };
        known.format == other.format
            && (known.text == other.text || printed(known).is_some_and(|text| Some(text) == printed(other)))
    }

    fn add_schema(&mut self, schema: SchemaId, content: Content) {
        for entry in self.referrer_entries(schema, &content) {
            self.referrers.insert(entry);
        }
        // Only the first is compared: a mirror can give any number of different schemas one guid.
        let first = self
            .schemas_with_guid(content.guid)
            .next()
            .map(|other| &self.schemas[&other]);
        let equal = first.filter(|other| ***other == content).cloned();
        self.guids.insert((guid_prefix(content.guid), schema));
        self.schemas
            .insert(schema, equal.unwrap_or_else(|| Arc::new(content)));
    }

    fn remove_version(&mut self, subject: &Arc<str>, number: i32, changes: &mut IdChanges) {
        let Some(version @ Version { schema, .. }) = self.version(subject, number) else {
            return;
        };
        changes
            .removed_from_groups
            .extend(self.grouped_id(subject, version));
        self.change_versions(subject, |versions| {
            versions.remove(versions.partition_point(|version| version.number < number));
        });
        self.uses.remove(&(schema, subject.clone(), number));
        // Parsed schemas contain their references, and this version may come back with another text.
        *self.cache.get_mut() = Default::default();
        if self.uses_of(schema).next().is_some() {
            return;
        }
        let Some(content) = self.schemas.remove(&schema) else {
            return;
        };
        self.guids.remove(&(guid_prefix(content.guid), schema));
        for entry in self.referrer_entries(schema, &content) {
            self.referrers.remove(&entry);
        }
        changes.removed.push(schema.known(&content));
        if planted::is(Bug::HardDeleteForgetsHighestId) {
            let remaining = self.schemas.keys().rfind(|other| other.context == schema.context);
            self.contexts[schema.context as usize].highest_id = remaining.map_or(0, |other| other.id);
        }
    }

    fn referrer_entries(&self, schema: SchemaId, content: &Content) -> Vec<(Arc<str>, i32, SchemaId)> {
        let context = self.context_name(schema);
        let entries = content.references().iter().map(|reference| {
            let subject = self.shared_name(subject::qualify(context, &reference.subject).into());
            (subject, reference.version, schema)
        });
        entries.collect()
    }

    /// Removes the soft-deleted versions of a subject or a context, or of all contexts if the scope is empty.
    fn clear(&mut self, scope: &str, changes: &mut IdChanges) {
        let scope = if scope.is_empty() {
            subject::GLOBAL_SCOPE
        } else {
            scope
        };
        let mut deleted = Vec::new();
        for (subject, versions) in self.subjects_in(scope) {
            deleted.extend(
                versions
                    .iter()
                    .rev()
                    .filter(|v| v.is_deleted)
                    .map(|v| (subject.clone(), v.number)),
            );
        }
        for (subject, number) in deleted {
            self.remove_version(&subject, number, changes);
            self.cleared.insert((subject, number));
        }
    }

    fn put_highest_ids(&mut self, bytes: &[u8]) {
        // Compaction keeps only this record, also if it is a tombstone of another server.
        self.contexts
            .iter_mut()
            .for_each(|context| context.stored_highest_id = 0);
        self.id_skip = value::read_id_skip(bytes);
        for (name, id) in value::read_highest_ids(bytes) {
            let context = self.open_context(&name).1;
            context.stored_highest_id = id;
            context.highest_id = context.highest_id.max(id);
        }
    }

    fn change_versions(&mut self, subject: &Arc<str>, change: impl FnOnce(&mut Vec<Version>)) {
        let is_live =
            |versions: &[Version]| usize::from(versions.iter().rev().any(|version| !version.is_deleted));
        let versions = self.subjects.entry(subject.clone()).or_default();
        self.live_subject_count -= is_live(versions);
        change(versions);
        self.live_subject_count += is_live(versions);
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
    }

    /// The copy of the name that the state has already, if any.
    fn shared_name(&self, subject: Arc<str>) -> Arc<str> {
        self.subjects
            .get_key_value(&subject)
            .map_or(subject, |(name, _)| name.clone())
    }

    pub(super) fn open_context(&mut self, name: &str) -> (u32, &mut Context) {
        let index = self.context_indexes.get(name).copied().unwrap_or_else(|| {
            let (name, index) = (Arc::<str>::from(name), self.contexts.len() as u32);
            self.context_indexes.insert(name.clone(), index);
            self.contexts.push(Context {
                name,
                highest_id: 0,
                stored_highest_id: 0,
                has_record: false,
            });
            index
        });
        (index, &mut self.contexts[index as usize])
    }
}
