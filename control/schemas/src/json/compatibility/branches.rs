//! Compares `allOf`, `anyOf`, `oneOf` and lists of types.

use std::collections::{BTreeMap, VecDeque};
use std::mem::discriminant;

use super::check::Check;
use crate::json::graph::{Combined, Criterion, Graph, NodeId, Shape};

impl Check<'_, '_> {
    /// Only the reader has branches: one of its alternatives must read the writer.
    pub fn combined_reader(&mut self, reader: &Combined) {
        let writer = self.pair.writer;
        if reader.criterion == Criterion::All && reader.branches.len() != 1 {
            self.fail_by_type();
        } else if !reader.branches.iter().any(|&branch| self.fits(branch, writer)) {
            let found = self.writers[writer].shape.describe();
            self.fail(
                &[],
                format_args!("the writer has {found}, and no branch of the reader reads it"),
            );
            let alike = reader
                .branches
                .iter()
                .filter(|&&branch| self.alike(branch, writer));
            if let [branch] = alike.copied().collect::<Vec<_>>()[..] {
                self.require(&[], branch, writer);
            }
        }
    }

    /// Only the writer has branches: the reader must read one of the parts that all its records meet.
    pub fn combined_writer(&mut self, writer: &Combined) {
        let reader = self.pair.reader;
        let all_apply = writer.criterion == Criterion::All || writer.branches.len() == 1;
        if !all_apply || !writer.branches.iter().any(|&branch| self.fits(reader, branch)) {
            self.fail_by_type();
        }
    }

    pub fn combinations(&mut self, reader: &Combined, writer: &Combined) {
        if writer.criterion == Criterion::All && self.flattened_branch_reads(reader) {
            return;
        }
        let criterion_fits = reader.criterion == writer.criterion
            || reader.criterion == Criterion::Any
            || (writer.branches.len() == 1
                && (reader.branches.len() == 1 || reader.criterion == Criterion::One))
            || (reader.branches.len() == 1 && writer.criterion == Criterion::All);
        if !criterion_fits {
            return self.fail_by_type();
        }
        let (readers, writers) = (reader.distinct.len(), writer.distinct.len());
        if readers > writers && reader.criterion == Criterion::All {
            let reason =
                format_args!("the reader has {readers} constraints that all apply, the writer {writers}");
            return self.fail(&keyword(reader), reason);
        }
        if readers < writers && writer.criterion != Criterion::All {
            let reason = format_args!("the writer has {writers} alternatives, but the reader only {readers}");
            return self.fail(&keyword(writer), reason);
        }
        // Each branch of the shorter list needs a partner of its own in the longer one.
        let (short, long) = if writers <= readers {
            (writer, reader)
        } else {
            (reader, writer)
        };
        let pair = |row: usize, column: usize| {
            let (row, column) = (
                short.branches[short.distinct[row]],
                long.branches[long.distinct[column]],
            );
            if writers <= readers {
                (column, row)
            } else {
                (row, column)
            }
        };
        let mut matching = Matching {
            owners: vec![None; long.distinct.len()],
            partners: Vec::new(),
        };
        let mut lonely = Vec::new();
        for row in 0..short.distinct.len() {
            let mut fits = |row, column| {
                let (reader, writer) = pair(row, column);
                let fits = self.fits(reader, writer);
                (!self.comparison.budget.is_spent()).then_some(fits)
            };
            if matching.add(&mut fits).is_none() {
                lonely.push(row);
                if !self.explains() || lonely.len() == MAX_LONELY {
                    break;
                }
            }
        }
        for row in lonely {
            let position = short.distinct[row].to_string();
            let path = if short.written {
                vec![short.criterion.keyword(), &position]
            } else {
                Vec::new()
            };
            // If one free branch has the same shape, it is the next version of this one, and its reasons help.
            let free = (0..long.distinct.len()).filter(|&column| matching.owners[column].is_none());
            let alike = free
                .map(|column| pair(row, column))
                .filter(|&(reader, writer)| self.alike(reader, writer));
            match alike.collect::<Vec<_>>()[..] {
                [(reader, writer)] if self.explains() && !self.fits(reader, writer) => {
                    self.require(&path, reader, writer);
                }
                _ if writers <= readers => {
                    let found = shape_of(self.writers, pair(row, 0).1).describe();
                    self.fail(
                        &path,
                        format_args!("the writer has {found}, and no branch of the reader is left for it"),
                    );
                }
                _ => self.fail(
                    &path,
                    format_args!("the reader has a constraint that the writer does not meet"),
                ),
            }
        }
    }

    /// Whether one branch with several shapes reads the whole writer, as in an enum with a type that becomes nullable.
    ///
    /// Confluent also matches the shapes of such a branch one by one. That would let an enum read any string, so it is not copied.
    fn flattened_branch_reads(&mut self, reader: &Combined) -> bool {
        let is_one_enough = match reader.criterion {
            Criterion::Any => true,
            Criterion::All => reader.branches.len() == 1,
            Criterion::One => false,
        };
        let (readers, writer) = (self.readers, self.pair.writer);
        let has_several_shapes = |branch: NodeId| match &readers[branch].shape {
            Shape::Combined(parts) => parts.criterion == Criterion::All && !parts.written,
            _ => false,
        };
        reader.is_flattened
            && is_one_enough
            && (reader.branches.iter()).any(|&branch| has_several_shapes(branch) && self.fits(branch, writer))
    }

    fn alike(&self, reader: NodeId, writer: NodeId) -> bool {
        discriminant(shape_of(self.readers, reader)) == discriminant(shape_of(self.writers, writer))
    }
}

/// A matching of rows to columns, which grows by one row at a time.
struct Matching {
    /// The row of each column.
    owners: Vec<Option<usize>>,
    /// The column of each row that was added.
    partners: Vec<Option<usize>>,
}

impl Matching {
    /// Finds a column for the next row, and moves other rows if that frees one. `fits` ends the search with none.
    fn add(&mut self, fits: &mut dyn FnMut(usize, usize) -> Option<bool>) -> Option<()> {
        let row = self.partners.len();
        // Both lists are sorted by text, so the partner usually follows the partner of the previous row.
        let start = self
            .partners
            .last()
            .copied()
            .flatten()
            .map_or(0, |column| column + 1);
        self.partners.push(None);
        let mut reached_from = BTreeMap::new();
        let mut rows = VecDeque::from([row]);
        while let Some(row) = rows.pop_front() {
            for column in (start..self.owners.len()).chain(0..start) {
                if !fits(row, column)? || reached_from.contains_key(&column) {
                    continue;
                }
                reached_from.insert(column, row);
                if let Some(owner) = self.owners[column] {
                    rows.push_back(owner);
                    continue;
                }
                let mut free = Some(column);
                while let Some(column) = free {
                    let row = *reached_from.get(&column)?;
                    self.owners[column] = Some(row);
                    free = self.partners[row].replace(column);
                }
                return Some(());
            }
        }
        None
    }
}

fn shape_of(graph: &Graph, id: NodeId) -> &Shape {
    &graph[graph.resolve(id)].shape
}

fn keyword(combined: &Combined) -> Vec<&'static str> {
    if combined.written {
        vec![combined.criterion.keyword()]
    } else {
        Vec::new()
    }
}

/// Branches without a partner that get a message. Each costs a search through the other list.
const MAX_LONELY: usize = 3;
