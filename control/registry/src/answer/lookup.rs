//! The search for a client's schema among the versions of a subject.
//!
//! `_schemas` may hold texts that another server has printed. So if the bytes differ, both sides are parsed and printed here.

use std::cell::OnceCell;

use schemas::{Format, Schema, Strictness};

use super::access::{Act, denied};
use super::call::{Answer, Call, Reply};
use crate::content::{Extras, LATEST, Metadata, Reference};
use crate::error::{Code, Refusal};
use crate::parsed::{fingerprint, references};
use crate::route::Draft;
use crate::settings::Config;
use crate::state::Version;
use crate::subject;

/// A client's schema for one subject, parsed when it is first needed.
pub(super) struct Candidate<'a> {
    pub subject: &'a str,
    pub config: Config,
    pub format: Format,
    pub text: &'a str,
    /// Metadata and rules as the client gave them. References have numbers as versions.
    pub extras: Extras,
    pub normalize: bool,
    parsed: OnceCell<Parsed>,
}

pub(super) struct Parsed {
    pub schema: Schema,
    /// The text to store.
    pub text: String,
    fingerprint: u32,
    /// The rule for new schemas that the text breaks. An older server may have accepted it.
    pub fault: Option<String>,
}

impl<'a> Call<'a> {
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

    pub fn candidate<'s>(&self, subject: &'s str, draft: &'s Draft) -> Result<Candidate<'s>, Refusal>
    where
        'a: 's,
    {
        let (mut format, mut text, mut extras) = (draft.format, draft.text.as_str(), draft.extras.clone());
        if text.is_empty() {
            let latest = self
                .state
                .version(subject, LATEST)
                .filter(|_| extras != Extras::default());
            let latest = latest.ok_or_else(|| Code::InvalidSchema.because("Invalid schema: it is empty"))?;
            let content = self.state.content(latest.schema);
            (format, text, extras.references) =
                (content.format, &content.text, content.references().to_vec());
        }
        for reference in &mut extras.references {
            let target = subject::qualify(subject::context_of(subject), &reference.subject);
            let version = self.state.version(&target, reference.version);
            let Some(version) = version.filter(|&version| self.may_read_version(&target, version)) else {
                self.authorize(Act::Read, &target)?;
                return Err(references::invalid(reference, "does not exist"));
            };
            reference.version = version.number;
        }
        let config = self.state.config(subject);
        let normalize = self.options.normalize || config.normalizes();
        if normalize {
            extras.references.sort();
            extras.references.dedup();
        }
        Ok(Candidate {
            subject,
            config,
            format,
            text,
            extras,
            normalize,
            parsed: OnceCell::new(),
        })
    }

    pub fn parsed<'c>(&self, candidate: &'c Candidate<'_>) -> Result<&'c Parsed, Refusal> {
        if let Some(parsed) = candidate.parsed.get() {
            return Ok(parsed);
        }
        let Candidate {
            subject,
            format,
            text,
            extras,
            ..
        } = candidate;
        let parse = |rules| {
            self.parser.parse(
                subject::context_of(subject),
                *format,
                text,
                &extras.references,
                rules,
            )
        };
        let (schema, fault) = match parse(Strictness::New) {
            Ok(schema) => (schema, None),
            Err(refusal) => match parse(Strictness::Stored) {
                Ok(schema) => (schema, Some(refusal.message)),
                Err(_) => return Err(refusal),
            },
        };
        let normalized = schema.normalized_text();
        let fingerprint = fingerprint(&normalized);
        let text = if candidate.normalize {
            normalized
        } else {
            schema.stored_text()
        };
        Ok(candidate.parsed.get_or_init(|| Parsed {
            schema,
            text,
            fingerprint,
            fault,
        }))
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
        for (version, content) in alike {
            let is_same = if has_same_references(content.references()) {
                if *content.text == *parsed.text {
                    Ok(true)
                } else {
                    self.prints_alike(candidate, parsed, version)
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
        Ok(None)
    }

    /// The metadata and the rules of a new version: the client's, else the latest version's, between the config's defaults and overrides.
    pub fn completed_extras(&self, candidate: &Candidate<'_>) -> Extras {
        let Candidate { config, extras, .. } = candidate;
        let latest = self.state.version(candidate.subject, LATEST);
        let latest = latest.map(|version| self.state.content(version.schema).extras());
        let inherited_metadata = || {
            let mut metadata = latest?.metadata.clone()?;
            metadata.properties.remove(Metadata::VERSION);
            Some(metadata)
        };
        let metadata = extras.metadata.clone().or_else(inherited_metadata);
        let rule_set = extras.rule_set.clone().or_else(|| latest?.rule_set.clone());
        let metadata = [
            config.metadata("defaultMetadata"),
            metadata,
            config.metadata("overrideMetadata"),
        ];
        let rule_sets = [
            config.rule_set("defaultRuleSet"),
            rule_set,
            config.rule_set("overrideRuleSet"),
        ];
        Extras {
            references: extras.references.clone(),
            metadata: metadata
                .into_iter()
                .flatten()
                .reduce(|below, above| below.merged(above)),
            rule_set: rule_sets
                .into_iter()
                .flatten()
                .reduce(|below, above| below.merged(above)),
        }
    }

    fn prints_alike(
        &self,
        candidate: &Candidate<'_>,
        parsed: &Parsed,
        version: Version,
    ) -> Result<bool, Refusal> {
        if self.parser.stored_fingerprint(version.schema)? != parsed.fingerprint {
            return Ok(false);
        }
        let stored = self.parser.stored(version.schema)?;
        Ok(parsed.text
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
