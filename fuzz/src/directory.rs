//! Damages a log directory that the engine has written, and starts on it.
//!
//! The engine runs on the simulated machine. So a power cut can interrupt any step, an input always has the same result, and a hang is a
//! finding within a second. `history` writes the directory, `damage` changes its files, and `consumer` judges what the logs serve.

mod consumer;
mod damage;
mod history;
mod topics;

use std::path::Path;

use engine::LogDirectory;
use engine::log::Log;
use engine::upkeep::ScrubRules;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};
use types::Offset;

use self::consumer::Consumer;
use self::damage::Harm;
use self::topics::{LOG_DIR, NOW, Topic, Written};
use crate::choices::Choices;

/// Other replicas exist, so gaps and false epochs count as damage.
const REPLICATED: u8 = 1;
/// The scrubber finds the damage before compaction meets it.
const SCRUB: u8 = 2;

/// An intact directory needs some thousand polls.
const POLLS_MAX: u64 = 200_000;

/// # Panics
/// If the engine panics or hangs, or breaks a rule of [`Consumer`].
pub fn run(data: &[u8]) {
    let mut choices = Choices::new(data);
    let (disk, mut written) = history::directory(choices.byte());
    let switches = choices.byte();
    let harms = boot(&disk, async { damage::apply(&mut choices) });
    boot(&disk, live(&mut written, harms, Some(switches)));
    // The second start reads what the first one has repaired, appended and compacted.
    boot(&disk, live(&mut written, harms, None));
}

/// Runs one process on the machine.
fn boot<T>(disk: &SimDisk, main: impl Future<Output = T>) -> T {
    let config = SimConfig {
        polls_max: POLLS_MAX,
        ..SimConfig::new(0)
    };
    let outcome = sim::run(disk, config, main).expect("a machine");
    assert_eq!(disk.panics(), Vec::<String>::new(), "a task has panicked");
    let Outcome::Done(result) = outcome else {
        panic!("the engine hangs");
    };
    result
}

/// Starts, reads everything, and stops. With switches, the logs also do a broker's work.
async fn live(written: &mut [Written; 3], harms: [Harm; 3], switches: Option<u8>) {
    let is_intact = harms == [Harm::Derived; 3];
    let checked_from = checked_from();
    let directory = match LogDirectory::open(Path::new(LOG_DIR)) {
        Ok(directory) => directory,
        Err(error) => return assert!(!is_intact, "an intact directory does not open: {error}"),
    };
    let (shards, mut logs) = (topics::shards(&directory), [Vec::new(), Vec::new()]);
    for (index, topic) in Topic::ALL.into_iter().enumerate() {
        let (written, harm) = (&mut written[index], harms[index]);
        let log = match topic.open(&directory, &shards).await {
            Ok(log) => log,
            Err(error) => {
                assert!(harm > Harm::Derived, "an intact log does not open: {error}");
                continue;
            }
        };
        log.set_high_watermark(log.end_offset());
        log.set_replicated(switches.is_some_and(|switches| switches & REPLICATED != 0));
        let consumer = Consumer {
            topic,
            log: &log,
            written,
            harm,
            checked_from: checked_from[index],
        };
        consumer.read_everything().await;
        if let Some(switches) = switches {
            let worked = work(topic, &log, written, switches).await;
            assert!(
                worked.is_ok() || harm > Harm::Derived,
                "an intact log fails: {worked:?}"
            );
        }
        logs[topic.shard()].push(log);
    }
    for (shard, logs) in shards.into_iter().zip(logs) {
        let stopped = shard.stop(&logs).await;
        assert!(
            stopped.is_ok() || !is_intact,
            "an intact directory does not stop: {stopped:?}"
        );
    }
}

/// The offsets from which the next start must check the batches of each topic. `None` if it may trust all of them.
fn checked_from() -> [Option<Offset>; 3] {
    let locked = LogDirectory::lock(Path::new(LOG_DIR)).ok();
    Topic::ALL.map(|topic| {
        let state = locked.as_ref()?.found_state(&topic.partition(), topic.id());
        (!state.clean).then_some(state.recovery_point.unwrap_or(Offset::ZERO))
    })
}

/// A producer appends, and the upkeep reads the whole log.
async fn work(topic: Topic, log: &Log, written: &mut Written, switches: u8) -> topics::Done {
    if switches & SCRUB != 0 {
        let rules = ScrubRules {
            interval_ms: 1,
            bytes_per_second: 0.0,
        };
        log.scrub(NOW, rules).await?;
        log.lost_markers().await?;
    }
    written.append(log, topic.batch(1000))?;
    written.commit(log).await?;
    log.roll(NOW).await?;
    log.sync().await?;
    log.compact(NOW).await?;
    log.apply_retention(NOW)?;
    Ok(())
}
