//! The recent past of a broker, for the charts of the console.

mod lag;
mod traffic;

pub use lag::{Backlog, GroupBacklog, LagHistory};
pub use traffic::{History, Sample, ShardSample};
