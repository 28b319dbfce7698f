//! One life of the process: start, recover, work, and perhaps a clean stop.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use engine::cache::RecordCache;
use engine::directory::{DataDirectory, DirectoryError, PartitionCheckpoint};
use engine::format::partition_metadata;
use engine::journal::{Journal, Replayed, Ring};
use engine::log::Log;
use engine::recovery::{OpenState, Owner, RecoveryReport, replay};
use engine::segment::OpenError;
use reactor::background;
use reactor::sim::Faults;
use types::{LeaderEpoch, PartitionId, TopicIdPartition, TopicPartition};
use uuid::Uuid;

use crate::invariants::{self, LIVENESS, TYPED_ERRORS};
use crate::journal_disk::{self, Outage};
use crate::model::{Dump, LogModel};
use crate::workload;
use crate::world::World;

pub const DATA: &str = "/data";
pub const JOURNAL_DISK: &str = "/journals";
const TOPIC_ID: Uuid = Uuid::from_u128(7);

/// The plan for one run of the process.
#[derive(Clone, Copy, Debug)]
pub struct BootPlan {
    /// From when on the disk fails: before the logs are opened, or after they were checked.
    pub faults: Faults,
    pub faults_from_start: bool,
    pub fail_last_checkpoint: bool,
    /// The journal has its own disk, which then hangs or fails.
    pub journal_outage: Option<Outage>,
    pub steps: u32,
    pub stop_cleanly: bool,
    /// Every log must take an append.
    pub must_live: bool,
}

impl BootPlan {
    pub fn healthy(steps: u32) -> BootPlan {
        BootPlan {
            faults: Faults::default(),
            faults_from_start: false,
            fail_last_checkpoint: false,
            journal_outage: None,
            steps,
            stop_cleanly: true,
            must_live: true,
        }
    }
}

/// The process.
pub struct Boot {
    pub world: Rc<World>,
    pub logs: Vec<Option<Log>>,
    pub shards: Vec<Journal>,
    directory: RefCell<Option<DataDirectory>>,
    pub steps_left: Cell<u32>,
    /// The connection of the consumer that makes all reads.
    pub consumer: Arc<()>,
}

/// Makes the data directory, as an administrator does.
pub fn prepare() -> std::io::Result<()> {
    reactor::disk::create_dir_all(Path::new(DATA))?;
    reactor::disk::create_dir_all(Path::new(JOURNAL_DISK))?;
    reactor::disk::sync_dir(Path::new("/"))
}

impl Boot {
    /// Opens everything. None if the disk did not let it, which is checked to be its right.
    pub async fn start(world: &Rc<World>) -> Option<Boot> {
        world.count(|figures| figures.boots += 1);
        let (mut directory, shards, replayed) = match open_directory(world).await {
            Ok(opened) => opened,
            Err(text) => {
                refused(world, &text);
                return None;
            }
        };
        world.count(|figures| figures.replayed += replayed.batches_appended);
        let mut logs = Vec::new();
        for cell in &world.logs {
            let (partition, exists) = {
                let model = cell.borrow();
                (model.partition.clone(), model.exists)
            };
            let dir = directory.partition_dir(&partition);
            if !reactor::disk::exists(&dir) {
                world.require(!exists, invariants::ACKED_SURVIVES, || {
                    format!("the directory of {partition} is gone")
                });
                let (moved, made);
                (moved, made) = background(move || {
                    let made = directory.create_partition(&partition, TOPIC_ID);
                    (directory, made)
                })
                .await;
                directory = moved;
                match made {
                    Ok(_) => cell.borrow_mut().exists = true,
                    Err(error) => {
                        refused(world, &error.to_string());
                        logs.push(None);
                        continue;
                    }
                }
            }
            logs.push(open_log(world, &directory, &replayed, shard_of(&shards, logs.len()), cell).await);
        }
        Some(Boot {
            world: world.clone(),
            logs,
            shards,
            directory: RefCell::new(Some(directory)),
            steps_left: Cell::new(0),
            consumer: Arc::default(),
        })
    }

    /// Writes the checkpoints, as the broker does every minute.
    pub async fn checkpoint(&self) -> Result<(), DirectoryError> {
        let Some(directory) = self.directory.borrow_mut().take() else {
            return Ok(()); // another task is at it
        };
        let mut told = Vec::new();
        for (cell, log) in self.world.logs.iter().zip(&self.logs) {
            let partition = cell.borrow().partition.clone();
            match log {
                Some(log) => told.push(PartitionCheckpoint::of(partition, log)),
                None => {
                    // not open in this life: what was known stays
                    let state = directory.open_state(&partition);
                    told.push(PartitionCheckpoint {
                        recovery_point: state.recovery_point,
                        log_start: state.log_start,
                        high_watermark: directory.checkpoint(&partition).high_watermark,
                        cleaned: state.cleaned,
                        partition,
                    });
                }
            }
        }
        let mut directory = directory;
        let (directory, told, written) = background(move || {
            let written = directory.write_checkpoints(&told);
            (directory, told, written)
        })
        .await;
        *self.directory.borrow_mut() = Some(directory);
        written?;
        self.world.count(|figures| figures.checkpoints += 1);
        for (cell, log) in self.world.logs.iter().zip(&self.logs) {
            let mut model = cell.borrow_mut();
            let row = told.iter().find(|row| row.partition == model.partition);
            // A cut may have moved the log start back since the row was taken, or may be about to.
            if let (Some(row), Some(log), false) = (row, log, model.is_frozen) {
                let start = row.log_start.unwrap_or_default().min(log.start_offset());
                model.start_durable = model.start_durable.max(start);
            }
        }
        Ok(())
    }

    /// As the broker stops: the logs and the journal of each shard, checkpoints, marker.
    pub async fn stop(&self) {
        let shard_count = self.shards.len().max(1);
        for shard in 0..shard_count {
            let logs = self.world.logs.iter().zip(&self.logs);
            for (cell, log) in logs.skip(shard).step_by(shard_count) {
                let Some(log) = log else { return };
                if let Err(fault) = log.close().await {
                    self.world.disk.note(&format!("no clean stop: {fault}"));
                    self.check_fault(&fault.to_string());
                    return;
                }
                let mut model = cell.borrow_mut();
                let end = model.end();
                model.acked = end;
                model.acked_cached = end;
                model.flushed = end;
            }
            if let Some(journal) = self.shards.get(shard)
                && let Err(error) = journal.close().await
            {
                return self.check_fault(&error.to_string());
            }
        }
        if let Err(error) = self.checkpoint().await {
            return self.check_fault(&error.to_string());
        }
        let Some(directory) = self.directory.borrow_mut().take() else {
            return;
        };
        let (marked, _directory) = background(move || (directory.mark_clean(1), directory)).await;
        match marked {
            Ok(()) => self.world.count(|figures| figures.clean_stops += 1),
            Err(error) => self.check_fault(&error.to_string()),
        }
    }

    /// An error of the disk where the disk is healthy is a bug.
    pub fn check_fault(&self, text: &str) {
        let may = self.world.may_fail.get() || self.world.may_be_full.get();
        self.world.require(may, TYPED_ERRORS, || text.to_owned());
    }

    pub fn any_unopened(&self) -> bool {
        self.logs.iter().any(Option::is_none)
    }
}

/// The shard of the log with this index. Each has its own handle to the journal, and all share the simulated thread.
fn shard_of(shards: &[Journal], index: usize) -> Option<&Journal> {
    shards.get(index.checked_rem(shards.len())?)
}

/// Locks the directory, replays its journal and opens one for this life.
async fn open_directory(world: &Rc<World>) -> Result<(DataDirectory, Vec<Journal>, Replayed), String> {
    let path = Path::new(DATA);
    let opened = || {
        let directory = DataDirectory::open(Path::new(DATA))?;
        directory.begin().map(|()| directory)
    };
    let directory = background(opened).await.map_err(|error| error.to_string())?;
    let Some((mut config, cache_bytes)) = world.journal.clone() else {
        return Ok((directory, Vec::new(), Replayed::default()));
    };
    if reactor::disk::are_on_different_devices(path, Path::new(JOURNAL_DISK)) {
        config.external_dir = Some(JOURNAL_DISK.into());
    }
    let owners: HashMap<PartitionId, Owner> = world
        .logs
        .iter()
        .map(|cell| {
            let model = cell.borrow();
            let owner = Owner {
                topic: model.partition.topic.clone(),
                state: directory.open_state(&model.partition),
                is_compacted: model.is_compacted(),
                is_away: false,
            };
            (model.partition.partition, owner)
        })
        .collect();
    let replayed = background(move || {
        replay(Path::new(DATA), |entry_of: TopicIdPartition| {
            owners.get(&entry_of.partition).cloned()
        })
    })
    .await
    .map_err(|error| error.to_string())?;
    world.count(|figures| {
        figures.shared_journals += u64::from(config.shard_count > 1);
        figures.external_journals += u64::from(config.external_dir.is_some());
    });
    let shard_count = config.shard_count;
    let ring = Ring::open(path, config)
        .await
        .map_err(|error| error.to_string())?;
    let join = |_| Journal::join(&ring, RecordCache::new(Arc::new(cache_bytes.into()), 1));
    Ok((directory, (0..shard_count).filter_map(join).collect(), replayed))
}

/// The state with which the log is opened. Replayed records count as synced.
fn start_of(directory: &DataDirectory, replayed: &Replayed, partition: &TopicPartition) -> OpenState {
    let mut state = directory.open_state(partition);
    if let Some(end) = replayed
        .ends
        .get(&TopicIdPartition::new(TOPIC_ID, partition.partition))
    {
        state.clean = false;
        state.recovery_point = Some(*end);
    }
    state
}

fn refused(world: &World, error: &str) {
    world.count(|figures| figures.refused_starts += 1);
    world.disk.note(&format!("no start: {error}"));
    world.require(
        world.may_fail.get() || world.may_be_full.get() || !world.is_whole(),
        TYPED_ERRORS,
        || error.to_owned(),
    );
}

/// Completes an interrupted creation, as the broker does before it opens a log. Without its topic id a log has no journal.
fn name_topic(dir: &Path) -> std::io::Result<()> {
    let path = dir.join("partition.metadata");
    if reactor::disk::exists(&path) {
        return Ok(());
    }
    reactor::disk::sync_dir(Path::new(DATA))?;
    reactor::disk::write_atomic(&path, partition_metadata::encode(TOPIC_ID).as_bytes())
}

/// Opens a log and holds it against its model.
async fn open_log(
    world: &Rc<World>,
    directory: &DataDirectory,
    replayed: &Replayed,
    journal: Option<&Journal>,
    cell: &RefCell<LogModel>,
) -> Option<Log> {
    let (partition, config, rotted) = {
        let model = cell.borrow();
        (model.partition.clone(), model.config.clone(), model.rotted)
    };
    let loss = replayed
        .lost
        .get(&TopicIdPartition::new(TOPIC_ID, partition.partition));
    // A full disk takes no note of a truncation.
    let is_explained = loss.is_none() || rotted || (cell.borrow().is_frozen && world.may_be_full.get());
    world.require(is_explained, invariants::NO_FALSE_ALARM, || {
        format!("{partition}: {loss:?}")
    });
    let state = start_of(directory, replayed, &partition);
    let dir = directory.partition_dir(&partition);
    if let Err(error) = name_topic(&dir) {
        refused(world, &error.to_string());
        return None;
    }
    let opened: Result<(Log, RecoveryReport), OpenError> = Log::open(&dir, config, state, journal).await;
    // The erasure of the last life's frames may have met a disk error meanwhile.
    if let Some(fault) = journal.and_then(Journal::fault) {
        refused(world, &fault);
        return None;
    }
    match opened {
        Ok((log, report)) => {
            // what is checked here is the log and not the disk
            world.disk.set_faults(Faults::default());
            invariants::check_recovered(world, &mut cell.borrow_mut(), &log, &report);
            world.disk.set_faults(world.faults.get());
            let mut model = cell.borrow_mut();
            // where bits were flipped the log may believe in later epochs than there were
            let believed = log.latest_epoch().filter(|_| model.rotted).unwrap_or_default();
            model.epoch = LeaderEpoch(model.epoch.max(believed).0 + 1);
            log.begin_epoch(model.epoch);
            log.set_high_watermark(log.end_offset());
            Some(log)
        }
        Err(error) => {
            world.count(|figures| figures.refused_starts += 1);
            world.disk.note(&format!("{partition} does not open: {error}"));
            let may = world.may_fail.get() || world.may_be_full.get() || rotted;
            world.require(may, TYPED_ERRORS, || error.to_string());
            None
        }
    }
}

/// Runs one life. Whether it came to its end by itself.
pub async fn live(world: Rc<World>, plan: BootPlan) {
    if plan.faults_from_start {
        set_faults(&world, plan.faults);
    } else {
        set_faults(&world, Faults::default());
    }
    let Some(boot) = Boot::start(&world).await else {
        return;
    };
    set_faults(&world, plan.faults);
    if world.is_violated() {
        return;
    }
    // (Finding 11: a recovery point from before a cut would be believed when the log has grown past it again.)
    if world.logs.iter().any(|log| log.borrow().cuts > 0)
        && let Err(error) = boot.checkpoint().await
    {
        return boot.check_fault(&error.to_string());
    }
    boot.steps_left
        .set(plan.steps * if world.is_reusing { 3 } else { 1 });
    let boot = Rc::new(boot);
    if let Some(outage) = plan.journal_outage {
        return journal_disk::work_until(&boot, outage).await;
    }
    workload::run(&boot).await;
    if plan.must_live {
        world.require(
            !boot.any_unopened() || world.logs.iter().any(|log| log.borrow().rotted),
            LIVENESS,
            || "a log does not open on a healthy disk".to_owned(),
        );
        workload::prove_life(&boot).await;
    }
    if let Some(journal) = boot.shards.first().filter(|_| plan.fail_last_checkpoint) {
        fail_checkpoint(&world, journal).await;
    }
    if plan.stop_cleanly && !world.is_violated() {
        boot.stop().await;
    }
}

/// Runs a checkpoint in which at most one sync fails. At a steady rate, the next error would hide an ignored one: it takes
/// the log offline while the journal still has the records.
async fn fail_checkpoint(world: &World, journal: &Journal) {
    let faults = Faults {
        sync_error_ppm: 300_000,
        is_sync_error_single: true,
        ..world.faults.get()
    };
    set_faults(world, faults);
    journal.checkpoint().await;
    world.disk.set_faults(Faults::default());
}

/// Starts, dumps all logs, and ends.
pub async fn dump_all(world: Rc<World>) -> Option<Vec<Option<Dump>>> {
    set_faults(&world, Faults::default());
    let (directory, shards, replayed) = open_directory(&world).await.ok()?;
    let mut dumps = Vec::new();
    for cell in &world.logs {
        let (partition, config) = {
            let model = cell.borrow();
            (model.partition.clone(), model.config.clone())
        };
        let dir = directory.partition_dir(&partition);
        if !reactor::disk::exists(&dir) {
            dumps.push(None);
            continue;
        }
        let state = start_of(&directory, &replayed, &partition);
        let opened = Log::open(&dir, config, state, shard_of(&shards, dumps.len())).await;
        let dumped = opened.ok().and_then(|(log, _)| {
            let model = cell.borrow();
            invariants::dump(&world, &model, &log).ok()
        });
        dumps.push(dumped);
    }
    Some(dumps)
}

fn set_faults(world: &World, faults: Faults) {
    world.may_fail.set(faults != Faults::default());
    world.faults.set(faults);
    world.disk.set_faults(faults);
}
