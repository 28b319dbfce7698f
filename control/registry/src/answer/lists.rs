//! Lists of contexts, subjects and schemas. They show only what the client may read.

use super::access::Act;
use super::call::{Answer, Call};
use super::entry::array;
use crate::limits::MAX_LISTED_SCHEMAS;
use crate::record::value::to_json;
use crate::route::Deleted;
use crate::subject::{self, DEFAULT_CONTEXT, Prefix};

impl Call<'_> {
    pub fn list_contexts(&self) -> Answer {
        let sees_empty_ones = self.may(Act::Read, "");
        let listed = self.state.contexts().filter(|context| {
            let scope = subject::join(&context.name, "");
            &*context.name == DEFAULT_CONTEXT
                || (context.has_record && sees_empty_ones)
                || self
                    .state
                    .subjects_in(&scope)
                    .any(|(subject, _)| self.may(Act::Read, subject))
        });
        self.list(listed.map(|context| &*context.name))
    }

    pub fn list_subjects(&self, prefix: &Prefix) -> Answer {
        let listed = self
            .state
            .subjects_with(prefix.clone())
            .filter(|(subject, versions)| {
                let is_live = versions.iter().rev().any(|version| !version.is_deleted);
                let is_shown = match self.options.deleted {
                    Deleted::Hidden => is_live,
                    Deleted::Included => true,
                    Deleted::Only => !is_live,
                };
                is_shown && self.may(Act::Read, subject)
            });
        self.list(listed.map(|(subject, _)| &**subject))
    }

    pub fn list_schemas(&self, prefix: &Prefix, latest_only: bool) -> Answer {
        let subjects = self
            .state
            .subjects_with(prefix.clone())
            .filter(|(subject, _)| self.may(Act::Read, subject));
        let versions = subjects.flat_map(|(subject, versions)| {
            let is_shown = |version: &_| self.options.deleted.shows(version);
            let first = if latest_only {
                versions.iter().rposition(is_shown).unwrap_or(0)
            } else {
                0
            };
            versions[first..]
                .iter()
                .copied()
                .filter(is_shown)
                .map(move |version| (subject, version))
        });
        let listed = self.page(versions).take(MAX_LISTED_SCHEMAS);
        array(&mut listed.map(|(subject, version)| Ok(to_json(&self.entry(subject, version)?))))
    }
}
