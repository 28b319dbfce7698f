//! Copies the offsets and configs of the source's groups. The rules are in `mirror::offsets`.
//!
//! | file | content |
//! |---|---|
//! | `copier`, `round`, `outcome` | the steps of a round, the facts that they share, and the result |
//! | `target` | the topics whose offsets may be written |
//! | `listing` | lists the groups of either cluster, and notices missing coordinators |
//! | `source_groups` | reads the groups of the source |
//! | `writer`, `clients` | reads the local offsets, asks the rules, and commits through several connections |
//! | `ends` | finds the offsets that are safe for a failover |
//! | `local_groups` | deletes offsets that the source has deleted, and releases those for which members wait |
//! | `notes` | the facts that survive a change of controller |
//! | `configs` | group configs |
//! | `clamp` | lowers offsets to safe ones, for a failover |

mod clamp;
mod clients;
mod configs;
mod copier;
mod ends;
mod listing;
mod local_groups;
mod notes;
mod outcome;
mod round;
mod source_groups;
mod target;
mod writer;

pub use clamp::clamp;
pub use configs::adoption_notes;
pub use copier::GroupCopier;
pub use outcome::GroupsOutcome;
