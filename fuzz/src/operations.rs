//! Compares logs with their models, lists of batches, after every operation. Input bytes select the operations. Each log has a shard of
//! its own, and all share one journal. A crash copies the directory, truncates or overwrites the unsynced ends of the segments, and replays
//! the journal.

mod model;
mod partition;
mod stage;

use self::stage::Stage;
use crate::choices::Choices;

/// Steps of one run. More steps only make runs slower.
const STEPS_MAX: usize = 60;

/// Runs the operations that `data` selects. The lower four bits of a step's byte choose the operation, and the upper four the shard.
/// The upper four bits of the first byte also give the number of shards.
///
/// # Panics
/// If a log and its model differ.
pub async fn run(data: &[u8]) {
    let shard_count = data.first().map_or(0, |first| usize::from(first >> 4) % 3) + 1;
    let mut choices = Choices::new(data);
    let mut stage = Stage::open(shard_count).await;
    for _ in 0..STEPS_MAX {
        if choices.is_over() {
            break;
        }
        let step = choices.byte();
        let shard = usize::from(step >> 4) % shard_count;
        let partition = &mut stage.partitions[shard];
        match step & 15 {
            0..3 => partition.append(&mut choices),
            3 => stage.checkpoint(shard).await,
            4 => partition.append_from_producer(&mut choices),
            5 => partition.retry(&mut choices),
            6 | 7 => partition.commit().await,
            8 => partition.roll().await,
            9 => partition.delete_records(&mut choices),
            10 => partition.retain(&mut choices),
            11 | 12 => partition.read(&mut choices),
            13 => partition.look_up(&mut choices),
            14 => stage.restart().await,
            _ => stage.crash(&mut choices).await,
        }
        stage.partitions.iter().for_each(|partition| partition.check());
    }
    for partition in &mut stage.partitions {
        partition.commit().await;
        partition.read_all();
    }
    stage.restart().await;
    stage.stop().await;
}
