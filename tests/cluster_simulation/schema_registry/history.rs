//! The responses that the clients of the registry have received.
//!
//! The verdict waits for the audit at the end. A 404 can mean a lost schema or a broker that lags, and only the audit tells which.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use reactor::sim::seeds::Violation;

use crate::invariants::{ID_ACCEPTED, ID_READABLE, ONE_SCHEMA, REQUEST_ORDER, SCHEMA_KEPT};

/// The invariants, the gravest first. Violating an earlier one explains the violations of later ones.
const BY_GRAVITY: [&str; 5] = [SCHEMA_KEPT, ONE_SCHEMA, ID_READABLE, ID_ACCEPTED, REQUEST_ORDER];

/// A registration that was answered.
#[derive(Clone, Debug)]
pub struct Registered {
    pub id: i32,
    pub subject: String,
    /// Unique for each schema.
    pub doc: String,
}

#[derive(Clone, Default)]
pub struct History(Rc<RefCell<State>>);

#[derive(Default)]
struct State {
    acknowledged: Vec<Registered>,
    /// The first schema that any answer has given for an id. It stays after a deletion: old records may still have the id.
    docs: BTreeMap<i32, String>,
    /// Subjects whose permanent deletion was sent.
    doomed: BTreeSet<String>,
    /// The first violation of each invariant.
    violations: BTreeMap<&'static str, String>,
}

impl History {
    pub fn acknowledged(&self, registered: &Registered) {
        self.seen(registered.id, &registered.doc);
        self.0.borrow_mut().acknowledged.push(registered.clone());
    }

    /// An answer has given this schema for this id.
    pub fn seen(&self, id: i32, doc: &str) {
        let mut state = self.0.borrow_mut();
        let first = state.docs.entry(id).or_insert_with(|| doc.to_owned()).clone();
        drop(state);
        if first != doc {
            self.violate(
                ONE_SCHEMA,
                format!("id {id} was schema {first}, and is now schema {doc}"),
            );
        }
    }

    /// Called before the request is sent.
    pub fn doom(&self, subject: &str) {
        self.0.borrow_mut().doomed.insert(subject.to_owned());
    }

    /// A broker does not know the schema, in its answer to a request that was sent after the registration was answered.
    pub fn missed(&self, invariant: &'static str, registered: &Registered, how: &str) {
        let is_doomed = self.0.borrow().doomed.contains(&registered.subject);
        if !is_doomed {
            self.violate(invariant, format!("{registered:?}: {how}"));
        }
    }

    /// The registrations that must never be lost.
    pub fn kept(&self) -> Vec<Registered> {
        let state = self.0.borrow();
        let acknowledged = state.acknowledged.iter();
        let kept = acknowledged.filter(|registered| !state.doomed.contains(&registered.subject));
        kept.cloned().collect()
    }

    pub fn any_acknowledged(&self) -> Option<Registered> {
        let state = self.0.borrow();
        let index = reactor::random_u64().checked_rem(state.acknowledged.len() as u64)?;
        Some(state.acknowledged[index as usize].clone())
    }

    pub fn highest_id(&self) -> i32 {
        self.0.borrow().docs.last_key_value().map_or(0, |(id, _)| *id)
    }

    pub fn violate(&self, invariant: &'static str, text: String) {
        reactor::sim::trace_line(&format!("VIOLATED: {invariant}: {text}"));
        self.0.borrow_mut().violations.entry(invariant).or_insert(text);
    }

    pub fn judge(&self) -> Result<(), Violation> {
        let state = self.0.borrow();
        let violation = BY_GRAVITY.into_iter().find_map(|invariant| {
            let text = state.violations.get(invariant)?.clone();
            Some(Violation { invariant, text })
        });
        violation.map_or(Ok(()), Err)
    }
}
