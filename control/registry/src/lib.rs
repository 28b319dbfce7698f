//! The rules of the schema registry: Confluent's REST API on the records of the topic `_schemas`. No IO, clock or thread.
//!
//! The contract with the host:
//!
//! 1. Pass every committed record of `_schemas-0` to [`State::replay`], in order. Nothing else changes a [`State`].
//! 2. Turn a [`Request`] into a [`Route`]. Only the writer may answer a route that [`Route::is_write`].
//! 3. [`State::answer`] decides. Append its records in one batch, at the log end at which they were decided. Send the response, and decide
//!    the next write, only after they are committed and replayed.
//! 4. If [`Outcome::may_be_stale`], catch up with the leader and ask once more.
//! 5. If the topic is a mirror that has failed over, commit the record of [`State::skip_ids`] before any other.

mod answer;
mod authorization;
mod coercion;
mod content;
mod error;
mod http;
mod id_skip;
mod inspection;
mod known_id;
mod limits;
mod naming;
mod outcome;
mod parsed;
pub mod planted;
mod record;
mod route;
mod settings;
mod state;
mod subject;
#[cfg(test)]
mod tests;

pub use authorization::{AllowAll, Authorizer, Denial, Resource};
pub use error::Code;
pub use http::{CONTENT_TYPE, Request, Response};
pub use inspection::{Finding, Impact, Inspection, Report};
pub use known_id::{IdChanges, KnownId};
pub use limits::{MAX_ANSWER_BYTES, MAX_BATCH_BYTES, MAX_BODY_BYTES};
pub use naming::{Naming, SubjectGroup};
pub use outcome::{Action, Change, Outcome, Server};
pub use record::{Record, TOPIC, Unreadable};
pub use route::Route;
pub use state::{Counts, State};
