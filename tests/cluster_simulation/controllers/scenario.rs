//! An operator formats, empties and restores the disks of dedicated controllers, and gives nodes wrong addresses, while clients work.
//!
//! No broker may lose a partition or its copy of the metadata, and no second controller may acknowledge a change. The manual's steps must
//! then bring back every acknowledged topic and record.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::checks::Topics;
use super::disk::DiskCopy;
use super::stage::{BROKERS, CONTROLLERS, SPARE, Stage};
use super::voters;
use crate::access::pause;
use crate::cluster::Cluster;
use crate::plan::{Plan, StoreKind};
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::{replicas, steps};

const NODES: [i32; 5] = [
    BROKERS[0],
    BROKERS[1],
    CONTROLLERS[0],
    CONTROLLERS[1],
    CONTROLLERS[2],
];
const EPISODES: usize = 2;
/// Longer than a replica takes to sync its note of the committed records.
const SETTLE: Duration = Duration::from_millis(1_500);
/// The operator looks for the cause, and restarts some nodes after each round.
const ROUNDS: usize = 6;
const ROUND: Duration = Duration::from_millis(900);
/// Longer than a single bootstrap server waits before it founds a cluster.
const FOUNDING: Duration = Duration::from_secs(6);

pub struct Controllers;

impl Scenario for Controllers {
    const SEEDS: u64 = 40;
    const NAME: &'static str = "controllers";
    const CASES: &'static [&'static str] = &[
        "formatted-again",
        "emptied",
        "restored",
        "one-disk",
        "all-disks",
        "original-disks-return",
        "rebuilt",
        "wrong-servers",
        "lone-founder",
        "voters-replaced",
    ];

    fn plan(_: u64) -> Plan {
        Plan {
            store: StoreKind::Quorum,
            spare_brokers: BROKERS.len(),
            producers: 1,
            producer_pause: Duration::from_millis(300),
            min_insync: 1,
            ..Plan::quiet(BROKERS.len(), 1)
        }
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut operator = Operator::begin(Stage::new(seed, cluster))?;
        let clients = steps::start_clients(operator.stage.cluster);
        for _ in 0..EPISODES {
            operator.episode()?;
        }
        clients.into_iter().for_each(|client| cluster.world.kill(client));
        steps::check_writes(cluster)?;
        steps::run(cluster, "all records are read", async |access| {
            Reader::new(1_000, access).read_all().await
        })?;
        replicas::check(cluster)
    }
}

/// Between its episodes, the voters are [`CONTROLLERS`], and every node's file names them.
struct Operator<'a> {
    stage: Stage<'a>,
    topics: Topics,
    /// The controllers' disks before each episode.
    backups: Vec<[DiskCopy; 3]>,
    /// The bootstrap servers of earlier steps.
    earlier_servers: Vec<Vec<i32>>,
}

impl<'a> Operator<'a> {
    fn begin(mut stage: Stage<'a>) -> Result<Operator<'a>, Violation> {
        if stage.is_formatted {
            CONTROLLERS.into_iter().for_each(|id| stage.format(id));
        }
        stage.configure(&NODES, &CONTROLLERS);
        stage.start(&NODES);
        steps::make_topic(stage.cluster)?;
        steps::check_writes(stage.cluster)?;
        Ok(Operator {
            stage,
            topics: Topics::default(),
            backups: Vec::new(),
            earlier_servers: Vec::new(),
        })
    }

    fn episode(&mut self) -> Result<(), Violation> {
        self.backups.push(self.stage.copy_disks());
        // An election after the backup makes the restored voters use its epoch a second time.
        if self.stage.chance.coin() {
            self.stage.restart(&CONTROLLERS);
        }
        self.work()?;
        steps::step(self.stage.cluster, SETTLE)?;
        match self.stage.chance.below(8) {
            0..4 => self.lose_all_disks()?,
            4 => self.lose_one_disk()?,
            5 => self.give_wrong_servers()?,
            6 => self.found_alone()?,
            _ => self.replace_voters()?,
        }
        self.work()
    }

    /// The cluster takes a topic and a record, and has lost nothing.
    fn work(&mut self) -> Result<(), Violation> {
        let topics = self.topics.clone();
        steps::run(self.stage.cluster, "a topic is created", async move |access| {
            while !topics.create(&access).await {
                pause().await;
            }
        })?;
        self.topics.check_listed(&mut self.stage)?;
        steps::check_writes(self.stage.cluster)?;
        steps::run(self.stage.cluster, "all replicas are in sync", async |access| {
            while !access.is_fully_replicated().await {
                pause().await;
            }
            voters::await_all(&access).await;
        })?;
        self.topics.check_disks(&self.stage)
    }

    /// Time passes. A supervisor starts these nodes whenever they have stopped, and the operator restarts some.
    fn watch(&mut self, nodes: &[i32]) -> Result<(), Violation> {
        let creator = self
            .topics
            .clone()
            .keep_creating(steps::access(self.stage.cluster));
        let name = format!("creator-{}", self.stage.cluster.world.polls());
        let creator = self.stage.cluster.start_client(&name, creator);
        for _ in 0..ROUNDS {
            self.stage.start(nodes);
            steps::step(self.stage.cluster, ROUND)?;
            self.topics.check_disks(&self.stage)?;
            let mut victims = nodes.to_vec();
            match self.stage.chance.below(4) {
                0 => victims.retain(|id| CONTROLLERS.contains(id)),
                _ => victims.retain(|_| self.stage.chance.happens(150_000)),
            }
            self.stage.crash(&victims);
        }
        self.stage.cluster.world.kill(creator);
        self.stage.start(nodes);
        Ok(())
    }

    /// Stops these controllers, and spoils their disks in one way. Returns the disks that they had.
    fn spoil_disks(&mut self, victims: &[i32]) -> [DiskCopy; 3] {
        self.stage.crash(victims);
        let originals = self.stage.copy_disks();
        let backup = &self.backups[self.stage.chance.index(self.backups.len())];
        let is_restored = self.stage.chance.coin();
        for (id, old) in CONTROLLERS
            .into_iter()
            .zip(backup)
            .filter(|(id, _)| victims.contains(id))
        {
            if is_restored {
                self.stage.count("restored");
                self.stage.replace_disk(id, old.clone());
            } else if self.stage.is_formatted {
                self.stage.count("formatted-again");
                self.stage.format(id);
            } else {
                self.stage.count("emptied");
                self.stage.replace_disk(id, DiskCopy::default());
            }
        }
        originals
    }

    fn lose_all_disks(&mut self) -> Result<(), Violation> {
        self.stage.count("all-disks");
        let is_site_down = self.stage.chance.coin();
        if is_site_down {
            self.stage.crash(&BROKERS);
        }
        let originals = self.spoil_disks(&CONTROLLERS);
        // The other log grows while no broker sees it.
        if is_site_down {
            self.watch(&CONTROLLERS)?;
        }
        self.watch(&NODES)?;
        if self.stage.chance.coin() {
            return self.rebuild();
        }
        self.stage.count("original-disks-return");
        self.stage.crash(&NODES);
        for (id, original) in CONTROLLERS.into_iter().zip(originals) {
            self.stage.replace_disk(id, original);
        }
        self.stage.start(&NODES);
        Ok(())
    }

    /// The steps of `docs/operate/disaster-recovery.md` for a cluster whose controllers are all lost.
    fn rebuild(&mut self) -> Result<(), Violation> {
        self.stage.count("rebuilt");
        self.stage.crash(&NODES);
        let survivor = voters::rebuild(&self.stage);
        for id in CONTROLLERS {
            self.stage.replace_disk(id, DiskCopy::default());
        }
        self.configure_all([&[survivor][..], &CONTROLLERS].concat());
        self.stage.start(&NODES);
        self.return_votes(survivor)
    }

    fn lose_one_disk(&mut self) -> Result<(), Violation> {
        self.stage.count("one-disk");
        let victim = self.stage.chance.pick(&CONTROLLERS);
        self.spoil_disks(&[victim]);
        self.watch(&NODES)?;
        self.renew_voter(victim)
    }

    /// Some nodes restart with a part of the servers, with one that does not run, or with the file of an earlier step.
    fn give_wrong_servers(&mut self) -> Result<(), Violation> {
        self.stage.count("wrong-servers");
        for id in NODES {
            let chance = &mut self.stage.chance;
            let mut lists = vec![vec![SPARE], vec![chance.pick(&CONTROLLERS)], CONTROLLERS.to_vec()];
            lists.extend(self.earlier_servers.iter().cloned());
            let servers = lists.swap_remove(chance.index(lists.len()));
            self.stage.configure(&[id], &servers);
            self.stage.restart(&[id]);
        }
        self.watch(&NODES)?;
        self.stage.configure(&NODES, &CONTROLLERS);
        Ok(())
    }

    /// A new controller has only its own address, and founds a cluster with the same id. A broker gets that address, too.
    fn found_alone(&mut self) -> Result<(), Violation> {
        self.stage.count("lone-founder");
        let misled = self.stage.chance.pick(&BROKERS);
        self.stage.replace_disk(SPARE, DiskCopy::default());
        self.stage.configure(&[SPARE, misled], &[SPARE]);
        self.stage.start(&[SPARE]);
        steps::step(self.stage.cluster, FOUNDING)?;
        self.stage.restart(&[misled]);
        self.watch(&[&NODES[..], &[SPARE]].concat())?;
        self.stage.crash(&[SPARE]);
        self.stage.configure(&[misled], &CONTROLLERS);
        Ok(())
    }

    /// No mistake, but the source of outdated files and logs: a broker misses the replacement of all voters.
    fn replace_voters(&mut self) -> Result<(), Violation> {
        self.stage.count("voters-replaced");
        let away = self.stage.chance.pick(&BROKERS);
        self.stage.crash(&[away]);
        self.stage.replace_disk(SPARE, DiskCopy::default());
        self.configure_all([&CONTROLLERS[..], &[SPARE]].concat());
        self.stage.start(&[SPARE]);
        voters::add(&mut self.stage, SPARE)?;
        for id in CONTROLLERS {
            voters::remove(&mut self.stage, id)?;
        }
        steps::step(self.stage.cluster, SETTLE)?;
        self.stage.crash(&CONTROLLERS);
        // Without a server that answers at its start, the broker begins with the voters of its log.
        if self.stage.chance.coin() {
            self.stage.crash(&[SPARE]);
        }
        self.stage.start(&[away]);
        steps::step(self.stage.cluster, SETTLE)?;
        self.stage.start(&[SPARE]);
        self.work()?;
        self.stage.start(&CONTROLLERS);
        self.return_votes(SPARE)?;
        self.stage.crash(&[SPARE]);
        Ok(())
    }

    /// Makes the controllers the voters again, in the place of the only one.
    fn return_votes(&mut self, only_voter: i32) -> Result<(), Violation> {
        for id in CONTROLLERS {
            voters::add(&mut self.stage, id)?;
        }
        voters::remove(&mut self.stage, only_voter)?;
        self.stage.configure(&NODES, &CONTROLLERS);
        self.work()
    }

    fn renew_voter(&mut self, id: i32) -> Result<(), Violation> {
        voters::remove(&mut self.stage, id)?;
        voters::add(&mut self.stage, id)
    }

    fn configure_all(&mut self, servers: Vec<i32>) {
        self.stage.configure(&[&NODES[..], &[SPARE]].concat(), &servers);
        self.earlier_servers.push(servers);
    }
}
