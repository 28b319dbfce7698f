//! The registration of a schema.

use super::access::{Act, denied};
use super::batch::Batch;
use super::call::{Answer, Call, Reply};
use super::candidate::{Candidate, Parsed};
use super::entry::Entry;
use crate::content::{Content, LATEST, Metadata};
use crate::error::{Code, Refusal};
use crate::limits::MAX_CONTEXTS;
use crate::outcome::Action;
use crate::record::{Key, value};
use crate::route::{Draft, Tagging};
use crate::settings::Mode;
use crate::state::Version;
use crate::subject::{self, DEFAULT_CONTEXT};

/// A version that is about to be written.
pub(super) struct Addition {
    pub number: i32,
    pub id: i32,
    pub content: Content,
}

impl Call<'_> {
    pub fn register(&self, subject: &str, draft: &Draft) -> Answer {
        // A serializer registers all that its schema refers to. If those versions exist, the permission for its own subject is enough.
        let may_register = self.may(Act::Register, subject);
        if !may_register && !self.is_subject_referenced_for(Act::Register, subject) {
            return Err(denied(Act::Register, subject));
        }
        subject::check_subject(subject)?;
        if draft.tagging == Tagging::Edit {
            return Err(no_tagging(
                "schemaTagsToAdd and schemaTagsToRemove are not supported",
            ));
        }
        let candidate = self.candidate(subject, draft)?;
        if let Some(version) = self.registered_version(&candidate, draft)?
            && (may_register || self.is_referenced_for(Act::Register, vec![(subject, version.number)]))
        {
            return Ok(Reply::json(&Entry {
                subject: None,
                ..self.entry(subject, version)?
            }));
        }
        self.authorize(Act::Register, subject)?;
        self.check_writable(subject)?;
        let latest = self.state.version(subject, LATEST);
        if draft.tagging == Tagging::Propagate
            && !draft.text.is_empty()
            && latest.is_some_and(|latest| self.state.content(latest.schema).may_have_tags())
        {
            return Err(no_tagging(
                "The latest version has tags, and propagateSchemaTags is not supported",
            ));
        }
        let addition = match (self.state.mode(subject), draft.id) {
            (Mode::Import, Some(id)) => self.import(&candidate, id, draft.version)?,
            (Mode::Import, None) => {
                return Err(not_permitted(
                    subject,
                    "is in IMPORT mode, so the request needs an id",
                ));
            }
            (_, Some(_)) => {
                return Err(not_permitted(
                    subject,
                    "is not in IMPORT mode, so the request must not have an id",
                ));
            }
            (_, None) => self.evolve(&candidate, draft.version)?,
        };
        self.authorize_content(subject, &addition.content)?;
        self.add(subject, &addition, self.parsed(&candidate)?)
    }

    /// The live version that the request repeats.
    fn registered_version(
        &self,
        candidate: &Candidate<'_>,
        draft: &Draft,
    ) -> Result<Option<Version>, Refusal> {
        let number = match draft.version {
            Some(LATEST) => Some(
                self.state
                    .version(candidate.subject, LATEST)
                    .map_or(0, |latest| latest.number),
            ),
            number => number,
        };
        let is_eligible = |version: &Version| {
            !version.is_deleted
                && number.is_none_or(|number| number == version.number)
                && draft.id.is_none_or(|id| id == version.schema.id)
        };
        if draft.id.is_some() {
            self.find_with(candidate, &candidate.extras, &is_eligible)
        } else if candidate.config.adds_extras() {
            // New defaults or overrides make a new version of the same text.
            self.find_with(candidate, &self.completed_extras(candidate), &is_eligible)
        } else {
            self.find(candidate, &is_eligible)
        }
    }

    /// The next version of the subject, if it is valid and compatible.
    fn evolve(&self, candidate: &Candidate<'_>, wanted_number: Option<i32>) -> Result<Addition, Refusal> {
        let subject = candidate.subject;
        let parsed = self.parsed_as_new(candidate)?;
        let number = self.next_number(subject)?;
        if wanted_number.is_some_and(|wanted| wanted != LATEST && wanted != number) {
            return Err(Code::InvalidSchema
                .because(format!("Invalid version: the subject's next version is {number}")));
        }
        let mut extras = self.completed_extras(candidate);
        let latest = self
            .state
            .version(subject, LATEST)
            .map(|version| self.state.content(version.schema).extras());
        let numbered = if candidate.extras.metadata.is_some() {
            None
        } else {
            latest
        };
        if wanted_number.is_some()
            || numbered
                .into_iter()
                .chain([&extras])
                .any(|it| it.property(Metadata::VERSION).is_some())
        {
            extras
                .metadata
                .get_or_insert_default()
                .properties
                .insert(Metadata::VERSION.into(), number.to_string());
        }
        let reasons =
            self.incompatibilities(candidate, &extras, self.state.live_versions(subject).collect())?;
        if !reasons.is_empty() {
            return Err(Code::Incompatible.because(format!(
                "The schema is incompatible with an earlier schema of subject '{subject}' under {}: {}",
                candidate.config.level(),
                reasons.join("; ")
            )));
        }
        let deleted_twin = self.find_with(candidate, &extras, &|version| version.is_deleted)?;
        // The id stands for the text that it has, in whichever way that was printed.
        let deleted_twin =
            deleted_twin.map(|version| (version.schema.id, self.state.content(version.schema)));
        if let Some((id, known)) = deleted_twin.filter(|(_, known)| *known.extras() == extras) {
            return Ok(Addition {
                number,
                id,
                content: known.duplicate(),
            });
        }
        let content = Content::new(candidate.format, &parsed.text, extras);
        Ok(Addition {
            number,
            id: self.id_for(subject::context_of(subject), &content)?,
            content,
        })
    }

    fn add(&self, subject: &str, addition: &Addition, parsed: &Parsed) -> Answer {
        let Addition {
            number,
            id,
            ref content,
        } = *addition;
        let mut batch = Batch::new(self.state);
        let name = subject::context_of(subject);
        let context = self.state.context(name);
        if context.is_none() && self.state.contexts().len() >= MAX_CONTEXTS {
            return Err(Code::InvalidSubject
                .because(format!("Invalid subject: the limit is {MAX_CONTEXTS} contexts")));
        }
        if name != DEFAULT_CONTEXT && !context.is_some_and(|context| context.has_record) {
            batch.put(&Key::Context(name.into()), value::write_context(name));
        }
        batch.put(
            &Key::Schema(subject.into(), number),
            value::write_schema(subject, number, id, content, false),
        );
        // As in Confluent's server, the new version replaces soft-deleted ones with its id. It comes first, so the id never vanishes.
        for old in self
            .state
            .versions(subject)
            .iter()
            .filter(|old| old.is_deleted && old.schema.id == id)
        {
            if old.number < number && self.state.referrers_of(subject, old.number).next().is_none() {
                batch.delete(&Key::Schema(subject.into(), old.number));
            }
        }
        let mut entry = Entry::of(content);
        (entry.id, entry.version) = (Some(id), Some(number));
        self.respell(&mut entry, &parsed.schema);
        batch.finish(
            Reply::json(&entry),
            Action::RegisterSchema,
            subject,
            format!("version={number} id={id}"),
        )
    }

    /// The id that the content has in the context, or else a new one.
    fn id_for(&self, context: &str, content: &Content) -> Result<i32, Refusal> {
        let mut same_guid = self.state.schemas_with_guid(content.guid);
        match same_guid
            .find(|&it| self.state.context_name(it) == context && self.state.content(it) == content)
        {
            Some(schema) => Ok(schema.id),
            None => successor(self.state.highest_taken_id(context), "id of the context"),
        }
    }

    pub fn next_number(&self, subject: &str) -> Result<i32, Refusal> {
        successor(
            self.state.versions(subject).last().map_or(0, |last| last.number),
            "version of the subject",
        )
    }

    pub fn check_writable(&self, scope: &str) -> Result<(), Refusal> {
        match self.state.mode(scope) {
            Mode::ReadOnly | Mode::ReadOnlyOverride => Err(not_permitted(scope, "is in read-only mode")),
            Mode::ReadWrite | Mode::Import => Ok(()),
        }
    }
}

pub(super) fn not_permitted(scope: &str, reason: &str) -> Refusal {
    Code::OperationNotPermitted.because(match subject::split(scope) {
        (context, "") => format!("Context '{context}' {reason}"),
        _ => format!("Subject '{scope}' {reason}"),
    })
}

/// Rules for encryption find their fields by tags, so a registration must not succeed without them.
fn no_tagging(reason: &str) -> Refusal {
    Code::OperationNotPermitted.because(format!(
        "{reason}: write the tags into the schema (confluent:tags, or Protobuf's confluent.field_meta), or into metadata.tags"
    ))
}

/// Only an import can bring a number this far.
fn successor(highest: i32, what: &str) -> Result<i32, Refusal> {
    let exhausted = || {
        Code::OperationNotPermitted.because(format!(
            "The highest {what} is {highest}, and there is no higher one"
        ))
    };
    highest.checked_add(1).ok_or_else(exhausted)
}
