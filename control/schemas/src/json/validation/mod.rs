//! Checks a record against a schema before it is produced.
//!
//! `format` and the `content` keywords are annotations, and are not checked.

mod containers;
mod scalars;
mod unevaluated;
mod validator;

pub(super) use validator::validate;
