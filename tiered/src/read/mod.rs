//! Reads uploaded records. Each shard has one [`Reader`], and a [`RemoteLog`] is its view of one partition.
//!
//! A read never waits. It returns records that are in memory, or starts a download and wakes the caller later. Downloads are tasks of
//! their own: they outlive the fetch that has started them, and all readers of a partition share them.
//!
//! | file | job |
//! |---|---|
//! | `segments`, `cache` | find the segment of an offset, and keep manifests, pages and indexes |
//! | `cursor` | follows one consumer, and decides how far to read ahead |
//! | `download`, `quota` | request chunks within the memory and the fetch quota |
//! | `seam` | aligns large requests with the parts of an object |
//! | `block` | checks the batches of one download, and cuts answers from them |
//! | `blocks`, `loan` | decide which downloads stay in memory, and count those that responses keep |
//! | `buffer` | passes the buffer of an evicted block on to the next download |
//! | `search` | finds offsets by timestamp |

mod block;
mod blocks;
mod buffer;
mod cache;
mod counters;
mod cursor;
mod download;
mod error;
mod loan;
mod quota;
mod reader;
mod remote_log;
mod seam;
mod search;
mod segments;

pub use counters::ReadCounters;
pub use error::RemoteReadError;
pub use quota::FetchQuota;
pub use reader::Reader;
pub use remote_log::{RemoteLog, RemoteSlice, Wanted};
