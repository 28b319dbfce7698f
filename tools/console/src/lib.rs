//! The console in the browser. It runs on a thread of its own, and asks the cluster as the user who has logged in.
//!
//! A request passes three steps:
//! 1. `gate` decides who asks, and makes a [`Visit`].
//! 2. [`route`] finds the handler in `pages`. Handlers run requests of `operations`, or ask `client`.
//! 3. `respond` turns the handler's result into HTML, JSON or a stream.
//!
//! Links and forms work without a script. `assets/console.js` adds live updates, and never builds markup from users' text.

mod assets;
mod failure;
mod fields;
mod gate;
mod html;
mod link;
mod memory;
mod pages;
mod recent;
mod reply;
mod respond;
pub mod route;
mod visit;

pub use gate::{Account, Broker, Browser, CLIENT_ID, Credential, Gate, Passwords, Request};
pub use memory::Memory;
pub use respond::{Body, Response};
pub use visit::{Rights, Visit};
