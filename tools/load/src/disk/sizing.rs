//! The conclusions that docs/operate/sizing.md draws from the measurements of a disk.

use cli::output::number;
use serde_json::{Value, json};

/// Smaller batches may be written twice: to the journal, and to their segment.
const JOURNALED_BYTES: usize = 32 << 10;
const DAY_S: f64 = 86_400.0;

#[derive(Debug)]
pub struct Sizing {
    pub partitions: u32,
    pub batch_bytes: usize,
    /// The throughput of fsynced appends to as many growing files.
    pub growing_mb_per_s: f64,
    pub small_write_us: f64,
    pub space: reactor::disk::Space,
}

impl Sizing {
    /// The highest write throughput of a broker, for its leaders and its followers together.
    fn broker_mb_per_s(&self) -> f64 {
        match self.batch_bytes {
            ..JOURNALED_BYTES => self.growing_mb_per_s / 2.0,
            _ => self.growing_mb_per_s,
        }
    }

    /// A tenth of the disk stays free.
    fn capacity_bytes(&self) -> u64 {
        self.space.free.saturating_sub(self.space.total / 10)
    }

    pub fn to_json(&self) -> Value {
        json!({
            "broker_mb_per_s": self.broker_mb_per_s(),
            "least_latency_us": self.small_write_us,
            "capacity_bytes": self.capacity_bytes(),
        })
    }

    pub fn to_text(&self) -> String {
        format!(
            "a broker on this disk, with {} and batches of {} KiB:\n  \
             can write {:.0} MB/s, for leaders and followers together\n  \
             lets a producer wait at least {} for the fsync\n  \
             has room for {}, which is a retention of one day at {:.1} MB/s",
            number::counted(self.partitions as usize, "busy partition"),
            self.batch_bytes >> 10,
            self.broker_mb_per_s(),
            number::micros(self.small_write_us),
            number::bytes(self.capacity_bytes()),
            self.capacity_bytes() as f64 / DAY_S / 1e6
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: the command promises twice the throughput that the manual does.
    #[test]
    fn small_batches_count_twice_and_a_tenth_stays_free() {
        let of = |batch_bytes| Sizing {
            partitions: 100,
            batch_bytes,
            growing_mb_per_s: 200.0,
            small_write_us: 300.0,
            space: reactor::disk::Space {
                total: 1000,
                free: 700,
            },
        };
        assert_eq!(
            [16 << 10, 32 << 10].map(|bytes| of(bytes).broker_mb_per_s()),
            [100.0, 200.0]
        );
        assert_eq!(of(4096).capacity_bytes(), 600);
    }
}
