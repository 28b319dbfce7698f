//! A model of a cloud's network disk, with XFS on it. It needs root.
//!
//! ```text
//! XFS -> loop device -> a FUSE file -> the model's process, which keeps the blocks in memory and delays each reply
//! ```
//!
//! [`timing`] is the rule for the delays, [`fuse`] serves the file, and [`process`] builds the stack and takes it down.

mod fuse;
mod process;
mod timing;

pub use process::{CloudDisk, SERVE, serve, unmount};
