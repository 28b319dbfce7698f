//! The driver for S3, GCS and Azure: the crate `object_store` on tokio threads of its own. The simulation never starts it.

mod client;
mod driver;
mod failure;
mod lane;
mod parts;

pub(super) use driver::Cloud;
