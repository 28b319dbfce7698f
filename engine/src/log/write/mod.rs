//! The write path, in its order: `append` checks a batch, `store` sends it on its route, `commit` waits until it is durable, and `sync`
//! runs the fsyncs. `write_behind` brings the journal's batches to the segment later, and `roll` begins the next segment.

pub(super) mod append;
mod commit;
pub(super) mod flush_state;
mod free_space;
mod gather;
pub(super) mod journal_port;
mod journaled;
mod receipted_write;
pub(super) mod reuse;
mod roll;
mod routing;
mod store;
mod sync;
mod write_behind;

use super::config::LogConfig;
use crate::segment::Spares;
use free_space::FreeSpace;
use roll::RollTimer;
use routing::Routing;
use types::Timestamp;

/// The parts of a log that only the write path knows.
#[derive(Debug)]
pub(super) struct Writer {
    routing: Routing,
    roll: RollTimer,
    spares: Spares,
    free_space: FreeSpace,
}

impl Writer {
    pub(super) fn new(config: &LogConfig, now: Timestamp) -> Writer {
        Writer {
            routing: Routing::default(),
            roll: RollTimer::new(config, now),
            spares: Spares::default(),
            free_space: FreeSpace::default(),
        }
    }
}
