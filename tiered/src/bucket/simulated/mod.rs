//! A bucket in memory, for simulations and unit tests.
//!
//! A request travels to the store, takes effect there, and its answer travels back. [`Faults`] delays, repeats and loses requests and
//! answers. A request that has been sent takes effect also if its caller has given up or died.
//!
//! The store has no task of its own. Each caller first applies all requests that have arrived, so nobody can see a difference.

mod connection;
mod faults;
mod objects;
mod store;
#[cfg(test)]
mod tests;

pub use faults::Faults;
pub use objects::Change;
pub use store::{Held, SimulatedBucket};
