//! The APIs with which a connection begins.

pub mod api_versions;
pub mod sasl_authenticate;
pub mod sasl_handshake;

use api::Api;

pub static ROWS: &[&Api] = &[&sasl_handshake::API, &api_versions::API, &sasl_authenticate::API];
