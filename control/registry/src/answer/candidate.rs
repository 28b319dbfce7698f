//! A client's schema in the light of its subject: with its config, its references, and what it inherits.

use std::cell::OnceCell;

use schemas::{Format, Schema, Strictness};

use super::access::Act;
use super::call::Call;
use crate::content::{Extras, LATEST, Metadata};
use crate::error::{Code, Refusal};
use crate::parsed::{fingerprint, references};
use crate::route::Draft;
use crate::settings::Config;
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
    pub fingerprint: u32,
    /// The rule for new schemas that the text breaks. An older server may have accepted it.
    pub fault: Option<String>,
}

impl<'a> Call<'a> {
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
            Ok(schema) if candidate.config.validates_new_schemas() => {
                let error = schema.check_defaults().err();
                let fault = error.map(|error| {
                    format!(
                        "Invalid {format} schema: {error}. Correct it, or set validateNewSchemas to false in the \
                         subject's config"
                    )
                });
                (schema, fault)
            }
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

    /// The candidate, if the rules for new schemas allow it.
    pub fn parsed_as_new<'c>(&self, candidate: &'c Candidate<'_>) -> Result<&'c Parsed, Refusal> {
        for reference in &candidate.extras.references {
            let target = subject::qualify(subject::context_of(candidate.subject), &reference.subject);
            if self
                .state
                .version(&target, reference.version)
                .is_some_and(|version| version.is_deleted)
            {
                return Err(references::invalid(reference, "is deleted"));
            }
        }
        let parsed = self.parsed(candidate)?;
        parsed
            .fault
            .as_ref()
            .map_or(Ok(parsed), |fault| Err(Code::InvalidSchema.because(fault)))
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
                .reduce(|below, above| Box::new(below.merged(*above))),
            rule_set: rule_sets
                .into_iter()
                .flatten()
                .reduce(|below, above| Box::new(below.merged(*above))),
        }
    }
}
