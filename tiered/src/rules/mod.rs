//! The rules by which a partition's leader uploads and deletes. [`Uploader`] is a pure peer, and states its contract.
//!
//! | step | rule | why nothing is lost |
//! |---|---|---|
//! | take over | before its first change, a leader writes the manifest back with its own epoch | every later write of a deposed leader fails its condition |
//! | upload | batches, then `indexes`, then the manifest | the manifest names only complete objects, and no key is used twice |
//! | unknown outcome | read the manifest and compare the id of the write; if it is the old one, repeat the same write | a delayed request and its repetition have the same effect |
//! | foreign write | forget all uncommitted uploads, and take over again | a sweep may have deleted them |
//! | confirm | the log learns only of a manifest that this leader has written | no delayed write of another leader can shorten it |
//! | retention | one write moves the log start and lists the garbage; the objects go after a delay | a released object is never listed again |
//! | sweep | list the folder, write the manifest, and then delete the failed uploads and the released objects that it does not name | the write proves that no other writer can commit them |
//! | backup | a new list replaces the old one only if the log reaches the old one's end, in the same history | compaction alone has removed the records that the new list lacks |
//!
//! | file | content |
//! |---|---|
//! | `policy`, `facts`, `action` | the input and the output |
//! | `schedule` | when a partition needs the bucket; it needs no manifest, so an idle partition makes no request |
//! | `uploader`, `claim` | how a leader gets the manifest, and learns the outcome of its writes |
//! | `draft`, `list` | the next manifest, and the changes of its list |
//! | `sweep` | which listed objects are orphans |

mod action;
mod backoff;
mod claim;
mod draft;
mod facts;
mod list;
mod policy;
mod schedule;
mod sweep;
#[cfg(test)]
mod tests;
mod uploader;

pub use action::{Action, Outcome, Uploaded};
pub use claim::{Claim, Refusal};
pub use facts::{LocalSegments, LogFacts, Segment};
pub use policy::{Mode, Policy};
pub use schedule::Lag;
pub use sweep::Survey;
pub use uploader::Uploader;
