//! The rules as a client sees them. Every test ends with a check that its log, once compacted, gives the same registry.

mod authorization;
mod evolution;
mod harness;
mod inspection;
mod log;
mod maps;
mod references;
mod requests;
mod scopes;
