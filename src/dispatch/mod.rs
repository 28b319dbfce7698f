//! Leads a client's connection to the APIs: first its login, then each request to its handler.

mod login;
mod member;
mod registry;
mod service;

pub use service::connect_clients;
