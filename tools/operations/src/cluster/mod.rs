//! The traffic of the brokers, and elections of leaders.

mod activity;
mod elect_leaders;

pub use activity::{Activity, throttled};
pub use elect_leaders::{ElectLeaders, Elections};
