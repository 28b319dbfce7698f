//! From JSON documents to the graph of a schema.

mod draft;
mod keywords;
mod loader;
mod resolver;
mod rules;
mod scopes;
mod shapes;
mod uri;

pub(super) use loader::load;
