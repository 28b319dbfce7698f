//! Replicas in sync give the same answers, also after wrong clocks and long absences.

mod absence;
mod clients;
mod clocks;
mod last_copy;

pub use absence::Absence;
pub use clients::with_each_leader;
pub use clocks::Clocks;
pub use last_copy::LastCopy;
