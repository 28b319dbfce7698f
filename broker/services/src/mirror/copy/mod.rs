//! The driver of [`mirror::copy`]: each shard fetches the mirror partitions that it leads from the source, and appends their batches.
//!
//! ```text
//! led_mirrors -----> entry --(no leader known)--> routes: Metadata --> fetcher: one for each broker of the source
//!                      ^                                                  |  session: Fetch; lookups: ListOffsets, epochs
//!                      +---- actions: append, fsync; requests: stops <----+
//! ```
//! | file | content |
//! |---|---|
//! | `copiers` | the interface for other threads |
//! | `worker` | the limits that the links of a shard share |
//! | `led_mirrors` | which partitions the shard copies |
//! | `entry` | one partition in one leader epoch: its rules, and its fetcher |
//! | `link`, `routes` | a link on one shard; the task that finds the leaders on the source |
//! | `fetcher`, `session`, `lookups` | the task of one connection; its fetch session; its other requests |
//! | `actions`, `append`, `log` | carry out the decisions of the rules; the appends; the facts of a log |
//! | `requests` | stops, truncations and leader epochs, which the controller decides |
//! | `progress`, `summary` | the answer for the admin API; metrics and log lines |

mod actions;
mod append;
mod copiers;
mod entry;
mod fetcher;
mod led_mirrors;
mod link;
mod log;
mod lookups;
mod progress;
mod requests;
mod routes;
mod session;
mod summary;
mod worker;

pub use copiers::Copiers;
