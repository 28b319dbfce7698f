//! Clients for HTTP: [`ask`] reads a page through a connection to a broker, and [`ask_url`] reaches other servers. [`Origin`] is for
//! the broker's own ports.

mod origin;
mod request;
mod response;
mod tls_connector;
mod web_server;

pub use origin::Origin;
pub use request::{HttpError, Request, ask};
pub use response::{InvalidResponse, Response};
pub use web_server::{Form, WebError, ask_url};
