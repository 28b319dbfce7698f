//! The recent past of a broker, for the charts of the console and the metric of time lag.

mod lag;
mod traffic;

pub use lag::{Backlog, GroupBacklog, LagHistory};
pub use traffic::{History, Sample, ShardSample};
