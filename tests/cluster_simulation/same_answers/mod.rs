//! Replicas in sync give the same answers, also after wrong clocks and long absences.

mod absence;
mod clients;
mod clocks;

pub use absence::Absence;
pub use clocks::Clocks;
