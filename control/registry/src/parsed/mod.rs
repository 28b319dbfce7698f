//! Parsed forms of schemas. The replay stores only texts, and a request parses those that it needs.

mod cache;
mod parser;
pub(crate) mod references;

pub(crate) use cache::Cache;
pub(crate) use parser::{Parser, fingerprint};
