//! `ringlog mirror verify`: reads both clusters as a client, and names their differences.
//!
//! `state` looks at all that the link copies with a delay, and `settling` tells that delay from a difference. `partition` compares the
//! offsets that both logs have, which `cursor` reads: batch by batch, or by the rules of `keys` if they are compacted.

mod comparison;
mod cursor;
mod keys;
mod partition;
mod report;
mod settling;
mod state;

pub use comparison::Comparison;
pub use report::{Difference, Report};

/// The indexes in each array that has a value for both clusters.
const SOURCE: usize = 0;
const MIRROR: usize = 1;
