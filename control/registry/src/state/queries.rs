//! Questions to a [`State`]. Subjects and scopes are qualified names.

use std::ops::Bound;
use std::sync::{Arc, LazyLock};

use super::{Context, SchemaId, State, Version, guid_prefix};
use crate::content::{Content, Guid, LATEST};
use crate::record::Key;
use crate::settings::{ALIAS, Config, DEFAULT_LEVEL, LEVEL, Mode};
use crate::subject::{self, GLOBAL_SCOPE, Prefix};

impl State {
    /// All versions, ascending, including the soft-deleted ones.
    pub(crate) fn versions(&self, subject: &str) -> &[Version] {
        self.subjects.get(subject).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn live_versions(&self, subject: &str) -> impl DoubleEndedIterator<Item = Version> + use<'_> {
        self.versions(subject)
            .iter()
            .copied()
            .filter(|version| !version.is_deleted)
    }

    /// A version by its number, also if it is soft-deleted, or the latest live version.
    pub(crate) fn version(&self, subject: &str, number: i32) -> Option<Version> {
        if number == LATEST {
            return self.live_versions(subject).next_back();
        }
        let versions = self.versions(subject);
        versions
            .binary_search_by_key(&number, |version| version.number)
            .ok()
            .map(|index| versions[index])
    }

    /// The subjects that match `prefix`, in the order of their qualified names.
    pub(crate) fn subjects_with(&self, prefix: Prefix) -> impl Iterator<Item = (&Arc<str>, &[Version])> {
        let start = prefix
            .context
            .as_ref()
            .map(|context| subject::join(context, &prefix.name).into_owned());
        let start = start.unwrap_or_default();
        let rest = self
            .subjects
            .range::<str, _>((Bound::Included(start.as_str()), Bound::Unbounded));
        rest.take_while(move |(subject, _)| subject.starts_with(&start))
            .filter(move |(subject, _)| {
                let (context, name) = subject::split(subject);
                prefix.context.as_ref().is_none_or(|wanted| wanted == context)
                    && name.starts_with(&prefix.name)
            })
            .map(|(subject, versions)| (subject, versions.as_slice()))
    }

    /// The subjects to which the config and the mode of a scope apply.
    pub(crate) fn subjects_in(&self, scope: &str) -> impl Iterator<Item = (&Arc<str>, &[Version])> {
        let (context, name) = subject::split(scope);
        let context = (scope != GLOBAL_SCOPE).then(|| context.to_owned());
        self.subjects_with(Prefix {
            context,
            name: name.to_owned(),
        })
        .take_while(move |(subject, _)| name.is_empty() || ***subject == *scope)
    }

    pub(crate) fn schema(&self, context: &str, id: i32) -> Option<SchemaId> {
        let schema = SchemaId {
            context: *self.context_indexes.get(context)?,
            id,
        };
        self.schemas.contains_key(&schema).then_some(schema)
    }

    /// A `SchemaId` comes only from this state, which cannot change while it is borrowed.
    pub(crate) fn content(&self, schema: SchemaId) -> &Content {
        &self.schemas[&schema]
    }

    pub(crate) fn schemas_with_guid(&self, guid: Guid) -> impl Iterator<Item = SchemaId> {
        let prefix = guid_prefix(guid);
        let rest = self.guids.range((prefix, SchemaId::FIRST)..);
        let alike = rest
            .take_while(move |entry| entry.0 == prefix)
            .map(|entry| entry.1);
        alike.filter(move |&schema| self.content(schema).guid == guid)
    }

    /// The subjects and versions that have the schema, in the order of the subjects.
    pub(crate) fn uses_of(&self, schema: SchemaId) -> impl Iterator<Item = (&str, Version)> {
        static FIRST_NAME: LazyLock<Arc<str>> = LazyLock::new(Arc::default);
        let rest = self.uses.range((schema, FIRST_NAME.clone(), 0)..);
        rest.take_while(move |entry| entry.0 == schema)
            .filter_map(|(_, subject, number)| Some((&**subject, self.version(subject, *number)?)))
    }

    /// The highest version of a subject that has the schema.
    pub(crate) fn use_in(&self, schema: SchemaId, subject: &str) -> Option<(&str, Version)> {
        let name = self.subjects.get_key_value(subject)?.0;
        let (_, _, number) = self
            .uses
            .range((schema, name.clone(), 0)..=(schema, name.clone(), i32::MAX))
            .next_back()?;
        Some((name, self.version(subject, *number)?))
    }

    /// The schemas that refer to a version, by its number or as the latest.
    pub(crate) fn referrers_of(
        &self,
        subject: &str,
        number: i32,
    ) -> impl Iterator<Item = SchemaId> + use<'_> {
        let is_latest = self
            .version(subject, LATEST)
            .is_some_and(|latest| latest.number == number);
        let name = Arc::<str>::from(subject);
        [number]
            .into_iter()
            .chain(is_latest.then_some(LATEST))
            .flat_map(move |number| {
                let last = SchemaId {
                    context: u32::MAX,
                    id: i32::MAX,
                };
                let entries = self
                    .referrers
                    .range((name.clone(), number, SchemaId::FIRST)..=(name.clone(), number, last));
                entries.map(|entry| entry.2)
            })
    }

    pub(crate) fn context(&self, name: &str) -> Option<&Context> {
        Some(&self.contexts[*self.context_indexes.get(name)? as usize])
    }

    pub(crate) fn context_name(&self, schema: SchemaId) -> &str {
        &self.contexts[schema.context as usize].name
    }

    /// In the order of their names, so the default context comes first. Deleted contexts are among them.
    pub(crate) fn contexts(&self) -> impl ExactSizeIterator<Item = &Context> {
        self.context_indexes
            .values()
            .map(|&index| &self.contexts[index as usize])
    }

    pub(crate) fn own_config(&self, scope: &str) -> Option<&Config> {
        self.configs.get(scope)
    }

    /// The effective config: each member from the nearest scope that has it. An alias is not inherited.
    pub(crate) fn config(&self, scope: &str) -> Config {
        let mut config = self.own_config(scope).cloned().unwrap_or_default();
        for outer in outer_scopes(scope)
            .iter()
            .filter_map(|outer| self.own_config(outer))
        {
            for (name, value) in outer.0.iter().filter(|(name, _)| *name != ALIAS) {
                config.0.entry(name).or_insert_with(|| value.clone());
            }
        }
        config.0.entry(LEVEL).or_insert(DEFAULT_LEVEL.into());
        config
    }

    pub(crate) fn own_mode(&self, scope: &str) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    pub(crate) fn mode(&self, scope: &str) -> Mode {
        let outer = outer_scopes(scope).map(|outer| self.own_mode(&outer));
        if outer.contains(&Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        self.own_mode(scope).or(outer[0]).or(outer[1]).unwrap_or_default()
    }

    /// The bytes of the key as other servers have written it.
    pub(crate) fn spellings_of(&self, key: &Key) -> impl Iterator<Item = &[u8]> {
        let rest = self.spellings.range((key.clone(), Box::default())..);
        rest.take_while(move |entry| entry.0 == *key)
            .map(|entry| &*entry.1)
    }

    pub(crate) fn cleared_versions(&self, subject: &str) -> impl Iterator<Item = i32> {
        self.cleared
            .range((subject.into(), 0)..=(subject.into(), i32::MAX))
            .map(|entry| entry.1)
    }
}

/// The nearest first.
fn outer_scopes(scope: &str) -> [std::borrow::Cow<'static, str>; 2] {
    [subject::join(subject::context_of(scope), ""), GLOBAL_SCOPE.into()]
}
