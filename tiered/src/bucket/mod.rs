//! A bucket of an object store, or a folder that acts as one.
//!
//! [`Bucket`] is the interface for all users. It counts requests and checks answers. A [`Driver`] speaks to one kind of store.

#[allow(clippy::module_inception)] // the folder is named after its main type
mod bucket;
#[cfg(feature = "object-store")]
mod cloud;
mod conditional_writes;
mod driver;
mod error;
mod folder;
mod long_names;
mod object;
mod open;
mod requests;
#[cfg(any(test, feature = "simulation"))]
pub mod simulated;
mod upload;

pub use bucket::Bucket;
pub use conditional_writes::ProbeError;
pub use driver::{Answer, Driver, Parts, Target};
pub use error::BucketError;
pub use object::{Condition, Listed, Object, Version};
pub use open::OpenError;
pub use requests::{Outcome, Requests, Verb};
pub(crate) use upload::PART_BYTES;
pub use upload::Upload;
