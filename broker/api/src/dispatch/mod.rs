//! Leads a client's connection to the APIs: first authentication, then each request to its handler.

mod authentication;
mod member;
mod registry;
mod service;
mod service_admin;

pub use service::connect_clients;
