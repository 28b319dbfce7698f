//! The run that writes the directory. It ends with a clean stop, or with a kill or a power cut in one of its last stages.

use std::path::Path;
use std::sync::OnceLock;
use std::time::Duration;

use engine::LogDirectory;
use engine::batch::{BatchBuilder, ControlRecordType, EndTransactionMarker};
use engine::directory::PartitionCheckpoint;
use engine::log::Log;
use reactor::sim::{self, Halt, HaltAfter, Outcome, SimConfig, SimDisk};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};

use super::topics::{self, Done, LOG_DIR, NOW, Topic, Written};

/// The ending with a clean stop. Odd ones are kills, and even ones are power cuts.
const CLEAN: u8 = 0;
/// The endings below interrupt the compaction. The others interrupt the last appends or the stop.
const AFTER_COMPACTION: u8 = 128;

struct History {
    disk: SimDisk,
    written: [Written; 3],
    /// The disk's count of operations before the compaction, after it, and after the stop.
    stages: Vec<u64>,
}

/// A copy of the disk as `ending` leaves it, and the records of each topic.
pub fn directory(ending: u8) -> (SimDisk, [Written; 3]) {
    let history = history(ending);
    (history.disk.fork(), history.written.clone())
}

/// Writing takes longer than a start, so each history is kept.
fn history(ending: u8) -> &'static History {
    static HISTORIES: [OnceLock<History>; 256] = [const { OnceLock::new() }; 256];
    HISTORIES[usize::from(ending)].get_or_init(|| {
        let (disk, mut written, mut stages) = (SimDisk::new(), Default::default(), Vec::new());
        let config = SimConfig {
            halt_after: (ending != CLEAN).then(|| halt(ending)),
            ..SimConfig::new(0)
        };
        match sim::run(&disk, config, write(&disk, &mut written, &mut stages)).expect("a machine") {
            Outcome::Done(done) => done.expect("a healthy disk"),
            Outcome::Stuck => panic!("the engine hangs on a healthy disk"),
            Outcome::PowerCut | Outcome::Killed => {}
        }
        disk.shrink_to_fit();
        History {
            disk,
            written,
            stages,
        }
    })
}

/// Spreads the endings of a stage evenly over its operations.
fn halt(ending: u8) -> HaltAfter {
    let (stage, share) = (usize::from(ending / AFTER_COMPACTION), ending % AFTER_COMPACTION);
    let stages = &history(CLEAN).stages;
    let (from, to) = (stages[stage], stages[stage + 1]);
    HaltAfter {
        halt: if ending % 2 == 1 {
            Halt::Kill
        } else {
            Halt::PowerCut
        },
        operation: from + (to - from) * u64::from(share) / u64::from(AFTER_COMPACTION),
    }
}

async fn write(disk: &SimDisk, written: &mut [Written; 3], stages: &mut Vec<u64>) -> Done {
    let directory = LogDirectory::open(Path::new(LOG_DIR))?;
    let shards = topics::shards(&directory);
    let logs = [
        Topic::Orders.open(&directory, &shards).await?,
        Topic::Profiles.open(&directory, &shards).await?,
        Topic::Images.open(&directory, &shards).await?,
    ];
    for round in 0..6 {
        produce(&logs, written, round).await?;
    }
    // One log start falls inside a batch, and the other one deletes a segment.
    for (topic, start) in [(Topic::Orders, Offset(3)), (Topic::Images, Offset(8))] {
        written[topic as usize].start = start;
        logs[topic as usize].delete_records_before(start)?;
        logs[topic as usize].sync_start().await?;
        logs[topic as usize].apply_retention(NOW)?;
    }
    reactor::sleep(Duration::from_secs(2)).await;
    shards[0].checkpoint().await;
    for (topic, log) in Topic::ALL.into_iter().zip(&logs) {
        let checkpoint = PartitionCheckpoint::of(topic.partition(), log);
        directory.files().add_checkpoint_of(&checkpoint, topic.id())?;
    }
    for round in 6..8 {
        produce(&logs, written, round).await?;
    }
    stages.push(disk.operations());
    let compacted = logs[Topic::Profiles as usize].compact(NOW).await?;
    assert!(compacted.is_some(), "the history lacks its compaction");
    stages.push(disk.operations());
    for round in 8..11 {
        produce(&logs, written, round).await?;
    }
    let ([first, second], [orders, profiles, images]) = (shards, logs);
    first.stop(&[orders, images]).await?;
    second.stop(&[profiles]).await?;
    stages.push(disk.operations());
    Ok(())
}

/// Appends to each topic, and commits. Transactions span two rounds, and every other one is aborted.
async fn produce(logs: &[Log; 3], written: &mut [Written; 3], round: i64) -> Done {
    let ([orders, profiles, images], [of_orders, of_profiles, of_images]) = (logs, &mut *written);
    let by = |producer, builder: BatchBuilder| {
        builder.producer(ProducerId(producer), ProducerEpoch(0), Sequence(2 * round as i32))
    };
    if round % 4 == 0 {
        orders.begin_epoch(LeaderEpoch(round as i32));
    }
    of_orders.append(orders, by(1, Topic::Orders.batch(2 * round)))?;
    of_orders.append(orders, by(2, Topic::Orders.batch(2 * round + 1)).transactional())?;
    if round % 4 == 1 {
        let offset = of_orders.append(orders, marker(ControlRecordType::Abort))?;
        of_orders.aborts.insert(offset);
    } else if round % 4 == 3 {
        of_orders.append(orders, marker(ControlRecordType::Commit))?;
    }
    of_profiles.append(profiles, by(1, Topic::Profiles.batch(2 * round)))?;
    of_profiles.append(profiles, Topic::Profiles.batch(2 * round + 1))?;
    of_images.append(images, Topic::Images.batch(round))?;
    for (log, written) in logs.iter().zip(written) {
        written.commit(log).await?;
    }
    if round % 2 == 1 {
        profiles.roll(NOW).await?;
    }
    Ok(())
}

fn marker(kind: ControlRecordType) -> BatchBuilder {
    let builder = BatchBuilder::new(Offset::ZERO).producer(ProducerId(2), ProducerEpoch(0), Sequence::NONE);
    let (mut builder, marker) = (
        builder.transactional().control(),
        EndTransactionMarker { coordinator_epoch: 0 },
    );
    builder.append(NOW, Some(&kind.key()), Some(&marker.value()));
    builder
}
