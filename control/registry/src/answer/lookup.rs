//! The search for a client's schema among the versions of a subject.
//!
//! `_schemas` may hold texts that another server has printed. So if the bytes differ, both sides are parsed and printed here.

use schemas::{Format, Schema, Strictness};

use super::access::{Act, denied};
use super::call::{Answer, Call, Reply};
use super::candidate::{Candidate, Parsed};
use crate::content::{Extras, Metadata, Reference};
use crate::error::{Code, Refusal};
use crate::parsed::fingerprint;
use crate::route::Draft;
use crate::state::Version;
use crate::subject;

impl Call<'_> {
    pub fn look_up(&self, subject: &str, draft: &Draft) -> Answer {
        let may_read = self.may(Act::Read, subject);
        if !may_read && !self.is_subject_referenced_for(Act::Read, subject) {
            return Err(denied(Act::Read, subject));
        }
        for name in self
            .namesakes(subject)
            .filter(|name| self.check_exists(name).is_ok())
        {
            let found = self
                .candidate(&name, draft)
                .and_then(|candidate| self.find(&candidate, &|version| self.is_visible(version)));
            match found {
                Ok(Some(version)) if self.may_read_version(&name, version) => {
                    return Ok(Reply::json(&self.entry(&name, version)?));
                }
                // Another context may lack the references.
                Err(refusal) if name == subject => return Err(refusal),
                _ => {}
            }
        }
        self.authorize(Act::Read, subject)?;
        self.check_exists(subject)?;
        Err(Code::SchemaNotFound.because("Schema not found"))
    }

    /// The highest eligible version that has the schema: as the client gave it, or else with what a registration would add.
    pub fn find(
        &self,
        candidate: &Candidate<'_>,
        is_eligible: &dyn Fn(&Version) -> bool,
    ) -> Result<Option<Version>, Refusal> {
        if let Some(version) = self.find_with(candidate, &candidate.extras, is_eligible)? {
            return Ok(Some(version));
        }
        let completed = self.completed_extras(candidate);
        if completed == candidate.extras {
            Ok(None)
        } else {
            self.find_with(candidate, &completed, is_eligible)
        }
    }

    pub fn find_with(
        &self,
        candidate: &Candidate<'_>,
        extras: &Extras,
        is_eligible: &dyn Fn(&Version) -> bool,
    ) -> Result<Option<Version>, Refusal> {
        let versions = self
            .state
            .versions(candidate.subject)
            .iter()
            .rev()
            .filter(|version| is_eligible(version));
        let alike = versions
            .map(|&version| (version, self.state.content(version.schema)))
            .filter(|(version, content)| {
                content.format == candidate.format
                    && has_same_annotations(extras, content.extras(), version.number)
            });
        let has_same_references = |stored: &[Reference]| {
            stored == extras.references || (candidate.normalize && is_same_set(stored, &extras.references))
        };
        // Serializers repeat their request, and some texts only the server that stored them can parse.
        let mut identical = alike
            .clone()
            .filter(|(_, content)| *content.text == *candidate.text);
        if let Some((version, _)) = identical.find(|(_, content)| has_same_references(content.references())) {
            return Ok(Some(version));
        }
        let parsed = self.parsed(candidate)?;
        for (version, content) in alike.clone() {
            let is_same = if has_same_references(content.references()) {
                if *content.text == *parsed.text {
                    Ok(true)
                } else {
                    self.prints_as(candidate, &parsed.text, parsed.fingerprint, version)
                }
            } else if extras.references.is_empty() && candidate.format == Format::Avro {
                self.resolves_to(parsed, version)
            } else {
                Ok(false)
            };
            match is_same {
                Ok(true) => return Ok(Some(version)),
                Err(refusal) if refusal.code != Code::InvalidSchema => return Err(refusal),
                // A version that cannot be parsed is not the client's schema, which can.
                Ok(false) | Err(_) => {}
            }
        }
        let same_references = alike.filter(|(_, content)| has_same_references(content.references()));
        let versions: Vec<Version> = same_references.map(|(version, _)| version).collect();
        if let Some(version) = self.find_with_maps(candidate, parsed, &versions) {
            return Ok(Some(version));
        }
        self.find_former(candidate, parsed, versions.into_iter())
    }

    /// The first of `versions` that differs from the client's Protobuf schema only in declaring the entries of maps, or in not doing so.
    /// Clients look up and copy the text that they have got by its id.
    fn find_with_maps(
        &self,
        candidate: &Candidate<'_>,
        parsed: &Parsed,
        versions: &[Version],
    ) -> Option<Version> {
        if candidate.format != Format::Protobuf {
            return None;
        }
        let with_maps = |schema: &Schema| schema.text_with_maps().unwrap_or_else(|| schema.stored_text());
        let mut alike = (versions.iter().copied())
            .filter(|version| self.parser.stored_fingerprint(version.schema).ok() == Some(parsed.fingerprint))
            .peekable();
        alike.peek()?;
        let text = with_maps(&parsed.schema);
        alike.find(|version| {
            self.parser
                .stored(version.schema)
                .is_ok_and(|stored| with_maps(&stored) == text)
        })
    }

    /// The first of `versions` that has the text which ringlog 0.3.0 stored for the client's Protobuf schema.
    fn find_former(
        &self,
        candidate: &Candidate<'_>,
        parsed: &Parsed,
        versions: impl Iterator<Item = Version>,
    ) -> Result<Option<Version>, Refusal> {
        let mut versions = versions.peekable();
        let Some(text) = versions.peek().and_then(|_| parsed.schema.former_text()) else {
            return Ok(None);
        };
        let (context, references) = (
            subject::context_of(candidate.subject),
            &candidate.extras.references,
        );
        let normalized =
            match self
                .parser
                .parse(context, candidate.format, &text, references, Strictness::Stored)
            {
                Ok(former) => former.normalized_text(),
                Err(refusal) if refusal.code != Code::InvalidSchema => return Err(refusal),
                Err(_) => return Ok(None),
            };
        let print = fingerprint(&normalized);
        let text = if candidate.normalize { normalized } else { text };
        for version in versions {
            match self.prints_as(candidate, &text, print, version) {
                Ok(true) => return Ok(Some(version)),
                Err(refusal) if refusal.code != Code::InvalidSchema => return Err(refusal),
                Ok(false) | Err(_) => {}
            }
        }
        Ok(None)
    }

    fn prints_as(
        &self,
        candidate: &Candidate<'_>,
        text: &str,
        fingerprint: u32,
        version: Version,
    ) -> Result<bool, Refusal> {
        if self.parser.stored_fingerprint(version.schema)? != fingerprint {
            return Ok(false);
        }
        let stored = self.parser.stored(version.schema)?;
        Ok(text
            == if candidate.normalize {
                stored.normalized_text()
            } else {
                stored.stored_text()
            })
    }

    /// Java's generated classes carry their Avro schema in one piece, also if it was registered with references.
    fn resolves_to(&self, parsed: &Parsed, version: Version) -> Result<bool, Refusal> {
        Ok(self.parser.stored(version.schema)?.resolved_text() == Some(parsed.schema.stored_text()))
    }
}

/// Compares metadata and rules. The property `confluent:version` counts only if the client gives it.
fn has_same_annotations(given: &Extras, stored: &Extras, number: i32) -> bool {
    let has_same_version = match (
        given.property(Metadata::VERSION),
        stored.property(Metadata::VERSION),
    ) {
        (None, None) => return given.metadata == stored.metadata && given.rule_set == stored.rule_set,
        (None, Some(_)) => true,
        (Some(given), Some(stored)) => given == stored,
        (Some(given), None) => given.parse() == Ok(number),
    };
    let empty = Metadata::default();
    let [given_metadata, stored_metadata] =
        [given, stored].map(|extras| extras.metadata.as_deref().unwrap_or(&empty));
    has_same_version
        && given.rule_set == stored.rule_set
        && given_metadata.is_same_unversioned(stored_metadata)
}

fn is_same_set(stored: &[Reference], sorted: &[Reference]) -> bool {
    let mut stored: Vec<&Reference> = stored.iter().collect();
    stored.sort();
    stored.dedup();
    stored.into_iter().eq(sorted)
}
