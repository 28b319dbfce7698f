//! Leads a client's connection to the APIs: first authentication, then each request to its handler.

mod api;
mod authentication;
mod known_users;
mod member;
mod sasl_token;
mod service;
mod table;

pub use service::connect_clients;
