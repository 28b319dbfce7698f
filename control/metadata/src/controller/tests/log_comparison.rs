//! Elections after crashes and damage, in a cluster whose brokers report their logs.

use engine::planted::{self, Bug};
use types::{ErrorCode, LeaderEpoch};

use super::super::log_comparison::GRACE;
use super::*;

/// The epoch of a log's last record, its end, and its tail.
type Log = (i32, i64, LogTail);

const INTACT: Log = (0, 20, LogTail::Intact);
const TORN: Log = (0, 20, LogTail::Torn);

/// The default of `ringlog.election.wait.ms`.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// Three brokers with the partition `t-0`, which broker 1 leads.
fn cluster(min_insync: &str) -> Cluster {
    let mut cluster = Cluster::new(0, "");
    for id in 1..=3 {
        cluster.start(id, PreviousShutdown::Clean).expect("registered");
    }
    let topic = with_config(
        by_hand("t", &[(0, &[1, 2, 3])]),
        "min.insync.replicas",
        Some(min_insync),
    );
    cluster.create_one(topic).expect("created");
    cluster
}

/// All three have crashed, and these have started again.
fn after_outage(min_insync: &str, returning: &[i32]) -> Cluster {
    let mut cluster = cluster(min_insync);
    cluster.crash_all(returning);
    cluster
}

impl Cluster {
    /// Registers and unfences a new process.
    fn start(&mut self, id: i32, shutdown: PreviousShutdown) -> Result<(), ApiError> {
        self.start_with(id, shutdown, Vec::new())
    }

    fn start_with(
        &mut self,
        id: i32,
        shutdown: PreviousShutdown,
        outdated_log_dirs: Vec<DirectoryId>,
    ) -> Result<(), ApiError> {
        let features =
            FEATURE_RANGES.map(
                |(name, min_supported_version, max_supported_version)| FeatureRange {
                    name: name.to_owned(),
                    min_supported_version,
                    max_supported_version,
                    ..FeatureRange::default()
                },
            );
        let request = RegisterBroker {
            // The test's image has no metadata version.
            features: features
                .into_iter()
                .filter(|feature| feature.name != "metadata.version")
                .collect(),
            outdated_log_dirs,
            ..registration(id, self.next_offset as u128 + 1, shutdown)
        };
        self.call(Request::RegisterBroker(request))?;
        self.unfence(id, self.epoch(id));
        Ok(())
    }

    fn crash_all(&mut self, returning: &[i32]) {
        self.liveness.took_over(self.now, &self.image, None);
        self.liveness.suspect_outage(&self.image);
        let (mut waiting, mut running) = (returning.to_vec(), Vec::new());
        for _ in 0..30 {
            running.extend(waiting.extract_if(.., |id| self.start(*id, PreviousShutdown::Unclean).is_ok()));
            self.pass(100, &running);
        }
        assert_eq!(waiting, [0; 0], "brokers that cannot register");
    }

    /// Returns the leader after the report.
    fn report(&mut self, id: i32, (last_epoch, end, tail): Log) -> Option<i32> {
        let log = ReportedLog {
            topic_id: self.image.topic_id("t").expect("topic"),
            partition: PartitionId(0),
            leader_epoch: self.partition("t", 0).leader_epoch,
            last_epoch: LeaderEpoch(last_epoch),
            end_offset: Offset(end),
            tail,
        };
        let request = ReportLogs {
            broker_id: BrokerId(id),
            broker_epoch: self.epoch(id),
            logs: vec![log],
        };
        assert_eq!(self.call(Request::ReportLogs(request)), Ok(Response::ReportLogs));
        self.shape("t", 0).0
    }

    /// Returns the leader when these reports were made, and repeated after the wait for absent replicas.
    fn report_twice(&mut self, logs: &[(i32, Log)]) -> Option<i32> {
        for pause in [GRACE, Duration::ZERO] {
            for (id, log) in logs {
                self.report(*id, *log);
            }
            self.now += pause;
        }
        self.shape("t", 0).0
    }

    /// Returns whether the controller has accepted the report.
    fn damage(&mut self, id: i32, damage: ReplicaDamage) -> bool {
        let replica = DamagedReplica {
            topic_id: self.image.topic_id("t").expect("topic"),
            partition: PartitionId(0),
            leader_epoch: self.partition("t", 0).leader_epoch,
            damage,
        };
        let request = ReportDamage {
            broker_id: BrokerId(id),
            broker_epoch: self.epoch(id),
            replicas: vec![replica],
        };
        self.call(Request::ReportDamage(request)) == Ok(Response::ReportDamage(vec![true]))
    }

    fn is_recovering(&self) -> bool {
        self.partition("t", 0).leader_recovery == LeaderRecovery::Recovering
    }
}

/// Breaks in production: a replica with a flipped bit leads after a power cut, and the others truncate their records.
#[test]
fn the_best_log_leads_when_all_have_reported() {
    for (logs, leader) in [
        ([(0, 7, LogTail::Torn), INTACT, INTACT], 2),
        ([INTACT, INTACT, (0, 21, LogTail::Torn)], 3),
        ([(0, 30, LogTail::Intact), (1, 21, LogTail::Intact), INTACT], 2),
        ([INTACT, INTACT, INTACT], 1),
    ] {
        let mut cluster = after_outage("2", &[1, 2, 3]);
        let leaders = [0, 1, 2].map(|index| cluster.report(index + 1, logs[index as usize]));
        assert_eq!(leaders, [None, None, Some(leader)], "{logs:?}");
        assert!(!cluster.is_recovering(), "the election is clean");
    }
}

fn two_of_three_elect_a_leader() {
    for (min_insync, returning) in [("1", [1, 2]), ("1", [3, 2]), ("2", [1, 3])] {
        let mut cluster = after_outage(min_insync, &returning);
        assert_eq!(returning.map(|id| cluster.report(id, TORN)), [None, None]);
        let leader = cluster.report_twice(&[(returning[0], TORN), (returning[1], INTACT)]);
        assert_eq!(
            leader,
            returning.into_iter().min(),
            "two in-sync replicas elect nobody"
        );
    }
}

fn a_single_log_leads_only_without_a_sign_of_damage() {
    let leader_with = |tail| {
        let mut cluster = cluster("2");
        cluster.set_isr("t", 0, &[1, 3]);
        cluster.crash_all(&[1, 2]);
        let logs = [(1, (0, 20, tail)), (2, (0, 5, LogTail::Intact))];
        assert_eq!(cluster.report_twice(&logs), None);
        cluster.now += WAIT_MAX;
        cluster.report_twice(&logs)
    };
    assert_eq!(leader_with(LogTail::Intact), Some(1));
    assert_eq!(leader_with(LogTail::Torn), None, "a torn log leads");
    assert_eq!(leader_with(LogTail::Unsynced), None);
}

fn a_log_that_was_out_of_sync_leads_only_if_it_extends_the_best() {
    let leader_with = |out_of_sync| {
        let mut cluster = cluster("2");
        cluster.set_isr("t", 0, &[1, 3]);
        cluster.crash_all(&[1, 2, 3]);
        cluster.report_twice(&[(2, out_of_sync), (1, INTACT), (3, INTACT)])
    };
    assert_eq!(
        leader_with((1, 20, LogTail::Intact)),
        Some(1),
        "a diverged log leads"
    );
    assert_eq!(leader_with((0, 21, LogTail::Damaged)), Some(1));
    assert_eq!(leader_with((0, 21, LogTail::Intact)), Some(2));
}

fn fetches_from_before_a_loss_do_not_count() {
    let mut cluster = cluster("2");
    cluster.set_isr("t", 0, &[1, 2]);
    let late = cluster.ask_isr("t", 0, &[1, 2, 3]);
    assert!(cluster.damage(3, ReplicaDamage::LostEnd));
    let refusal = cluster.alter_partition(late).map_err(|error| error.code).err();
    assert_eq!(
        refusal,
        Some(ErrorCode::FencedLeaderEpoch),
        "a short log joins the ISR"
    );
}

/// Breaks in production: each of these rules keeps acknowledged records, or ends an outage.
#[test]
fn every_planted_bug_of_elections_is_found_by_its_schedule() {
    for bug in Bug::OF_ELECTION_SCHEDULES {
        let (schedule, loss): (fn(), _) = match bug {
            Bug::OutageEndsInTurn => (two_of_three_elect_a_leader, "two in-sync replicas elect nobody"),
            Bug::TornLogTrusted => (
                a_single_log_leads_only_without_a_sign_of_damage,
                "a torn log leads",
            ),
            Bug::OutOfSyncLogElected => (
                a_log_that_was_out_of_sync_leads_only_if_it_extends_the_best,
                "a diverged log leads",
            ),
            Bug::DamageKeepsLeaderEpoch => (
                fetches_from_before_a_loss_do_not_count,
                "a short log joins the ISR",
            ),
            other => panic!("{other:?} has no schedule"),
        };
        planted::assert_found(*bug, schedule, loss);
    }
}

/// Breaks in production: after a power cut, the only complete log is on the machine that boots last, and is truncated.
#[test]
fn doubtful_logs_wait_for_a_machine_that_boots_late() {
    for logs in [&[(1, TORN), (2, TORN)][..], &[(1, INTACT)]] {
        let waiting = || {
            let mut cluster = after_outage("2", &[1, 2, 3]);
            assert_eq!(cluster.report_twice(logs), None);
            cluster.now += WAIT_MAX - 3 * GRACE;
            assert_eq!(cluster.report_twice(logs), None);
            cluster
        };
        let mut cluster = waiting();
        assert_eq!(cluster.report(3, (0, 21, LogTail::Intact)), Some(3));
        assert!(!cluster.is_recovering());
        let mut cluster = waiting();
        assert_eq!(cluster.report_twice(logs), Some(1), "the machine is gone");
        assert!(cluster.is_recovering());
    }
}

/// Breaks in production: an older copy confirms a torn log, and the only complete log is truncated when its machine returns.
#[test]
fn an_outdated_directory_is_no_witness() {
    let leader_with = |outdated| {
        let mut cluster = after_outage("2", &[1]);
        cluster
            .start_with(2, PreviousShutdown::Unclean, vec![outdated])
            .expect("registered");
        cluster.report_twice(&[(1, TORN), (2, (0, 7, LogTail::Intact))])
    };
    assert_eq!(leader_with(directory(2)), None);
    assert_eq!(
        leader_with(directory(9)),
        Some(1),
        "the replica is in another directory"
    );
}

/// Breaks in production: a power cut takes records from the page caches of two brokers, and the third one, which has them, truncates.
#[test]
fn unsynced_logs_wait_for_all_that_were_in_sync() {
    let unsynced = (0, 20, LogTail::Unsynced);
    let mut cluster = after_outage("2", &[1, 2]);
    assert_eq!(cluster.report_twice(&[(1, unsynced), (2, unsynced)]), None);
    cluster.start(3, PreviousShutdown::Unclean).expect("registered");
    assert_eq!(cluster.report(3, (0, 21, LogTail::Unsynced)), Some(3));
    assert!(cluster.is_recovering());
}

/// Breaks in production: the last replica in sync has a damaged tail and reports first, and a complete log is truncated.
#[test]
fn a_torn_witness_waits_a_moment_for_the_other_replicas() {
    let mut cluster = cluster("1");
    cluster.set_isr("t", 0, &[1]);
    cluster.crash_all(&[1, 2]);
    assert_eq!(cluster.report(1, (0, 19, LogTail::Torn)), None);
    assert_eq!(cluster.report_twice(&[(2, INTACT)]), Some(2));
}

/// Breaks in production: one bad batch takes a partition offline, or stays on its leader.
#[test]
fn a_bad_range_moves_the_leader_only_if_another_can_lead() {
    let mut cluster = cluster("2");
    assert!(cluster.damage(1, ReplicaDamage::BadRange));
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2, 3], vec![]));
    assert!(cluster.damage(3, ReplicaDamage::BadRange));
    assert!(!cluster.damage(2, ReplicaDamage::BadRange));
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2], vec![]));
}

/// Breaks in production: the last replica in sync has lost most of its log, and erases the others, which lack nothing.
#[test]
fn without_an_intact_log_in_sync_the_best_of_all_leads() {
    let mut cluster = cluster("1");
    cluster.set_isr("t", 0, &[1]);
    assert!(cluster.damage(1, ReplicaDamage::LostEnd));
    let short = [(1, (0, 7, LogTail::Damaged)), (2, (0, 15, LogTail::Intact))];
    assert_eq!(
        cluster.report_twice(&short),
        None,
        "the third log may be complete"
    );
    assert_eq!(cluster.report(3, INTACT), Some(3));
    assert!(cluster.is_recovering());
}

/// Breaks in production: an operator ends an outage, and the first replica leads although another one has more records.
#[test]
fn an_unclean_election_takes_the_best_log_so_far() {
    let mut cluster = cluster("1");
    cluster.set_isr("t", 0, &[1]);
    cluster.kill(1);
    assert_eq!(
        cluster.report_twice(&[(2, (0, 15, LogTail::Intact)), (3, INTACT)]),
        None
    );
    let request = ElectLeaders {
        election_type: ElectionType::Unclean,
        partitions: None,
    };
    cluster.call(Request::ElectLeaders(request)).expect("decided");
    assert_eq!(cluster.shape("t", 0).0, Some(3));
}

/// Breaks in production: during an upgrade, a partition waits for the report of a broker that sends none.
#[test]
fn with_an_older_broker_the_last_leader_is_elected() {
    let mut cluster = cluster("2");
    let epoch = cluster.register(3, 99, PreviousShutdown::Clean);
    cluster.unfence(3, epoch);
    cluster.crash_all(&[1, 2]);
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2], vec![]));
}

/// Breaks in production: the controller's broker restarts, and the brokers that have kept running are fenced with it.
#[test]
fn one_heartbeat_ends_the_suspicion_of_an_outage() {
    let mut cluster = cluster("2");
    cluster.liveness.took_over(cluster.now, &cluster.image, None);
    cluster.liveness.suspect_outage(&cluster.image);
    assert!(cluster.start(1, PreviousShutdown::Unclean).is_err());
    cluster.pass(100, &[2, 3]);
    cluster.start(1, PreviousShutdown::Unclean).expect("registered");
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2, 3], vec![]));
}
