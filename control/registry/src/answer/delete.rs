//! Deletion. A soft delete hides a version and keeps its id readable. A permanent one follows it, and removes the version.

use super::access::Act;
use super::batch::Batch;
use super::call::{Answer, Call, Reply, subject_not_found, version_not_found};
use super::register::not_permitted;
use crate::error::{Code, Refusal};
use crate::outcome::Action;
use crate::record::{Key, value};
use crate::route::Deletion;
use crate::state::Version;
use crate::subject::{self, DEFAULT_CONTEXT};

impl Call<'_> {
    pub fn delete_version(&self, subject: &str, number: i32, deletion: Deletion) -> Answer {
        let versions = self.deletable_versions(subject)?;
        let version = self
            .state
            .version(subject, number)
            .ok_or_else(|| version_not_found(number))?;
        let Version {
            number,
            schema,
            is_deleted,
            ..
        } = version;
        let refusal =
            |code: Code, fact| code.because(format!("Version {number} of subject '{subject}' {fact}"));
        if deletion == Deletion::Soft && is_deleted {
            return Err(refusal(Code::VersionSoftDeleted, ALREADY_SOFT_DELETED));
        }
        self.check_writable(subject)?;
        self.check_unreferenced(subject, number, deletion, &|_| false)?;
        let key = Key::Schema(subject.into(), number);
        let mut batch = Batch::new(self.state);
        match deletion {
            Deletion::Soft => {
                batch.put(
                    &key,
                    value::write_schema(subject, number, schema.id, self.state.content(schema), true),
                );
            }
            Deletion::Permanent if !is_deleted => {
                return Err(refusal(Code::VersionNotSoftDeleted, NOT_SOFT_DELETED));
            }
            Deletion::Permanent if versions.len() == 1 => self.remove_subject(&mut batch, subject),
            Deletion::Permanent => batch.delete(&key),
        }
        let details = format!(
            "version={number} id={} permanent={}",
            schema.id,
            deletion == Deletion::Permanent
        );
        batch.finish(
            Reply::json(&number),
            Action::DeleteSchemaVersion,
            subject,
            details,
        )
    }

    pub fn delete_subject(&self, subject: &str, deletion: Deletion) -> Answer {
        let versions = self.deletable_versions(subject)?;
        let is_live = versions.iter().any(|version| !version.is_deleted);
        if deletion == Deletion::Soft && !is_live {
            return Err(
                Code::SubjectSoftDeleted.because(format!("Subject '{subject}' {ALREADY_SOFT_DELETED}"))
            );
        }
        self.check_writable(subject)?;
        let affected = versions
            .iter()
            .filter(|version| deletion == Deletion::Permanent || !version.is_deleted);
        let numbers: Vec<i32> = affected.map(|version| version.number).collect();
        for &number in &numbers {
            self.check_unreferenced(subject, number, deletion, &|referrer| referrer == subject)?;
        }
        let mut batch = Batch::new(self.state);
        match deletion {
            Deletion::Soft => {
                // The record replaces an earlier one, so it must cover the versions that only that one has marked.
                let last = versions.last().map_or(0, |version| version.number);
                batch.put(
                    &Key::DeleteSubject(subject.into()),
                    value::write_deleted_version(subject, last),
                );
            }
            Deletion::Permanent if is_live => {
                return Err(
                    Code::SubjectNotSoftDeleted.because(format!("Subject '{subject}' {NOT_SOFT_DELETED}"))
                );
            }
            Deletion::Permanent => self.remove_subject(&mut batch, subject),
        }
        let details = format!(
            "versions={} permanent={}",
            numbers.len(),
            deletion == Deletion::Permanent
        );
        batch.finish(Reply::json(&numbers), Action::DeleteSubject, subject, details)
    }

    pub fn delete_context(&self, name: &str) -> Answer {
        let scope = subject::join(name, "");
        self.authorize(Act::Delete, &scope)?;
        if name == DEFAULT_CONTEXT {
            return Err(not_permitted(&scope, "is the default, and cannot be deleted"));
        }
        if self.state.subjects_in(&scope).next().is_some() {
            return Err(Code::ContextNotEmpty.because(format!(
                "Context '{name}' has subjects, perhaps soft-deleted ones"
            )));
        }
        let reply = Reply {
            status: Some(204),
            ..Reply::default()
        };
        if !self.state.context(name).is_some_and(|context| context.has_record) {
            return Ok(reply);
        }
        let mut batch = Batch::new(self.state);
        batch.delete(&Key::Context(name.into()));
        batch.finish(reply, Action::DeleteContext, &scope, String::new())
    }

    /// Rejects the deletion of a version that another one needs, unless the other's subject `goes_too`. A soft-deleted schema still
    /// decodes records, so it prevents a permanent deletion.
    pub fn check_unreferenced(
        &self,
        subject: &str,
        number: i32,
        deletion: Deletion,
        goes_too: &dyn Fn(&str) -> bool,
    ) -> Result<(), Refusal> {
        let mut uses = self
            .state
            .referrers_of(subject, number)
            .flat_map(|schema| self.state.uses_of(schema));
        match uses.find(|(name, version)| {
            !goes_too(name) && (deletion == Deletion::Permanent || !version.is_deleted)
        }) {
            Some((_, referrer)) => Err(Code::ReferenceExists.because(format!(
                "Version {number} of subject '{subject}' is a reference of the schema with id {}",
                referrer.schema.id
            ))),
            None => Ok(()),
        }
    }

    /// Tombstones for all versions, and for the record that has marked them.
    pub fn remove_versions(&self, batch: &mut Batch<'_>, subject: &str) {
        for version in self.state.versions(subject).iter().rev() {
            batch.delete(&Key::Schema(subject.into(), version.number));
        }
        batch.delete(&Key::DeleteSubject(subject.into()));
    }

    fn remove_subject(&self, batch: &mut Batch<'_>, subject: &str) {
        self.remove_versions(batch, subject);
        // Old servers have accepted an empty name, and the settings under that name are the context's.
        if subject::split(subject).1.is_empty() {
            return;
        }
        if self.state.own_mode(subject).is_some() {
            batch.delete(&Key::Mode(subject.into()));
        }
        if self.state.own_config(subject).is_some() {
            batch.delete(&Key::Config(subject.into()));
        }
    }

    fn deletable_versions(&self, subject: &str) -> Result<&[Version], Refusal> {
        self.authorize(Act::Delete, subject)?;
        match self.state.versions(subject) {
            [] => Err(subject_not_found(subject)),
            versions => Ok(versions),
        }
    }
}

const ALREADY_SOFT_DELETED: &str = "is soft-deleted already. Add permanent=true to delete it permanently";
const NOT_SOFT_DELETED: &str = "must be soft-deleted before it is deleted permanently";
