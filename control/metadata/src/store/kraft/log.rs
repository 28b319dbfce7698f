//! The quorum's implementation of the metadata log's contract.

use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::Endpoint;
use reactor::Task;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};

use super::contacts::Contacts;
use super::disk_task::Op;
use super::election_state;
use super::files::{self, Files};
use super::host::Host;
use super::identity::{Identity, derived_cluster_id};
use super::network::{QuorumNetwork, QuorumServer};
use super::seen_file::SeenFile;
use crate::image::ClusterImage;
use crate::quorum::{Core, CoreConfig, Event, ReplicaKey, Timers, VoterSet};
use crate::record::Record;
use crate::store::batch::LogBatch;
use crate::store::embedded::reserve::HANDOVER_BYTES;
use crate::store::embedded::{LOG_DIR, recover, snapshot};
use crate::store::error::{AppendError, LogFault, OpenError, ReadError, SnapshotError};
use crate::store::meta_log::{Appended, LeadError, Leadership, Member, Snapshot, SnapshotId};

/// Location and settings of this replica.
#[derive(Clone, Debug)]
pub struct QuorumConfig {
    /// The data directory. The log has its own directory in it.
    pub dir: PathBuf,
    /// The voters, until the log names others.
    pub voters: VoterSet,
    /// This node's directories contain partitions. If its log is missing, it must not found another cluster.
    pub has_records: bool,
    pub timers: Timers,
    pub network: Arc<dyn QuorumNetwork>,
}

/// How long [`QuorumMetaLog::lead`] waits for the end of an election, in election timeouts.
const ELECTIONS_WAITED: u32 = 8;
/// How long a leader that resigns waits for its successor.
const SUCCESSOR_WAIT: Duration = Duration::from_millis(500);

/// Handle of this replica. Dropping the last one ends the replica.
#[derive(Clone)]
pub struct QuorumMetaLog(Rc<Open>);

struct Open {
    host: Rc<Host>,
    election: Duration,
    tasks: [Task<()>; 4],
}

impl Drop for Open {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl QuorumMetaLog {
    /// Opens this member's replica, which joins the quorum at once. Also returns the cluster's id as
    /// far as it is known: see [`QuorumMetaLog::cluster_id`].
    pub fn open(config: &QuorumConfig, member: &Member) -> Result<(QuorumMetaLog, String), OpenError> {
        let dir = config.dir.join(LOG_DIR);
        let with_remedy = |error: OpenError| error.of_voter(member.id, &dir);
        let (files, mut log) = Files::open(dir.clone()).map_err(with_remedy)?;
        let seen_file = Rc::new(SeenFile::open(&config.dir));
        log.seen = seen_file.stored();
        let state = election_state::load(&files.dir).map_err(with_remedy)?;
        let directory = member.log_dirs.first().copied().unwrap_or(DirectoryId::MIGRATING);
        let node = ReplicaKey::new(member.id, directory);
        let core_config = CoreConfig {
            node,
            voters: config.voters.clone(),
            has_records: config.has_records,
            timers: config.timers.clone(),
            seed: reactor::random_u64(),
        };
        let has_voted = state.epoch > ControllerEpoch(0);
        let core = Core::new(reactor::now(), core_config, state, log);
        let is_used = has_voted || core.log().end() > Offset::ZERO || core.voters().log_id().is_some();
        let identity = match &member.cluster_id {
            Some(id) => Identity::Settled(id.clone()),
            // An earlier release was interrupted at its first start, before it had stored the id.
            None if is_used => Identity::Settled(derived_cluster_id(&config.voters)),
            None => Identity::open(node, member.endpoint.clone(), config.voters.clone()),
        };
        let cluster_id = identity.id().to_owned();
        let contacts = Contacts::new(config.timers.fetch);
        let host = Host::new(member.clone(), identity, core, files, seen_file.clone(), contacts);
        let peers = config.network.open(QuorumServer(Rc::downgrade(&host)));
        let _first = host.peers.set(peers);
        let tasks = [
            reactor::spawn(Host::watch_time(Rc::downgrade(&host))),
            reactor::spawn(Host::write_queue(Rc::downgrade(&host))),
            reactor::spawn(Host::keep_address(Rc::downgrade(&host))),
            reactor::spawn(seen_file.keep_synced()),
        ];
        let election = config.timers.election + config.timers.fetch;
        let log = QuorumMetaLog(Rc::new(Open {
            host,
            election,
            tasks,
        }));
        Ok((log, cluster_id))
    }

    /// See [`crate::store::MetaLog::close`].
    pub fn close(&self) {
        self.0.tasks.iter().for_each(Task::abort);
        let moved = self.fault("use", "the metadata has moved to another store");
        self.host().fault.replace(Some(moved));
    }

    /// Waits until this replica has every record that was committed before it was opened. Before that its end may be any earlier one,
    /// even the start of the log.
    pub async fn caught_up(&self) -> Result<(), LogFault> {
        let host = self.host();
        loop {
            let changed = host.changed.notified();
            if let Some(fault) = &*host.fault.borrow() {
                return Err(fault.clone());
            }
            {
                let committed = host.committed();
                let core = host.core.borrow();
                // A snapshot counts as committed without any contact, so only the leader's high watermark shows what is missing.
                let is_confirmed = core.is_leader() || core.is_leader_committed_below(committed);
                // A new leader's high watermark is stale until it has committed a record of its own epoch.
                if is_confirmed && core.log().epoch_before(committed) == core.epoch() {
                    return Ok(());
                }
            }
            changed.await;
        }
    }

    /// On an empty directory the id can change until [`QuorumMetaLog::caught_up`] has returned.
    pub fn cluster_id(&self) -> String {
        self.host().identity.borrow().id().to_owned()
    }

    pub(super) fn host(&self) -> &Host {
        &self.0.host
    }

    /// This replica, for requests of others.
    pub fn server(&self) -> QuorumServer {
        QuorumServer(Rc::downgrade(&self.0.host))
    }

    /// Why no change can be committed now, as far as this member knows.
    pub fn obstacle(&self) -> Option<String> {
        self.host().obstacle()
    }

    /// The number of voters that answer, and of all voters; `None` if another member leads.
    pub fn voters_answering(&self) -> Option<(usize, usize)> {
        self.host().voters_answering()
    }

    /// This voter's address in the log, if it does not answer there.
    pub fn wrong_address(&self) -> Option<Endpoint> {
        self.host().wrong_address()
    }

    /// See [`Core::has_lost_vote`].
    pub fn has_lost_vote(&self) -> bool {
        self.host().core.borrow().has_lost_vote()
    }

    /// See [`crate::store::MetaLog::majority_silence`].
    pub fn majority_silence(&self) -> Duration {
        let now = reactor::now();
        let reached = self.host().core.borrow().majority_reached(now);
        reached.map_or(Duration::MAX, |reached| now.saturating_since(reached))
    }

    pub fn controller(&self) -> Option<Leadership> {
        self.host().controller()
    }

    /// See [`crate::store::MetaLog::follows_controller`].
    pub fn follows_controller(&self) -> bool {
        self.host().core.borrow().is_log_accepted()
    }

    pub async fn controller_changed(&self, seen: Option<&Leadership>) -> Option<Leadership> {
        loop {
            let changed = self.host().changed.notified();
            let controller = self.controller();
            if controller.as_ref() != seen {
                return controller;
            }
            changed.await;
        }
    }

    /// Waits for the result of an election. Starts one if the leader is the one that the caller believes to
    /// be dead.
    pub async fn lead(&self, predecessor: Option<ControllerEpoch>) -> Result<ControllerEpoch, LeadError> {
        let host = self.host();
        let began = reactor::now();
        if let Some(epoch) = predecessor {
            host.step(Event::Suspect(epoch));
        }
        let decided = async {
            loop {
                let changed = host.changed.notified();
                if let Some(fault) = &*host.fault.borrow() {
                    return Err(AppendError::from(fault.clone()).into());
                }
                {
                    let core = host.core.borrow();
                    // Readers see the records only once they are on this disk, too.
                    let is_shown = core.log().durable() >= core.high_watermark();
                    if core.is_ready() && is_shown {
                        return Ok(core.epoch());
                    }
                    let is_other = core.leader().is_some_and(|leader| leader != host.member.id);
                    let is_alive = predecessor.is_none_or(|epoch| core.epoch() > epoch)
                        || core.has_heard_leader_since(began);
                    if is_other && is_alive {
                        drop(core);
                        if let Some(leadership) = host.controller() {
                            return Err(LeadError::Taken(leadership));
                        }
                    }
                }
                changed.await;
            }
        };
        let timeout = self.0.election * ELECTIONS_WAITED;
        reactor::timeout(timeout, decided).await.unwrap_or_else(|_| {
            Err(LeadError::Unavailable(
                "the voters of the quorum have not elected a leader".to_owned(),
            ))
        })
    }

    /// Waits shortly for the successor, since the process may end after this.
    pub async fn resign(&self, epoch: ControllerEpoch) {
        let seen = self.controller();
        self.host().step(Event::Resign(epoch));
        let succeeded = async {
            loop {
                let changed = self.host().changed.notified();
                if self.controller().is_some_and(|now| Some(&now) != seen.as_ref()) {
                    return;
                }
                changed.await;
            }
        };
        if self.host().core.borrow().voters().len() > 1
            && reactor::timeout(SUCCESSOR_WAIT, succeeded).await.is_err()
        {
            tracing::info!(epoch = epoch.0, "no successor yet");
        }
    }

    /// Resigns, and lets `successor` campaign first.
    pub fn resign_for(&self, epoch: ControllerEpoch, successor: BrokerId) {
        self.host().step(Event::ResignFor(epoch, successor));
    }

    /// When one of these observers last asked this replica for the log. A follower is asked only by those that seek the leader.
    pub fn last_observer_fetch(&self, is_meant: &dyn Fn(BrokerId) -> bool) -> Option<reactor::Instant> {
        self.host().contacts.last_observer_fetch(is_meant)
    }

    /// The offset that an append gets now. Records before it may be uncommitted.
    pub(crate) fn next_offset(&self) -> Offset {
        self.host().core.borrow().log().end()
    }

    pub async fn append(&self, epoch: ControllerEpoch, records: &[Record]) -> Result<Appended, AppendError> {
        let host = self.host();
        let had_space = self.fits(0, HANDOVER_BYTES);
        let answered = host.propose(epoch, records)?;
        let answer = answered
            .await
            .unwrap_or_else(|_| Err(self.fault("append", "the log was closed").into()));
        // One full disk must not stop the changes of the whole cluster. Each voter hands over only once, so
        // the quorum keeps a leader if all disks are full.
        let has_successor = host.core.borrow().voters().len() > 1;
        if has_successor && had_space && !self.fits(0, HANDOVER_BYTES) {
            tracing::warn!(epoch = epoch.0, "the disk of the metadata log is full; resigning");
            host.step(Event::Resign(epoch));
        }
        answer
    }

    /// Whether the disk has space for `bytes` of log, and for `spare_bytes` behind them.
    pub(in crate::store) fn fits(&self, bytes: u64, spare_bytes: u64) -> bool {
        self.host().files.borrow().fits(bytes, spare_bytes)
    }

    /// See [`crate::store::MetaLog::refusal`].
    pub fn refusal(&self) -> Option<String> {
        let fault = self.host().fault.borrow().as_ref().map(ToString::to_string);
        fault.or_else(|| self.host().disk_space.refusal())
    }

    /// See [`crate::store::MetaLog::refusal_changed`].
    pub async fn refusal_changed(&self, seen: Option<&str>) -> Option<String> {
        self.host().refusal_changed(seen).await
    }

    fn fault(&self, operation: &'static str, what: &str) -> LogFault {
        let known = self.host().fault.borrow().clone();
        known.unwrap_or_else(|| {
            let dir = self.host().files.borrow().dir.clone();
            LogFault::new(operation, &dir, &std::io::Error::other(what.to_owned()))
        })
    }

    pub fn read(&self, from: Offset, max_bytes: usize) -> Result<Vec<LogBatch>, ReadError> {
        let (log_start, end) = (self.start_offset(), self.end_offset());
        if from < log_start {
            return Err(ReadError::BehindLog { from, log_start });
        }
        if from > end {
            return Err(ReadError::PastEnd { from, end });
        }
        self.host().files.borrow().read(from, end, max_bytes)
    }

    pub fn snapshot(&self) -> Result<Option<Snapshot>, OpenError> {
        self.host().files.borrow().load_snapshot()
    }

    /// Each member makes its own snapshots, of committed records.
    pub async fn write_snapshot(&self, image: ClusterImage) -> Result<SnapshotId, SnapshotError> {
        let host = self.host();
        let position = image.position();
        let id = SnapshotId {
            end_offset: position.offset.next(),
            epoch: position.epoch,
        };
        let end = self.end_offset();
        if id.end_offset > end {
            return Err(SnapshotError::PastEnd {
                offset: id.end_offset,
                end,
            });
        }
        let path = host.files.borrow().snapshot_path(id);
        let io = |operation, source| SnapshotError::Io {
            operation,
            path: path.clone(),
            source,
        };
        if host.files.borrow().snapshot.is_some_and(|known| known >= id) {
            return Ok(id);
        }
        let (done, begun) = reactor::oneshot();
        host.queue.borrow_mut().push_back(Op::Begin {
            done: std::cell::RefCell::new(Some(done)),
        });
        host.queued.notify_waiters();
        match begun.await {
            Ok(begun) => begun.map_err(|source| io("creation", source))?,
            Err(_) => return Err(io("creation", std::io::Error::other("the log was closed"))),
        }
        let voters = host.core.borrow().log().voters_at(id.end_offset).cloned();
        let target = path.clone();
        let written = reactor::background(move || {
            let bytes = files::encode_snapshot(id, voters.as_ref(), &image.to_records())?;
            snapshot::write(&target, id, &bytes).map_err(|source| SnapshotError::Io {
                operation: "write",
                path: target,
                source,
            })
        });
        written.await?;
        // In the meantime a newer snapshot may have arrived from the leader.
        if host.files.borrow().snapshot.is_some_and(|known| known >= id) {
            return Ok(id);
        }
        let superseded = host.files.borrow_mut().snapshot_written(id);
        let log_start = host.files.borrow().start();
        host.tell(Event::SnapshotWritten { id, log_start }).await;
        snapshot::remove_superseded(superseded).await?;
        Ok(id)
    }

    pub fn voters(&self) -> Vec<BrokerId> {
        self.host().core.borrow().voters().ids().collect()
    }

    pub fn bootstrap_records(&self) -> Result<Option<Vec<Record>>, OpenError> {
        recover::load_bootstrap(&self.host().files.borrow().dir)
    }

    pub fn bytes_since_snapshot(&self) -> u64 {
        self.host().files.borrow().size_bytes()
    }

    pub fn start_offset(&self) -> Offset {
        let host = self.host();
        let start = host.core.borrow().log().start_offset();
        start.max(host.files.borrow().start())
    }

    /// All records below are committed and on this disk.
    pub fn end_offset(&self) -> Offset {
        self.host().committed()
    }

    pub async fn wait_past(&self, offset: Offset) -> Result<Offset, LogFault> {
        loop {
            let changed = self.host().changed.notified();
            let end = self.end_offset();
            if end > offset {
                return Ok(end);
            }
            if let Some(fault) = &*self.host().fault.borrow() {
                return Err(fault.clone());
            }
            changed.await;
        }
    }
}
