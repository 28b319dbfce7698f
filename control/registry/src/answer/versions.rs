//! Reads of the versions of one subject.

use std::borrow::Cow;

use super::access::Act;
use super::call::{Answer, Call, Reply, subject_not_found, version_not_found};
use crate::error::{Code, Refusal};
use crate::route::Deleted;
use crate::state::Version;

impl Call<'_> {
    pub fn list_versions(&self, subject: &str) -> Answer {
        self.authorize(Act::Read, subject)?;
        self.check_exists(subject)?;
        let versions = self
            .state
            .versions(subject)
            .iter()
            .filter(|version| self.options.deleted.shows(version));
        self.list(versions.map(|version| version.number))
    }

    pub fn version_entry(&self, subject: &str, number: i32) -> Answer {
        let (subject, version) = self.readable_version(subject, number)?;
        let mut entry = self.entry(&subject, version)?;
        // Deserializers get references this way. Other versions keep their stored text for the tools that copy a registry.
        if self.state.referrers_of(&subject, version.number).next().is_some() {
            entry.schema = self.consumer_entry(version.schema)?.schema;
        }
        Ok(Reply::json(&entry))
    }

    pub fn version_text(&self, subject: &str, number: i32) -> Answer {
        let (_, version) = self.readable_version(subject, number)?;
        Ok(Reply::bytes(
            self.schema_entry(version.schema)?.schema.as_bytes().into(),
        ))
    }

    pub fn referenced_by(&self, subject: &str, number: i32) -> Answer {
        self.authorize(Act::Read, subject)?;
        let version = self
            .state
            .version(subject, number)
            .ok_or_else(|| self.missing_version(subject, number))?;
        let is_shown =
            |(subject, version)| self.options.deleted.shows(&version) && self.may(Act::Read, subject);
        let referrers = self.state.referrers_of(subject, version.number);
        let mut ids: Vec<i32> = referrers
            .filter(|&schema| self.state.uses_of(schema).any(is_shown))
            .map(|schema| schema.id)
            .collect();
        ids.sort_unstable();
        ids.dedup();
        self.list(ids.into_iter())
    }

    pub fn latest_with(&self, subject: &str, properties: &[(String, String)]) -> Answer {
        self.authorize(Act::Read, subject)?;
        self.check_exists(subject)?;
        let found = self.state.versions(subject).iter().rfind(|version| {
            let extras = self.state.content(version.schema).extras();
            self.options.deleted.shows(version)
                && properties
                    .iter()
                    .all(|(name, value)| extras.property(name) == Some(value))
        });
        let version = found.ok_or_else(|| Code::SchemaNotFound.because("Schema not found"))?;
        Ok(Reply::json(&self.entry(subject, *version)?))
    }

    /// A subject whose versions are all soft-deleted exists only for requests with `deleted`.
    pub fn check_exists(&self, subject: &str) -> Result<(), Refusal> {
        let exists = self
            .state
            .versions(subject)
            .iter()
            .rev()
            .any(|version| self.is_visible(version));
        if exists {
            Ok(())
        } else {
            Err(subject_not_found(subject))
        }
    }

    pub fn is_visible(&self, version: &Version) -> bool {
        !version.is_deleted || self.options.deleted != Deleted::Hidden
    }

    fn readable_version<'s>(
        &'s self,
        subject: &'s str,
        number: i32,
    ) -> Result<(Cow<'s, str>, Version), Refusal> {
        let found = self.namesakes(subject).find_map(|subject| {
            let version = self
                .state
                .version(&subject, number)
                .filter(|version| self.is_visible(version))?;
            self.may_read_version(&subject, version)
                .then_some((subject, version))
        });
        match found {
            Some(found) => Ok(found),
            None => self
                .authorize(Act::Read, subject)
                .and(Err(self.missing_version(subject, number))),
        }
    }

    fn missing_version(&self, subject: &str, number: i32) -> Refusal {
        self.check_exists(subject)
            .err()
            .unwrap_or_else(|| version_not_found(number))
    }
}
