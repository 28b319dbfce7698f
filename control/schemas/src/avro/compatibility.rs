//! Whether a reader can read what a writer wrote, with the verdicts of Java's `SchemaCompatibility`.
//! Each message ends with Java's name for its kind, which users know from Confluent's answers.

use std::collections::BTreeMap;

use super::name::Name;
use super::path::{Path, shown};
use super::types::{Enum, Field, Kind, Named, Record, TypeId, Types, Union};
use crate::Incompatibility;

/// Types inside each other. Through names, a chain can be much deeper than the text of its schema.
/// A nullable record takes three levels. Unoptimised, all levels fit into 1 MiB, half of an ordinary stack.
const DEPTH_MAX: usize = 1_000;
/// Pairs of types, fields, aliases and symbols. Two unions of 1,000 renamed records need a million.
const STEPS_MAX: usize = 4_000_000;
/// A message costs about as much time as this many steps.
const STEPS_PER_MESSAGE: usize = 100;
const FINDINGS_MAX: usize = 100;
const SYMBOLS_SHOWN_MAX: usize = 8;

pub(super) fn check(
    readers: &Types,
    reader: TypeId,
    writers: &Types,
    writer: TypeId,
) -> Vec<Incompatibility> {
    let (verdicts, fitted, path, findings) = Default::default();
    let mut comparison = Comparison {
        readers,
        writers,
        verdicts,
        fitted,
        path,
        findings,
        depth: 0,
        steps: 0,
    };
    comparison.reads(reader, writer);
    if comparison.steps > STEPS_MAX {
        let message = "the schemas are too large or nested too deeply to compare".to_owned();
        return vec![Incompatibility {
            path: "/".to_owned(),
            message,
        }];
    }
    comparison.findings
}

/// The state of the compatibility check for a pair of records.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    InProgress,
    /// In progress, and met again inside itself. There it counts as compatible, which ends the recursion.
    Assumed,
    Fits,
    Fails,
}

/// A method that returns `false` has added a finding, unless a limit is reached.
struct Comparison<'a> {
    readers: &'a Types,
    writers: &'a Types,
    verdicts: BTreeMap<(TypeId, TypeId), Verdict>,
    /// The pairs with [`Verdict::Fits`], oldest first.
    fitted: Vec<(TypeId, TypeId)>,
    path: Path<'a>,
    findings: Vec<Incompatibility>,
    depth: usize,
    steps: usize,
}

impl<'a> Comparison<'a> {
    fn reads(&mut self, reader: TypeId, writer: TypeId) -> bool {
        self.steps += if self.depth == DEPTH_MAX { STEPS_MAX } else { 1 };
        if self.steps > STEPS_MAX {
            return false;
        }
        self.depth += 1;
        let verdict = self.compare(reader, writer);
        self.depth -= 1;
        verdict
    }

    fn compare(&mut self, reader_id: TypeId, writer_id: TypeId) -> bool {
        let (reader, writer) = (&self.readers[reader_id].kind, &self.writers[writer_id].kind);
        match (reader, writer) {
            (_, Kind::Union(union)) => {
                self.steps += union.branches.len();
                let mut fits = true;
                for branch in &union.branches {
                    fits &= self.reads(reader_id, *branch);
                }
                fits
            }
            (Kind::Union(union), _) => self
                .any_branch_reads(union, writer_id)
                .unwrap_or_else(|| self.mismatch(reader, writer, "MISSING_UNION_BRANCH")),
            _ if !self.corresponds(reader, writer) => {
                let is_renamed = reader.keyword() == writer.keyword();
                self.mismatch(
                    reader,
                    writer,
                    if is_renamed {
                        "NAME_MISMATCH"
                    } else {
                        "TYPE_MISMATCH"
                    },
                )
            }
            (Kind::Array(read), Kind::Array(written)) | (Kind::Map(read), Kind::Map(written)) => {
                self.reads(*read, *written)
            }
            (Kind::Fixed(_, read), Kind::Fixed(_, written)) if read != written => self.report(&|| {
                format!("the reader's fixed has {read} bytes, the writer's {written} (FIXED_SIZE_MISMATCH)")
            }),
            (Kind::Enum(_, read), Kind::Enum(_, written)) => self.symbols(read, written),
            (Kind::Record(named, read), Kind::Record(_, written)) => {
                self.records((reader_id, writer_id), &named.name, read, written)
            }
            _ => true,
        }
    }

    fn records(&mut self, pair: (TypeId, TypeId), name: &Name, reader: &'a Record, writer: &Record) -> bool {
        match self.verdicts.get_mut(&pair) {
            Some(Verdict::Fits) => return true,
            Some(Verdict::Fails) => {
                return self.report(&|| format!("the record {} is incompatible", shown(&name.0)));
            }
            Some(open) => {
                *open = Verdict::Assumed;
                return true;
            }
            None => {}
        }
        self.verdicts.insert(pair, Verdict::InProgress);
        self.steps += reader.fields.len();
        let fitted_before = self.fitted.len();
        let mut fits = true;
        for field in &reader.fields {
            fits &= self.field(field, writer);
        }
        if fits {
            self.verdicts.insert(pair, Verdict::Fits);
            self.fitted.push(pair);
        } else if self.verdicts.insert(pair, Verdict::Fails) == Some(Verdict::Assumed) {
            // The pairs inside it may have fitted only because of the wrong assumption.
            for inner in self.fitted.drain(fitted_before..) {
                self.verdicts.remove(&inner);
            }
        }
        fits
    }

    /// Whether the types match, apart from what is inside them.
    fn corresponds(&mut self, reader: &Kind, writer: &Kind) -> bool {
        self.steps += 1;
        match (reader, writer) {
            (Kind::Long, Kind::Int)
            | (Kind::Float, Kind::Int | Kind::Long)
            | (Kind::Double, Kind::Int | Kind::Long | Kind::Float)
            | (Kind::String, Kind::Bytes)
            | (Kind::Bytes, Kind::String) => true,
            _ if reader.keyword() != writer.keyword() => false,
            _ => reader
                .named()
                .zip(writer.named())
                .is_none_or(|(read, written)| self.names(read, written)),
        }
    }

    /// Namespaces count only in aliases.
    fn names(&mut self, reader: &Named, writer: &Named) -> bool {
        let is_writer = |alias: &String| Name::resolve(alias, reader.name.namespace()).0 == writer.name.0;
        self.steps += reader.aliases.len();
        reader.name.simple() == writer.name.simple()
            || (self.steps <= STEPS_MAX && reader.aliases.iter().any(is_writer))
    }

    /// `None` if no branch corresponds. If some do and fail, their findings name the fields inside them.
    fn any_branch_reads(&mut self, union: &Union, writer: TypeId) -> Option<bool> {
        let findings_before = self.findings.len();
        let mut verdict = None;
        // The branch of the same name nearly always fits, which saves a scan for each of the writer's branches.
        let namesake = union.positions.get(&self.writers[writer].kind.label()).copied();
        let others = (0..union.branches.len()).filter(|position| Some(*position) != namesake);
        for position in namesake.into_iter().chain(others) {
            let branch = union.branches[position];
            if self.corresponds(&self.readers[branch].kind, &self.writers[writer].kind) {
                if self.reads(branch, writer) {
                    self.findings.truncate(findings_before);
                    return Some(true);
                }
                verdict = Some(false);
            }
        }
        verdict
    }

    fn field(&mut self, field: &'a Field, writer: &Record) -> bool {
        self.steps += field.aliases.len();
        let names =
            std::iter::once(&field.name).chain(field.aliases.iter().filter(|alias| **alias != field.name));
        let mut written = names.filter_map(|name| writer.field(name));
        self.path.push(&field.name);
        let verdict = match (written.next(), written.next()) {
            (Some(written), None) => self.reads(field.type_id, written.type_id),
            (Some(first), Some(second)) => self.report(&|| {
                let [name, first, second] = [field, first, second].map(|field| shown(&field.name));
                format!(
                    "the reader's field \"{name}\" matches both \"{first}\" and \"{second}\" of the writer"
                )
            }),
            (None, _) if field.default.is_some() => true,
            (None, _) => self.report(&|| {
                format!(
                    "the reader's field \"{}\" has no default, and the writer lacks it \
                     (READER_FIELD_MISSING_DEFAULT_VALUE)",
                    shown(&field.name)
                )
            }),
        };
        self.path.pop();
        verdict
    }

    fn symbols(&mut self, reader: &Enum, writer: &Enum) -> bool {
        if reader.default.is_some() {
            return true;
        }
        self.steps += writer.symbols.len();
        let missing = writer
            .symbols
            .iter()
            .filter(|symbol| !reader.positions.contains_key(*symbol));
        let missing: Vec<String> = missing
            .take(SYMBOLS_SHOWN_MAX)
            .map(|symbol| shown(symbol))
            .collect();
        missing.is_empty()
            || self.report(&|| {
                let missing = missing.join(", ");
                format!("the reader's enum has no default and lacks {missing} (MISSING_ENUM_SYMBOLS)")
            })
    }

    fn mismatch(&mut self, reader: &Kind, writer: &Kind, kind: &str) -> bool {
        let (readers, writers) = (self.readers, self.writers);
        self.report(&|| {
            let (reader, writer) = (reader.describe(readers), writer.describe(writers));
            format!("the reader's {reader} cannot read the writer's {writer} ({kind})")
        })
    }

    fn report(&mut self, message: &dyn Fn() -> String) -> bool {
        if self.findings.len() < FINDINGS_MAX {
            self.steps += STEPS_PER_MESSAGE;
            self.findings.push(Incompatibility {
                path: self.path.to_string(),
                message: message(),
            });
        }
        false
    }
}
