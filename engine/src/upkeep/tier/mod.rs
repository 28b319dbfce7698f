//! The two tiers of a log: old records in a bucket, and the newest on the disk. The engine never reaches the bucket.
//!
//! ```text
//! log start        local log start     tiered end      last stable offset    end
//!     |---- only in the bucket ----|--- in both ---|------- only on the disk -------|
//! ```
//!
//! The leader deletes remote records below the log start. So only retention of the whole log, DeleteRecords, the leader's
//! log start, and the end of tiered storage raise it. Recovery and local retention raise only the local log start.
//!
//! | file | content |
//! |---|---|
//! | `confirm` | how the log learns what the bucket has, and forgets it when tiered storage is switched off |
//! | `upload`, `batches` | the next segment to upload |

pub(super) mod batches;
mod confirm;
pub(super) mod upload;
