//! The life of the broker's process, from start to stop, and the tasks of its main thread.
//!
//! `serve` runs the stages in this order: `claim`, `control`, `recovery`, `launch`, `serving`, `stop`.

mod accept;
mod admin_port;
mod announcement;
mod claim;
mod control;
mod disk_health;
mod error;
mod launch;
mod listeners;
mod offline_directories;
mod process;
mod publish;
mod recovery;
mod registration;
#[allow(clippy::module_inception)] // why: the life itself is `serve`
mod serve;
mod service_manager;
mod serving;
mod shards;
mod start_log;
mod stop;
mod superseded;
mod upkeep;

pub use error::ServeError;
pub use serve::{run, serve};
pub use serving::Serving;
