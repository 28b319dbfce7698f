//! The parts that all pages of the section share: the tabs, and the notice after a change.

use std::fmt::Display;

use maud::Html;
use operations::Answer;
use serde_json::Value;

use crate::failure::Failure;
use crate::html;
use crate::link::Link;
use crate::reply::{Outcome, Page, Reply};
use crate::visit::Visit;

pub fn page(visit: &Visit, command: impl Display, json: Value, body: Html) -> Page {
    let tabs = [
        ("Users", "access"),
        ("ACLs", "acls"),
        ("Check", "check"),
        ("Quotas", "quotas"),
    ];
    let audit = visit.rights.may_read_records.then_some(("Audit trail", "audit"));
    let tabs = tabs.into_iter().chain(audit);
    let tabs = tabs.map(|(label, path)| (label, Link::to(path)));
    Page::new(super::SECTION.name, command, json, body).tabs(tabs.collect())
}

/// A page whose command has failed. A browser keeps the tabs, because the user may be allowed to see the others.
pub fn refused(visit: &Visit, command: impl Display, failure: Failure) -> Result<Page, Failure> {
    match visit.wants_json {
        true => Err(failure),
        false => Ok(page(visit, command, Value::Null, html::unavailable(&failure))),
    }
}

/// The notice after a change, with the warnings that the command would print.
pub fn done<T>(path: &'static str, text: String, command: impl Display, answer: Answer<T>) -> Outcome {
    let warnings = answer.warnings.iter();
    let text = warnings.fold(text, |text, warning| format!("{text} Warning: {warning}."));
    Ok(Reply::done(Link::to(path), text, command, answer.json))
}
