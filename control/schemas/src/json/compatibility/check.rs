//! The check of one pair of nodes. The same rules give the verdict and, later, its reasons.

use std::fmt;

use super::comparison::{Comparison, Pair};
use crate::Policy;
use crate::json::graph::{Counts, Graph, NodeId};
use crate::json::place::{shortened, step};

pub(super) struct Check<'c, 'g> {
    pub comparison: &'c mut Comparison<'g>,
    pub readers: &'g Graph,
    pub writers: &'g Graph,
    pub pair: Pair,
    purpose: Purpose,
    failed: bool,
    findings: Vec<(String, Finding)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Finds the verdict at this position of the comparison. It keeps no message.
    Decide {
        position: usize,
        depth: usize,
    },
    Explain,
}

pub(super) enum Finding {
    Reason(String),
    /// The reasons are those of this inner pair.
    Inside(Pair),
}

impl<'c, 'g> Check<'c, 'g> {
    /// Returns whether the pair failed, and the findings with their paths from the pair.
    pub fn run(
        comparison: &'c mut Comparison<'g>,
        pair: Pair,
        purpose: Purpose,
    ) -> (bool, Vec<(String, Finding)>) {
        let (readers, writers) = comparison.graphs(pair);
        let mut check = Check {
            comparison,
            readers,
            writers,
            pair,
            purpose,
            failed: false,
            findings: Vec::new(),
        };
        check.shapes();
        (check.failed, check.findings)
    }

    /// Whether an inner pair fits. The answer alone does not fail this check.
    pub fn fits(&mut self, reader: NodeId, writer: NodeId) -> bool {
        self.pair_fits(Pair {
            reader,
            writer,
            ..self.pair
        })
    }

    pub fn pair_fits(&mut self, pair: Pair) -> bool {
        match self.purpose {
            Purpose::Decide { position, depth } => self.comparison.assume(pair, Some(position), depth),
            Purpose::Explain => self.comparison.settle(pair),
        }
    }

    /// Fails unless the inner pair at `path` fits.
    pub fn require(&mut self, path: &[&str], reader: NodeId, writer: NodeId) {
        let decided = self.failed && !self.explains();
        if !decided && !self.fits(reader, writer) {
            self.failed = true;
            self.note(
                path,
                Finding::Inside(Pair {
                    reader,
                    writer,
                    ..self.pair
                }),
            );
        }
    }

    pub fn fail(&mut self, path: &[&str], reason: fmt::Arguments<'_>) {
        self.failed = true;
        if self.explains() {
            self.note(path, Finding::Reason(reason.to_string()));
        }
    }

    /// Fails for a difference that the policy LENIENT allows.
    pub fn fail_if_strict(&mut self, path: &[&str], reason: fmt::Arguments<'_>) {
        if self.comparison.policy == Policy::Strict {
            self.fail(
                path,
                format_args!("{reason} (compatibilityPolicy LENIENT allows this)"),
            );
        }
    }

    pub fn explains(&self) -> bool {
        self.purpose == Purpose::Explain
    }

    pub fn counts(&mut self, [min, max]: [&str; 2], reader: Counts, writer: Counts) {
        self.limit(min, reader.min.as_ref(), writer.min.as_ref(), u64::gt);
        self.limit(max, reader.max.as_ref(), writer.max.as_ref(), u64::lt);
    }

    /// Fails if only the reader has the limit, or if the reader's is `tighter` than the writer's.
    pub fn limit<T: fmt::Display>(
        &mut self,
        keyword: &str,
        reader: Option<&T>,
        writer: Option<&T>,
        tighter: fn(&T, &T) -> bool,
    ) {
        if reader.is_some_and(|reader| writer.is_none_or(|writer| tighter(reader, writer))) {
            let [reader, writer] = [reader, writer]
                .map(|limit| limit.map_or("none".to_owned(), |limit| shortened(&limit.to_string())));
            self.fail(
                &[keyword],
                format_args!("the reader has {keyword} {reader}, but the writer has {writer}"),
            );
        }
    }

    fn note(&mut self, path: &[&str], finding: Finding) {
        if self.explains() {
            self.findings
                .push((path.iter().map(|name| step(name)).collect(), finding));
        }
    }
}
