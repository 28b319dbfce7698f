//! Every batch that a reader of any cluster has received.
//!
//! An unclean election gives a partition a second history, but a leader epoch and an offset still name one batch. If all readers find
//! the same batch before it, then each log is a part of one history.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use super::log::{BatchIdentity, Isolation, Log};
use crate::access::Access;
use crate::invariants::MIRROR_PREFIX;
use crate::model::Model;
use crate::transactional_producer::PARTITIONS;

const READ_EVERY: Duration = Duration::from_millis(700);

/// A partition, a leader epoch and an offset.
type LogPosition = (usize, i32, i64);

#[derive(Default)]
struct SeenBatches {
    batches: BTreeMap<LogPosition, BatchIdentity>,
    predecessors: BTreeMap<LogPosition, BatchIdentity>,
    values: BTreeMap<LogPosition, Vec<u8>>,
}

#[derive(Clone, Default)]
pub struct History(Rc<RefCell<SeenBatches>>);

impl History {
    /// Reads the whole topic again and again, until the process is killed. Reports to `verdict`.
    pub async fn watch(self, side: usize, access: Access, is_compacted: bool, verdict: Model) {
        loop {
            for partition in 0..PARTITIONS {
                if let Ok(log) = Log::read(&access, partition, Isolation::ReadUncommitted).await
                    && let Err(text) = self.add(&log, is_compacted)
                {
                    verdict.violate(MIRROR_PREFIX, format!("{text}: cluster {} has {log}", side + 1));
                }
            }
            reactor::sleep(READ_EVERY).await;
        }
    }

    fn add(&self, log: &Log, is_compacted: bool) -> Result<(), String> {
        let mut known = self.0.borrow_mut();
        // Compaction rewrites batches, and keeps only the offsets and the values of records.
        if is_compacted {
            for record in &log.records {
                let place = (log.partition, record.epoch, record.offset);
                let earlier = known.values.entry(place).or_insert_with(|| record.value.clone());
                if *earlier != record.value {
                    return Err(format!(
                        "offset {} had {earlier:?}, and now {:?}",
                        record.offset, record.value
                    ));
                }
            }
            return Ok(());
        }
        let mut previous = None;
        for batch in &log.batches {
            let place = (log.partition, batch.epoch, batch.base);
            let earlier = *known.batches.entry(place).or_insert(*batch);
            if earlier != *batch {
                return Err(format!("a reader has received {earlier:?}, and now {batch:?}"));
            }
            if let Some(previous) = previous.replace(*batch) {
                let earlier = *known.predecessors.entry(place).or_insert(previous);
                if earlier != previous {
                    return Err(format!(
                        "{batch:?} has followed {earlier:?}, and now follows {previous:?}"
                    ));
                }
            }
        }
        Ok(())
    }
}
