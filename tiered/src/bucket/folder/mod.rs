//! The driver for `file://`: a directory as a bucket, which several processes may share.
//!
//! ```text
//! <root>/<key>                  an object. It appears by a rename, after its bytes are synced
//! <root>/.uploads/<random>      an object that is being written
//! <root>/.locks/<hash of key>   exists while a process compares and replaces that object
//! ```
//! The root must exist: it may be the place of a file system that is not mounted. The driver has threads of its own, because a network
//! file system can hang, and the helpers of `reactor` sync the logs. The simulation never starts it.

mod driver;
mod files;
mod key_lock;
mod mount;
mod staged;
#[cfg(test)]
mod tests;
mod threads;

pub(super) use driver::Folder;
