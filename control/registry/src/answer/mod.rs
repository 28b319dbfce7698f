//! The deciders: a route and a state in, a response and records out.

mod access;
mod batch;
mod call;
mod compatibility;
mod delete;
mod entry;
mod ids;
mod lists;
mod lookup;
mod register;
mod settings;
mod versions;
