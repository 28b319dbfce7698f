//! Decides who asks, and makes the [`Visit`](crate::Visit).
//!
//! | file | content |
//! |---|---|
//! | `admission.rs` | the order of the checks |
//! | `broker.rs`, `request.rs`, `form.rs` | what the broker provides: its users, its connections, and the requests |
//! | `origin.rs` | requests that a foreign web page has caused |
//! | `login.rs`, `refusal.rs` | passwords and cookies; the pages for those who are not admitted |
//! | `sessions.rs`, `session.rs`, `pass.rs` | what lasts between requests; one admitted request, which ends with its login |
//! | `connections.rs` | the client that acts as the user |

mod admission;
mod broker;
mod connections;
mod form;
mod login;
mod origin;
mod pass;
mod refusal;
mod request;
mod session;
mod sessions;

pub use admission::Gate;
pub use broker::{Account, Broker, Credential, Passwords};
pub use connections::CLIENT_ID;
pub use request::{Browser, Request};
