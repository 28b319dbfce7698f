//! Checks the records of another server's `_schemas` before this registry takes them over.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use schemas::Strictness;
use types::LeanSort;

use crate::content::{LATEST, RuleSet};
use crate::error::Refusal;
use crate::limits::MAX_BATCH_BYTES;
use crate::parsed::Parser;
use crate::record::{Key, value};
use crate::settings::Config;
use crate::state::{Counts, State, Version};
use crate::subject::{self, GLOBAL_SCOPE};

/// Bounds the findings about records, for a topic that is no registry's at all.
const RECORD_FINDINGS_MAX: usize = 10_000;
/// Confluent's server sets this property when it has encrypted the `sensitive` ones.
const ENCRYPTED_PROPERTY: &str = "__enc__";
const NO_KEY_REGISTRY: &str =
    "its rules encrypt data, and serializers need /dek-registry for that, which ringlog lacks";

/// A replay that also keeps what went wrong.
#[derive(Default)]
pub struct Inspection {
    state: State,
    record_count: u64,
    /// By the bytes of the key. A later record replaces a finding, as compaction would.
    of_records: BTreeMap<Vec<u8>, Finding>,
    omitted_count: u64,
    /// The scopes that have had a config.
    configured: BTreeSet<String>,
}

#[derive(Clone, Debug)]
pub struct Report {
    pub record_count: u64,
    pub counts: Counts,
    pub findings: Vec<Finding>,
    /// Findings about records beyond the limit of the list.
    pub omitted_count: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub impact: Impact,
    pub offset: Option<i64>,
    pub subject: Option<String>,
    pub version: Option<i32>,
    pub id: Option<i32>,
    pub message: String,
}

/// The effect of a finding on clients once ringlog serves the schemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Impact {
    /// Clients would get other answers than from their current registry.
    Serve,
    /// Clients get the text, but ringlog cannot parse it: it decodes no record, and compares no new version with it.
    Decode,
    /// A new version that is like the latest one would be rejected.
    Evolve,
    /// No client stops.
    Warning,
}

impl Impact {
    pub const fn name(self) -> &'static str {
        match self {
            Impact::Serve => "serve",
            Impact::Decode => "decode",
            Impact::Evolve => "evolve",
            Impact::Warning => "warning",
        }
    }
}

impl Finding {
    /// A finding about the topic as a whole.
    pub fn new(impact: Impact, message: impl Into<String>) -> Finding {
        Finding {
            impact,
            offset: None,
            subject: None,
            version: None,
            id: None,
            message: message.into(),
        }
    }
}

impl Inspection {
    /// Takes the next committed record.
    pub fn replay(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) {
        self.record_count += 1;
        let replayed = catch_unwind(AssertUnwindSafe(|| self.state.replay(key, value)));
        let skipped = |reason: &dyn std::fmt::Display| {
            Finding::new(Impact::Serve, format!("the record is skipped: {reason}"))
        };
        let finding = match replayed {
            Ok(Ok(_)) if Key::is_association(key) => Some(Finding::new(
                Impact::Serve,
                "associations are not served, so serializers fall back to their subject name strategy",
            )),
            Ok(Ok(_)) => None,
            Ok(Err(unreadable)) => Some(skipped(&unreadable)),
            Err(_) => Some(skipped(&"its replay has failed")),
        };
        let (subject, version) = match Key::parse(key) {
            Ok(Some(Key::Schema(subject, number))) => (Some(subject), Some(number)),
            Ok(Some(Key::Config(scope))) => {
                self.configured.insert(scope.to_string());
                (Some(scope), None)
            }
            Ok(Some(Key::Mode(scope) | Key::DeleteSubject(scope))) => (Some(scope), None),
            _ => (None, None),
        };
        // Records without a key do not replace each other.
        let place = if key.is_empty() {
            offset.to_be_bytes().to_vec()
        } else {
            key.to_vec()
        };
        self.of_records.remove(&place);
        let Some((finding, value)) = finding.zip(value) else {
            return;
        };
        if self.of_records.len() == RECORD_FINDINGS_MAX {
            self.omitted_count += 1;
            return;
        }
        let finding = Finding {
            offset: Some(offset),
            subject: subject
                .filter(|name| !name.is_empty())
                .map(|name| name.to_string()),
            version,
            id: version.and_then(|_| value::read_id(value)),
            ..finding
        };
        self.of_records.insert(place, finding);
    }

    /// Parses every version, as requests would.
    pub fn finish(self) -> Report {
        let mut findings = Vec::from_iter(self.of_records.into_values());
        findings.lean_sort_by_key(|finding| finding.offset);
        let state = &self.state;
        for (subject, versions) in state.subjects_in(GLOBAL_SCOPE) {
            for &version in versions {
                let found = catch_unwind(AssertUnwindSafe(|| of_version(state, subject, version)));
                let found =
                    found.unwrap_or_else(|_| vec![Finding::new(Impact::Decode, "the parser has failed")]);
                findings.extend(found.into_iter().map(|finding| Finding {
                    subject: Some(subject.to_string()),
                    version: Some(version.number),
                    id: Some(version.schema.id),
                    ..finding
                }));
            }
        }
        for scope in &self.configured {
            let found = state.own_config(scope).into_iter().flat_map(of_config);
            findings.extend(found.map(|finding| Finding {
                subject: (!scope.is_empty()).then(|| scope.clone()),
                ..finding
            }));
        }
        findings.lean_sort_by_key(|finding| finding.impact);
        Report {
            record_count: self.record_count,
            counts: state.counts(),
            findings,
            omitted_count: self.omitted_count,
        }
    }
}

fn of_version(state: &State, subject: &str, version: Version) -> Vec<Finding> {
    let extras = state.content(version.schema).extras();
    let mut findings = Vec::new();
    if extras.property(ENCRYPTED_PROPERTY).is_some() {
        let message =
            "its sensitive metadata is encrypted with the old server's secret, and is served encrypted";
        findings.push(Finding::new(Impact::Serve, message));
    }
    if extras.rule_set.as_deref().is_some_and(RuleSet::encrypts) {
        findings.push(Finding::new(Impact::Serve, NO_KEY_REGISTRY));
    }
    let is_latest = state.version(subject, LATEST) == Some(version);
    match Parser::new(state).stored(version.schema) {
        Err(refusal) => findings.push(Finding::new(Impact::Decode, refusal.message)),
        Ok(_) if is_latest => findings.extend(
            of_successor(state, subject, version)
                .unwrap_or_else(|refusal| Some(Finding::new(Impact::Evolve, refusal.message))),
        ),
        Ok(_) => {}
    }
    findings
}

/// Applies the rules for a new version to the latest one.
fn of_successor(state: &State, subject: &str, latest: Version) -> Result<Option<Finding>, Refusal> {
    subject::check_subject(subject)?;
    let (content, config) = (state.content(latest.schema), state.config(subject));
    let bytes = value::write_schema(subject, latest.number, latest.schema.id, content, false).len();
    if bytes > MAX_BATCH_BYTES {
        let message =
            format!("its record has {bytes} bytes, and the limit for a new one is {MAX_BATCH_BYTES}");
        return Ok(Some(Finding::new(Impact::Evolve, message)));
    }
    let (parser, context) = (Parser::new(state), subject::context_of(subject));
    let new = parser.parse(
        context,
        content.format,
        &content.text,
        content.references(),
        Strictness::New,
    )?;
    if config.level() != "NONE"
        && let Some(reason) = new
            .reads(&*parser.stored(latest.schema)?, config.policy())
            .first()
    {
        let message = format!("it does not pass the compatibility check against itself: {reason}");
        return Ok(Some(Finding::new(Impact::Evolve, message)));
    }
    // Confluent's server has the same rule, so the takeover changes nothing.
    let error = new
        .check_defaults()
        .err()
        .filter(|_| config.validates_new_schemas());
    Ok(error.map(|error| {
        Finding::new(
            Impact::Warning,
            format!("the next version must correct a default: {error}"),
        )
    }))
}

fn of_config(config: &Config) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut rule_sets = ["defaultRuleSet", "overrideRuleSet"]
        .into_iter()
        .filter_map(|name| config.rule_set(name));
    if rule_sets.any(|rules| rules.encrypts()) {
        findings.push(Finding::new(Impact::Serve, format!("config: {NO_KEY_REGISTRY}")));
    }
    if config.flag("validateFields") == Some(true) {
        findings.push(Finding::new(
            Impact::Warning,
            "config: validateFields has no effect",
        ));
    }
    findings
}
