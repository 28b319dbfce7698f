//! Whether one JSON Schema reads the records of another.
//!
//! The verdicts are Confluent's. It compares the two schemas keyword by keyword and has a list of the
//! differences that it allows. That is not the inclusion of sets: `format`, `if` and `propertyNames` are never
//! compared, and an `enum` never reads a `const`.

mod arrays;
mod branches;
mod check;
mod comparison;
mod objects;
mod rest;
mod shapes;

pub(super) use comparison::reads;
