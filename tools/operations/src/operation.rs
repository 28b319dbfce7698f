//! How an operation is run, and what it returns.

use std::fmt::Display;
use std::ops::Deref;

use client::{AskError, Cluster};
use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use types::printable;

use crate::{Error, Table};

/// A request to a cluster. It displays as the equivalent command line, quoted for a shell.
pub trait Operation: Display {
    type Output;

    /// The future is boxed, so that its code is generated in this crate and not again for each caller.
    fn run<'a>(&'a self, context: Context<'a>) -> LocalBoxFuture<'a, Result<Answer<Self::Output>, Error>>;
}

pub struct Answer<T> {
    pub value: T,
    /// The output of the command with `--json`. Callers pass it on, and read only `value`.
    pub json: Value,
    /// Remarks on a result that is incomplete, or on a valid change that will not do what its author expects.
    pub warnings: Vec<String>,
}

/// The cluster of an operation, and the user who runs it. Most operations need only the cluster, so this dereferences to it.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    pub cluster: &'a Cluster,
    /// Gets the description of a change that cannot be undone, and may decline it.
    pub confirm: &'a dyn Fn(&str) -> Result<(), Error>,
    /// Gets a line for each completed step at once, because the next step may fail.
    pub report: &'a dyn Fn(&str),
}

impl<T> Answer<T> {
    pub(crate) fn new(json: Value, value: T) -> Answer<T> {
        Answer {
            value,
            json,
            warnings: Vec::new(),
        }
    }

    pub(crate) fn warning(mut self, warnings: impl IntoIterator<Item = String>) -> Answer<T> {
        self.warnings.extend(warnings);
        self
    }
}

impl From<Table> for Answer<Table> {
    fn from(table: Table) -> Answer<Table> {
        Answer::new(table.to_json(), table)
    }
}

impl Context<'_> {
    /// Confirms every change, and reports nothing.
    pub fn unattended(cluster: &Cluster) -> Context<'_> {
        Context {
            cluster,
            confirm: &|_| Ok(()),
            report: &|_| {},
        }
    }
}

impl Deref for Context<'_> {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.cluster
    }
}

/// The answer to a look at the state before a change. `None`: the cluster refuses to show it, and the change will get its own verdict.
pub(crate) fn if_shown<T>(answer: Result<T, AskError>) -> Result<Option<T>, AskError> {
    match answer {
        Err(AskError::Refused { .. }) => Ok(None),
        answer => answer.map(Some),
    }
}

/// Names for a confirmation: `topic a`, `topics a, b`, or the number and the first names of many.
pub fn listed(kind: &str, names: &[impl AsRef<str>]) -> String {
    const SHOWN: usize = 10;
    let first = Vec::from_iter(
        names
            .iter()
            .take(SHOWN)
            .map(|name| printable::name(name.as_ref())),
    );
    match names.len() {
        1 => format!("{kind} {}", first[0]),
        ..=SHOWN => format!("{kind}s {}", first.join(", ")),
        count => format!("{count} {kind}s ({}, ...)", first.join(", ")),
    }
}
