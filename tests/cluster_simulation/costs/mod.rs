//! A request costs what it touches: neither further shards nor a slow neighbour make it more expensive.

mod many_shards;
mod slow_directory;

pub use many_shards::ManyShards;
pub use slow_directory::SlowDirectory;

use reactor::sim::seeds::Violation;

use crate::invariants::COST;

fn at_most(what: &str, found: u64, limit: u64) -> Result<(), Violation> {
    println!("{what}: {found}, of at most {limit}");
    (found <= limit).then_some(()).ok_or_else(|| Violation {
        invariant: COST,
        text: format!("{what}: {found}, of at most {limit}"),
    })
}
