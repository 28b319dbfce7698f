//! The traffic, clients and disks of the brokers, and elections of leaders.

mod activity;
mod clients;
mod disk_uses;
mod elect_leaders;
mod left_out;
mod log_dirs;

pub use activity::{Activity, throttled};
pub use clients::{By as ClientsBy, Clients, ClientsReport, LIMIT as CLIENTS_LIMIT, Sort as ClientsSort};
pub use disk_uses::{DISK_USES, DiskUse, stray_freed_by};
pub use elect_leaders::{ElectLeaders, Elections};
pub use log_dirs::{LogDirs, LogDirsReport, TopicOnDisk};
