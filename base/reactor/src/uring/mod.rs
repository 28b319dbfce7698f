//! The io_uring driver, for production: one ring per reactor, single issuer, deferred task run.
//!
//! The operation's entry in the driver's slab owns all memory that the kernel may access. The entry exists from before
//! the request is pushed until its last completion. Futures only refer to it. A dropped future leaves an orphaned
//! entry.

#![allow(unsafe_code, reason = "shares memory with the kernel")]

mod buffers;
mod direct;
mod driver;
mod listener;
mod operation;
mod probe;
mod receiving;
mod request;
mod stream;

pub(crate) use driver::Driver;
pub(crate) use listener::Listener;
pub(crate) use probe::probe;
pub(crate) use request::Direction;
pub(crate) use stream::Stream;
