//! JSON Schema, drafts 4 to 2020-12.
//!
//! `load` turns the documents into a `graph` in which every `$ref` is resolved. `compatibility` compares two
//! graphs, and `validation` checks a record against one.

mod budget;
mod compatibility;
mod ecma;
mod graph;
mod load;
mod pattern;
mod place;
mod schema;
#[cfg(test)]
mod tests;
mod validation;

pub(crate) use schema::JsonSchema;
