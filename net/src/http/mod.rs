//! The clients for HTTP, on ureq: [`get_page`] reads a page of a broker, and [`ask_url`] reaches other servers. [`Origin`] is for the
//! broker's own ports.

mod origin;
mod page;
mod tls_connector;
mod web_server;

pub use origin::{Origin, is_localhost, is_private_name};
pub use page::{HttpError, PageRequest, Response, get_page};
pub use web_server::{Form, WebError, ask_url};
