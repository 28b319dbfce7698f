//! The journal's own disk hangs or fails under the workload. The process then stops as a broker does, and the power is cut.

use std::io;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use engine::journal::{JOURNAL_DIR, Journal};
use reactor::disk;
use reactor::sim::{Chance, DiskState, Halt};

use crate::boot::{Boot, DATA, JOURNAL_DISK};
use crate::invariants::LIVENESS;
use crate::workload;

/// As in the broker: a truncation waits for the journal.
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(10);
/// Far more than a stop takes on the slowest simulated disk.
const STOP_MAX: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, Debug)]
pub struct Outage {
    state: DiskState,
    /// The outage begins when this part of the workload is left.
    left_percent: u32,
    /// Time from the outage to the stop.
    stop_after: Duration,
    /// The disk never returns.
    pub is_for_good: bool,
}

impl Outage {
    pub fn of(chance: &mut Chance) -> Outage {
        Outage {
            state: chance.pick(&[DiskState::Fails, DiskState::Fails, DiskState::Hangs]),
            left_percent: chance.below(80) as u32,
            stop_after: Duration::from_micros(chance.pick(&[0, 300, 10_000, 500_000])),
            is_for_good: chance.below(3) != 0,
        }
    }
}

pub async fn work_until(boot: &Rc<Boot>, outage: Outage) {
    let (world, own) = (&boot.world, boot.clone());
    let steps_left = boot.steps_left.get() * outage.left_percent / 100;
    // Not awaited: commits wait for a hung disk for ever.
    reactor::spawn(async move { workload::run(&own).await }).detach();
    while boot.steps_left.get() > steps_left && !world.is_violated() {
        reactor::sleep(Duration::from_millis(1)).await;
    }
    world.disk.set_second_disk(Path::new(JOURNAL_DISK), outage.state);
    world.may_fail.set(true);
    world.count(|figures| match outage.state {
        DiskState::Hangs => figures.hung_journal_disks += 1,
        DiskState::Fails => figures.failed_journal_disks += 1,
        DiskState::Works => {}
    });
    reactor::sleep(outage.stop_after).await;
    boot.steps_left.set(0);
    let stopped = reactor::timeout(STOP_MAX, stop(boot)).await;
    world.require(stopped.is_ok(), LIVENESS, || {
        "a stop waits for the journal's disk".to_owned()
    });
    world.disk.halt(Halt::PowerCut);
}

/// Errors do not end this stop. The next start shows whether it has lost records.
async fn stop(boot: &Boot) {
    let closing = boot.world.logs.iter().zip(&boot.logs).map(async |(model, log)| {
        let is_truncating = model.borrow().is_frozen;
        let timeout = if is_truncating {
            TRUNCATION_TIMEOUT
        } else {
            STOP_MAX
        };
        reactor::timeout(timeout, log.as_ref()?.close()).await.ok()
    });
    reactor::join_all(closing).await;
    reactor::join_all(boot.shards.iter().map(Journal::close)).await;
}

/// Mounts an empty disk, and permits a start without the journal, as an operator does.
pub fn replace() -> io::Result<()> {
    disk::remove_dir_all(Path::new(JOURNAL_DISK))?;
    crate::boot::prepare()?;
    let links = Path::new(DATA).join(JOURNAL_DIR).join("external");
    match disk::exists(&links) {
        true => disk::write_atomic(&links.join("lost"), b""),
        false => Ok(()),
    }
}
