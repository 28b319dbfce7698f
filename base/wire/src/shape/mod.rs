//! Checks the shape of a request before it is decoded.
//!
//! kafka-protocol's decoder allocates an array by its announced count, so a request that announces 2^31 elements
//! would abort the process. [`check`] walks through the bytes by the table of the API and version, and allocates
//! nothing. It rejects a message if a count or a length announces more than the bytes that arrived.
//!
//! The tables come from the rows of [`crate::messages`].

mod field;
mod walk;

pub use field::{Api, Field, Kind};
pub use walk::{ShapeError, check, count_elements};

/// The table of an API.
pub fn api(key: i16) -> Option<&'static Api> {
    apis().find(|api| api.key == key)
}

/// The tables of all known APIs.
pub fn apis() -> impl Iterator<Item = &'static Api> {
    crate::messages::APIS.iter().flat_map(|family| family.iter())
}
