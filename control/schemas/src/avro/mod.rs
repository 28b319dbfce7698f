//! Apache Avro (specification 1.12). Where the specification leaves room, Avro's Java library decides,
//! because Confluent's server uses it.

mod comments;
mod compatibility;
mod decimal;
mod decoder;
mod defaults;
mod encoder;
mod logical;
mod name;
mod parser;
mod path;
mod printer;
mod schema;
#[cfg(test)]
mod tests;
mod types;

pub(crate) use schema::AvroSchema;
