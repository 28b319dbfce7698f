//! The deciders: a route and a state in, a response and records out.

mod access;
mod batch;
mod call;
mod candidate;
mod compatibility;
mod delete;
mod entry;
mod ids;
mod import;
mod lists;
mod lookup;
mod register;
mod settings;
mod versions;
