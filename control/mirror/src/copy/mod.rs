//! Rules for the leader of a mirror partition, which fetches from the source as a consumer.
//!
//! | file | content |
//! |---|---|
//! | `partition` | the peer of one partition, and the table of its decisions |
//! | `message` | the peer's requests, responses and actions |
//! | `run` | the batches of a response that can be appended |
//! | `freshness` | the lag in seconds, and when a compacted mirror is stale |
//! | `pace` | the size of a fetch, and how far a leader runs ahead of its followers |
//! | `problems` | causes and remedies |
//!
//! | invariant | statement | planted bug |
//! |---|---|---|
//! | prefix | The mirror appends only behind records that the source has, too. | `SourceDivergenceIgnored` |
//! | no deletion | Only the source's log start, or a permitted truncation, removes records from the mirror. | `GapErasesMirror` |
//! | one source | Records and log starts come only from the topic that the mark names. | `ReplacedSourceFollowed` |

mod freshness;
mod message;
mod pace;
mod partition;
pub mod problems;
mod run;
#[cfg(test)]
mod tests;

pub use message::{
    Action, Leadership, LogFacts, MirrorLog, NeedsLog, Position, Response, SourceRequest, Truncation,
};
pub use pace::FetchSize;
pub use partition::PartitionCopy;
pub use problems::stop_problem;
