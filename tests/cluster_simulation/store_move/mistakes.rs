//! An operator errs around a move: wrong addresses, an emptied store, old backups of a store or a disk, and the files of earlier steps.
//!
//! Clients create topics and write records through every broker all the time. So a second controller shows: it acknowledges topics that
//! the cluster lacks in the end. Where the cluster stops, the manual's steps must bring back all that was acknowledged.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use metadata::store::kv::memory::MemoryCluster;
use metadata::store::shared::SavedImage;
use reactor::Chance;
use reactor::sim::seeds::Violation;
use types::{BrokerId, StoreAction};

use super::operator::{
    FIRST_START, LAST, ask, await_arrival, check_topics, count, create_topics, files_of_move, prepare,
    start_operator, stop,
};
use crate::cluster::{Cluster, Ways};
use crate::damage::Backup;
use crate::invariants::LAST_METADATA;
use crate::plan::{Plan, StoreKind};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::{nemesis, replicas, steps};

/// Enough for a broker to start and to lead, or to give up.
const A_WHILE: Duration = Duration::from_secs(3);
/// A move and the first controller after it change the next store about so often.
const TRANSACTIONS_OF_MOVE: u64 = 24;

pub struct StoreMistakes;

impl Scenario for StoreMistakes {
    const SEEDS: u64 = 48;
    const NAME: &'static str = "store-mistakes";
    const MOVES_LOGS: bool = true;
    const CASES: &'static [&'static str] = &[
        "stores-behind-one-address",
        "wrong-voter",
        "emptied-before-the-end",
        "emptied-and-restored",
        "old-store-and-prepared-broker",
        "old-store-and-unprepared-broker",
        "old-disk",
    ];

    fn plan(seed: u64) -> Plan {
        Plan {
            store: [StoreKind::Quorum, StoreKind::Memory][seed as usize % 2],
            producers: 1,
            producer_pause: Duration::from_millis(100),
            readers: 1,
            ..Plan::quiet(LAST + 1, 2)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::find_controller(cluster)?;
        steps::make_topic(cluster)?;
        steps::step(cluster, FIRST_START)?;
        let clients = steps::start_clients(cluster);
        let mut story = Story {
            from: cluster.plan.store,
            chance: Chance::new(seed),
            created: Rc::default(),
            rounds: 0,
            cluster,
        };
        let first = story.next_store();
        story.make_move(first)?;
        if story.chance.coin() {
            let second = story.next_store();
            story.make_move(second)?;
        }
        let created = story.created;
        steps::step(cluster, A_WHILE)?;
        clients.into_iter().for_each(|client| cluster.world.kill(client));
        steps::check_writes(cluster)?;
        check_topics(cluster, created.take())?;
        steps::run(cluster, "all records are read", async |access| {
            Reader::new(1_000, access).read_all().await
        })?;
        replicas::check(cluster)
    }
}

struct Story<'a> {
    cluster: &'a mut Cluster,
    /// The store that has the metadata.
    from: StoreKind,
    chance: Chance,
    /// The topics whose creation was acknowledged.
    created: Rc<RefCell<Vec<String>>>,
    rounds: usize,
}

impl Story<'_> {
    fn next_store(&self) -> StoreKind {
        match self.from {
            StoreKind::Quorum => StoreKind::Memory,
            StoreKind::Memory | StoreKind::Embedded => StoreKind::Quorum,
        }
    }

    fn make_move(&mut self, to: StoreKind) -> Result<(), Violation> {
        let files = files_of_move(self.cluster, self.from, to);
        if self.chance.happens(400_000) {
            self.try_wrong_addresses(&files, to)?;
        }
        prepare(self.cluster, &files)?;
        match (self.chance.below(3), to) {
            (0, _) => self.move_and_restore_disk(to)?,
            (_, StoreKind::Quorum) => self.move_and_restore_store(files)?,
            _ => self.move_into_emptied_store()?,
        }
        await_arrival(self.cluster, to)?;
        self.from = to;
        Ok(())
    }

    /// The move must be refused. If it is not, the later checks show the harm.
    fn try_wrong_addresses(&mut self, files: &[String], to: StoreKind) -> Result<(), Violation> {
        let victim = self.chance.index(LAST);
        let mut files = files.to_vec();
        if to == StoreKind::Quorum {
            count(self.cluster, "wrong-voter");
            let (right, wrong) = (
                format!("@broker-{}:", victim + 1),
                self.chance.pick(&["@store:", "@broker-4:"]),
            );
            files[1] = files[1].replace(&right, wrong);
        } else {
            count(self.cluster, "stores-behind-one-address");
            let is_each_alone = self.chance.coin();
            for index in (0..=LAST).filter(|index| is_each_alone || *index == victim) {
                let own = MemoryCluster::new(nemesis::quick_store());
                self.cluster.other_stores.insert(index, own);
            }
        }
        prepare(self.cluster, &files)?;
        self.try_to_move()?;
        self.let_clients_work()?;
        self.cluster.other_stores.clear();
        Ok(())
    }

    /// The next store loses its content at some point of the move, or just after it.
    fn move_into_emptied_store(&mut self) -> Result<(), Violation> {
        self.create_topics();
        let (store, before) = (self.cluster.store.clone(), self.cluster.store.written().0);
        let emptied_after = before + 1 + self.chance.below(TRANSACTIONS_OF_MOVE);
        let address = self.any_address();
        self.cluster
            .start_client(&format!("mover-{}", self.rounds), async move {
                ask(&address, StoreAction::Move).await;
            });
        let world = &self.cluster.world;
        let outcome = world.run_while(world.now() + A_WHILE, || store.written().0 < emptied_after);
        steps::check(self.cluster, outcome.map(drop))?;
        self.cluster.at_store(|store| store.restore(&[]));
        self.let_clients_work()?;
        check_snapshot(&store)?;
        let address = self.any_address();
        let status = steps::run(self.cluster, "a broker tells its store", async move |_| {
            ask(&address, StoreAction::Status).await
        })?;
        if status.is_some_and(|status| status.is_settled()) {
            count(self.cluster, "emptied-before-the-end");
            return self.complete_move(StoreKind::Memory);
        }
        count(self.cluster, "emptied-and-restored");
        self.restore_store()
    }

    /// "Restore a lost store" of the manual.
    fn restore_store(&mut self) -> Result<(), Violation> {
        self.cluster.absent.extend(0..=LAST);
        let mut copies = Vec::new();
        for index in 0..=LAST {
            stop(self.cluster, index)?;
        }
        for index in 0..=LAST {
            let copy = self.on_machine(index, async |dir| {
                let saved = SavedImage::load(dir).ok()?;
                Some((saved.end_offset(), saved.missed_end(dir).expect("a position")))
            })?;
            copies.extend(copy.map(|(end, seen)| (end, seen, index)));
        }
        let Some(&(end, _, newest)) = copies.iter().max() else {
            return Err(lost("no broker has a copy of the metadata".to_owned()));
        };
        let is_forced = copies.iter().any(|(_, seen, _)| *seen > Some(end));
        self.cluster.at_store(|store| store.restore(&[]));
        steps::step(self.cluster, FIRST_START)?;
        let store = self.cluster.store_of(newest);
        let restored = self.on_machine(newest, async move |dir| {
            let id = BrokerId(newest as i32 + 1);
            SavedImage::load(dir)?.restore(&store, id, is_forced).await
        })?;
        restored.map_err(|error| lost(format!("restore-store fails: {error}")))?;
        self.cluster.absent.clear();
        Ok(())
    }

    /// A broker is down during the move. It returns to a backup of the previous store, perhaps with the files of before step 1.
    fn move_and_restore_store(&mut self, files: Vec<String>) -> Result<(), Violation> {
        self.cluster.absent.insert(LAST);
        stop(self.cluster, LAST)?;
        steps::step(self.cluster, FIRST_START)?;
        let backup = self.cluster.store.backup();
        self.complete_move(StoreKind::Quorum)?;
        steps::step(self.cluster, FIRST_START)?;
        self.cluster.at_store(move |store| store.restore(&backup));
        if self.chance.coin() {
            count(self.cluster, "old-store-and-unprepared-broker");
            self.cluster.properties.insert(LAST, files[..1].to_vec());
        } else {
            count(self.cluster, "old-store-and-prepared-broker");
            // At first it reaches only the previous store and the clients.
            (0..LAST).for_each(|other| self.cluster.cut(LAST, other, Ways::Both));
            self.cluster.start(LAST);
            steps::step(self.cluster, A_WHILE)?;
            self.let_clients_work()?;
            self.cluster.reunite();
        }
        self.cluster.start(LAST);
        self.let_clients_work()?;
        stop(self.cluster, LAST)?;
        self.cluster.properties.insert(LAST, files);
        self.cluster.absent.clear();
        // The backup has a log that has not ended, so a later move needs an empty store.
        self.cluster.at_store(|store| store.restore(&[]));
        Ok(())
    }

    /// A broker returns with a backup of its disk from before the move.
    fn move_and_restore_disk(&mut self, to: StoreKind) -> Result<(), Violation> {
        count(self.cluster, "old-disk");
        let broker = self.chance.index(LAST + 1);
        stop(self.cluster, broker)?;
        let backup = Backup::with_metadata(&self.cluster.world.disk(self.cluster.brokers[broker].host));
        self.complete_move(to)?;
        await_arrival(self.cluster, to)?;
        stop(self.cluster, broker)?;
        backup.replace_directory(self.cluster, broker);
        self.cluster.start(broker);
        self.let_clients_work()
    }

    fn try_to_move(&mut self) -> Result<(), Violation> {
        let address = self.any_address();
        steps::run(self.cluster, "the command ends", async move |_| {
            ask(&address, StoreAction::Move).await;
        })
    }

    fn complete_move(&mut self, to: StoreKind) -> Result<(), Violation> {
        self.create_topics();
        let operator = start_operator(self.cluster, self.rounds as u64, to);
        steps::wait_for(self.cluster, operator, "the command moves the metadata")
    }

    fn let_clients_work(&mut self) -> Result<(), Violation> {
        self.create_topics();
        steps::step(self.cluster, A_WHILE)
    }

    fn create_topics(&mut self) {
        self.rounds += 1;
        let creator = create_topics(steps::access(self.cluster), self.rounds, self.created.clone());
        let for_a_while = async {
            let _done_or_late = reactor::timeout(A_WHILE, creator).await;
        };
        self.cluster
            .start_client(&format!("creator-{}", self.rounds), for_a_while);
    }

    fn any_address(&mut self) -> String {
        self.cluster.addresses()[self.chance.index(LAST)].to_string()
    }

    /// Runs a command on the data directory of a broker.
    fn on_machine<T: 'static>(
        &mut self,
        index: usize,
        command: impl AsyncFnOnce(&Path) -> T + 'static,
    ) -> Result<T, Violation> {
        let (host, result) = (self.cluster.brokers[index].host, Rc::new(RefCell::new(None)));
        let (slot, dir) = (result.clone(), self.cluster.log_dirs()[0]);
        let process = self.cluster.world.start(host, "command", async move {
            slot.replace(Some(command(Path::new(dir)).await));
        });
        steps::wait_for(self.cluster, process, "a command ends")?;
        Ok(result.take().expect("the command has ended"))
    }
}

/// A store in which the log has continued has the snapshot that its head names.
fn check_snapshot(store: &MemoryCluster) -> Result<(), Violation> {
    let keys = store.backup();
    let has = |part: &str| keys.iter().any(|(key, _)| key.contains(part));
    match has("/moved") && !has("/snap/") {
        true => Err(lost(
            "the log has continued in a store that lacks the metadata".to_owned(),
        )),
        false => Ok(()),
    }
}

fn lost(text: String) -> Violation {
    Violation {
        invariant: LAST_METADATA,
        text,
    }
}
