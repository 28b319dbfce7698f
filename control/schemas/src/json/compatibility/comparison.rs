//! The verdicts for all pairs of nodes that two schemas reach together.
//!
//! A pair fits until it is shown not to. When it fails, the pairs that relied on it are checked again. So
//! circles end, shared definitions are compared once, and a pair that lies too deep can wait in a queue.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::{discriminant, take};

use super::check::{Check, Finding, Purpose};
use crate::json::budget::Budget;
use crate::json::graph::{Graph, NodeId, ROOT, Shape};
use crate::json::pattern::Patterns;
use crate::{Incompatibility, Policy};

/// Pairs on the stack. Deeper pairs wait in the queue, so this limit changes no verdict.
const MAX_DEPTH: usize = 48;
/// Limits the remembered pairs to about 50 MB.
const STEPS_PER_PAIR: usize = 25;
const MAX_MESSAGES: usize = 50;
const MAX_PATH_BYTES: usize = 1000;

pub(in crate::json) fn reads(reader: &Graph, writer: &Graph, policy: Policy) -> Vec<Incompatibility> {
    let (patterns, positions, verdicts, queue) = Default::default();
    let budget = Budget::new();
    let mut comparison = Comparison {
        reader,
        writer,
        policy,
        budget,
        patterns,
        positions,
        verdicts,
        queue,
    };
    let root = Pair {
        reader: ROOT,
        writer: ROOT,
        reversed: false,
    };
    let fits = comparison.settle(root);
    let decided = !comparison.budget.is_spent();
    if fits && decided {
        return Vec::new();
    }
    comparison.budget = Budget::new();
    let mut messages = if decided {
        comparison.explain(root)
    } else {
        Vec::new()
    };
    if messages.is_empty() {
        let message = if decided {
            "the branches of the reader do not match those of the writer"
        } else {
            "the schemas are too complex to compare: too many branches or patterns differ"
        };
        messages.push(Incompatibility {
            path: "#/".to_owned(),
            message: message.to_owned(),
        });
    }
    messages
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Pair {
    pub reader: NodeId,
    pub writer: NodeId,
    /// Inside a `not`, the two graphs swap their roles.
    pub reversed: bool,
}

pub(super) struct Comparison<'g> {
    reader: &'g Graph,
    writer: &'g Graph,
    pub policy: Policy,
    pub budget: Budget,
    pub patterns: Patterns,
    /// Positions in `verdicts`.
    positions: BTreeMap<Pair, usize>,
    verdicts: Vec<Verdict>,
    queue: VecDeque<usize>,
}

struct Verdict {
    pair: Pair,
    fits: bool,
    queued: bool,
    /// The verdicts that assume that this pair fits.
    dependants: Vec<usize>,
}

impl<'g> Comparison<'g> {
    /// The graphs of the pair's reader and writer.
    pub fn graphs(&self, pair: Pair) -> (&'g Graph, &'g Graph) {
        if pair.reversed {
            (self.writer, self.reader)
        } else {
            (self.reader, self.writer)
        }
    }

    /// The final verdict for a pair.
    pub fn settle(&mut self, pair: Pair) -> bool {
        self.assume(pair, None, 0);
        while let Some(position) = self.queue.pop_front() {
            self.verdicts[position].queued = false;
            self.decide(position, 0);
        }
        self.assume(pair, None, 0)
    }

    /// Whether the pair fits, as far as is known. If it fails later, `dependant` is decided again.
    pub fn assume(&mut self, pair: Pair, dependant: Option<usize>, depth: usize) -> bool {
        if !self.budget.spend(2) {
            return false;
        }
        let pair = self.resolve(pair);
        let (readers, writers) = self.graphs(pair);
        let shapes = [&readers[pair.reader].shape, &writers[pair.writer].shape];
        let combined = shapes.iter().any(|shape| matches!(shape, Shape::Combined(_)));
        if !combined && discriminant(shapes[0]) != discriminant(shapes[1]) {
            // This verdict needs no other pair, and is quicker to find than to remember.
            return !Check::run(self, pair, Purpose::Decide { position: 0, depth }).0;
        }
        let position = *self.positions.entry(pair).or_insert(self.verdicts.len());
        if position == self.verdicts.len() {
            self.verdicts.push(Verdict {
                pair,
                fits: true,
                queued: false,
                dependants: Vec::new(),
            });
            if depth < MAX_DEPTH {
                self.decide(position, depth + 1);
            } else {
                self.enqueue(position);
            }
        }
        let verdict = &mut self.verdicts[position];
        if verdict.fits {
            verdict.dependants.extend(dependant);
        }
        verdict.fits
    }

    fn decide(&mut self, position: usize, depth: usize) {
        let Verdict { pair, fits, .. } = self.verdicts[position];
        if fits && self.pay_for(pair) && Check::run(self, pair, Purpose::Decide { position, depth }).0 {
            self.verdicts[position].fits = false;
            for dependant in take(&mut self.verdicts[position].dependants) {
                self.enqueue(dependant);
            }
        }
    }

    fn enqueue(&mut self, position: usize) {
        if !std::mem::replace(&mut self.verdicts[position].queued, true) {
            self.queue.push_back(position);
        }
    }

    fn pay_for(&mut self, pair: Pair) -> bool {
        let (readers, writers) = self.graphs(pair);
        self.budget
            .spend(STEPS_PER_PAIR + readers[pair.reader].steps + writers[pair.writer].steps)
    }

    fn resolve(&self, pair: Pair) -> Pair {
        let (readers, writers) = self.graphs(pair);
        Pair {
            reader: readers.resolve(pair.reader),
            writer: writers.resolve(pair.writer),
            ..pair
        }
    }

    /// Walks the failed pairs, each by its shortest path, and collects their reasons.
    fn explain(&mut self, root: Pair) -> Vec<Incompatibility> {
        let mut messages = Vec::new();
        let mut seen = BTreeSet::new();
        let mut queue = VecDeque::from([(String::new(), root)]);
        while let Some((path, pair)) = queue.pop_front() {
            let pair = self.resolve(pair);
            if !seen.insert(pair) {
                continue;
            }
            let (_, findings) = Check::run(self, pair, Purpose::Explain);
            if !self.pay_for(pair) {
                break;
            }
            for (steps, finding) in findings {
                let path = join(&path, &steps);
                match finding {
                    Finding::Inside(pair) if self.budget.spend(path.len() / 4) => {
                        queue.push_back((path, pair))
                    }
                    Finding::Inside(_) => return messages,
                    Finding::Reason(message) => {
                        let path = if path.is_empty() {
                            "#/".to_owned()
                        } else {
                            format!("#{path}")
                        };
                        messages.push(Incompatibility { path, message });
                    }
                }
                if messages.len() == MAX_MESSAGES {
                    return messages;
                }
            }
        }
        messages
    }
}

/// A path through many references loses its start.
fn join(path: &str, steps: &str) -> String {
    let joined = [path, steps].concat();
    let mut starts = joined.match_indices('/').map(|(start, _)| start);
    match starts.find(|start| joined.len() - start <= MAX_PATH_BYTES) {
        Some(start @ 1..) => format!("/...{}", &joined[start..]),
        _ => joined,
    }
}
