//! Parses a `.proto` text. The grammar is that of Confluent's registry, with the spellings that only protoc knows.

mod options;
mod parser;
mod scanner;

pub(super) use parser::parse;
pub(crate) use scanner::tokens;
