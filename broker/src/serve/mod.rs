//! The life of the broker's process, from start to stop, and the tasks of its main thread.

mod accept;
mod disk_health;
mod listeners;
mod offline_directories;
mod publish;
mod registration;
#[allow(clippy::module_inception)] // why: the life itself is `serve`
mod serve;
mod service_manager;
mod shards;
mod start_log;
mod superseded;

pub use serve::{ServeError, Serving, run, serve};
