//! The driver for S3, GCS and Azure: the crate `object_store` on tokio threads of its own. The simulation never starts it.

mod checksums;
mod client;
mod connector;
mod credentials;
mod driver;
mod failure;
mod lane;
mod parts;
mod proxy;
mod window;
mod write;

pub(super) use driver::Cloud;
