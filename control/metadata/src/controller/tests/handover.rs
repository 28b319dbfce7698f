//! Impaired and demoted brokers. Broker 1 is the controller.

use types::ErrorCode;

use super::*;
use crate::image::Impairment::{self, DiskFull, DiskStalled, LinkBroken, MetadataLate};

const ALL: [i32; 4] = [1, 2, 3, 4];

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(4, "min.insync.replicas=2\nbroker.session.timeout.ms=9000");
    for topic in [
        by_hand("t", &[(0, &[2, 3, 4]), (1, &[3, 2, 4])]),
        by_hand("pair", &[(0, &[2, 3])]),
    ] {
        cluster.create_one(topic).expect("created");
    }
    cluster.pass(1_000, &ALL);
    cluster
}

fn waits(disk_wait_ms: u32) -> HealthReport {
    HealthReport {
        disk_wait_ms,
        ..HealthReport::default()
    }
}

fn misses(leaders: &[i32]) -> HealthReport {
    HealthReport {
        unreachable: ids(leaders),
        ..HealthReport::default()
    }
}

fn full(directory: DirectoryId) -> HealthReport {
    HealthReport {
        full_log_dirs: vec![directory],
        ..HealthReport::default()
    }
}

impl Cluster {
    fn pass_with(&mut self, ms: u64, alive: &[i32], edit: impl Fn(i32, &mut BrokerHeartbeat)) {
        for _ in 0..ms / 100 {
            for id in alive {
                let mut beat = self.beat(*id);
                edit(*id, &mut beat);
                self.heartbeat(beat).expect("a registered broker");
            }
            self.pass(100, &[]);
        }
    }

    fn report_health(&mut self, ms: u64, reports: &[(i32, HealthReport)]) {
        self.pass_with(ms, &ALL, |id, beat| {
            let own = reports.iter().find(|(of, _)| *of == id);
            beat.health = Some(own.map(|(_, report)| report.clone()).unwrap_or_default());
        });
    }

    fn impaired(&self) -> Vec<(i32, Impairment)> {
        let brokers = self.image.brokers().values();
        brokers
            .filter_map(|broker| Some((broker.id.0, broker.impairment?)))
            .collect()
    }
}

/// Breaks in production: a sick broker keeps its partitions, or leaders move in an overloaded cluster.
#[test]
fn a_broker_is_impaired_only_if_the_others_are_better() {
    let of_all = |report: fn(i32) -> HealthReport| ALL.map(|id| (id, report(id))).to_vec();
    let cases = [
        (vec![(2, waits(1_900))], None),
        (vec![(2, waits(2_000))], Some((2, DiskStalled))),
        (
            vec![(2, waits(3_000)), (3, waits(3_000)), (4, waits(3_000))],
            None,
        ),
        (of_all(|id| waits(if id == 2 { 3_000 } else { 800 })), None),
        (vec![(2, full(directory(2)))], Some((2, DiskFull))),
        (of_all(|id| full(directory(id))), None),
        (vec![(3, misses(&[2])), (4, misses(&[2]))], Some((2, LinkBroken))),
        (vec![(2, misses(&[3, 4]))], Some((2, LinkBroken))),
        (vec![(1, misses(&[2]))], Some((2, LinkBroken))),
        (vec![(2, waits(5_000)), (3, misses(&[2]))], Some((2, DiskStalled))),
        (of_all(|id| misses(&Vec::from_iter(1..id))), None),
    ];
    for (reports, expected) in cases {
        let mut cluster = cluster();
        let everywhere = by_hand(
            "all",
            &[(0, &[1, 2, 3, 4]), (1, &[2, 1, 3, 4]), (2, &[4, 1, 2, 3])],
        );
        cluster.create_one(everywhere).expect("created");
        cluster.report_health(5_000, &reports);
        assert_eq!(cluster.impaired(), Vec::from_iter(expected), "{reports:?}");
    }
}

#[test]
fn an_impaired_broker_stays_only_where_it_is_needed() {
    let mut cluster = cluster();
    cluster.report_health(500, &[(2, waits(2_000))]);
    assert_eq!(cluster.shape("t", 0), (Some(3), vec![3, 4], vec![]));
    assert_eq!(cluster.shape("t", 1), (Some(3), vec![3, 4], vec![]));
    assert_eq!(cluster.shape("pair", 0), (Some(2), vec![2, 3], vec![]));
    let refused = cluster.alter_partition(cluster.ask_isr("t", 0, &[3, 4, 2]));
    assert_eq!(refused.unwrap_err().code, ErrorCode::IneligibleReplica);
    cluster.kill(4);
    cluster.set_isr("t", 0, &[3, 2]);
    cluster.report_health(500, &[(2, waits(2_000))]);
    assert_eq!(cluster.shape("t", 0).1, [3, 2]);
    cluster.set_isr("t", 0, &[3, 2, 4]);
    cluster.report_health(500, &[(2, waits(2_000))]);
    assert_eq!(cluster.shape("t", 0).1, [3, 4]);
}

/// Breaks in production: a hand-over loses acknowledged records.
#[test]
fn a_lone_leader_hands_over_only_to_an_eligible_replica() {
    let mut cluster = cluster();
    let mut risky = with_config(
        by_hand("risky", &[(0, &[2, 3, 4])]),
        "min.insync.replicas",
        Some("1"),
    );
    risky.configs.push((
        "unclean.leader.election.enable".to_owned(),
        Some("true".to_owned()),
    ));
    cluster.create_one(risky).expect("created");
    cluster.set_isr("risky", 0, &[2]);
    cluster.set_isr("t", 0, &[2, 4]);
    cluster.set_isr("t", 0, &[2]);
    cluster.report_health(5_000, &[(3, misses(&[2])), (4, misses(&[2]))]);
    assert_eq!(cluster.shape("t", 0), (Some(4), vec![4], vec![2]));
    assert_eq!(cluster.shape("risky", 0), (Some(2), vec![2], vec![]));
}

/// Breaks in production: one broken link loses the records of `acks=1` of several seconds, although the third replica has them.
#[test]
fn a_follower_that_does_not_reach_its_leader_is_not_its_successor() {
    let mut cluster = cluster();
    cluster
        .create_one(by_hand("u", &[(0, &[4, 2, 3])]))
        .expect("created");
    cluster.report_health(5_000, &[(2, misses(&[4]))]);
    assert_eq!(cluster.impaired(), [(4, LinkBroken)]);
    assert_eq!(cluster.shape("u", 0), (Some(3), vec![2, 3], vec![]));
}

/// Breaks in production: a partition with two replicas loses the records of `acks=1` of several seconds, although its leader could go on.
#[test]
fn a_single_broken_link_costs_the_follower_its_place_if_the_leader_suffices() {
    for (cut_off, expected) in [(&[1][..], (Some(2), vec![2])), (&[1, 3], (Some(1), vec![1]))] {
        let mut cluster = cluster();
        let topic = with_config(by_hand("u", &[(0, &[2, 1])]), "min.insync.replicas", Some("1"));
        cluster.create_one(topic).expect("created");
        cluster.report_health(
            5_000,
            &Vec::from_iter(cut_off.iter().map(|id| (*id, misses(&[2])))),
        );
        assert_eq!(cluster.impaired(), [(2, LinkBroken)]);
        let (leader, isr, _) = cluster.shape("u", 0);
        assert_eq!(
            (leader, isr),
            expected,
            "two broken links prove that the leader has failed"
        );
    }
}

#[test]
fn a_cut_off_follower_does_not_lead_while_another_one_catches_up() {
    let mut cluster = cluster();
    cluster
        .create_one(by_hand("u", &[(0, &[2, 1, 3])]))
        .expect("created");
    cluster.set_isr("u", 0, &[2, 1]);
    cluster.report_health(5_000, &[(1, misses(&[2]))]);
    assert_eq!(cluster.shape("u", 0), (Some(2), vec![2, 1], vec![]));
    cluster.set_isr("u", 0, &[2, 1, 3]);
    cluster.report_health(500, &[(1, misses(&[2]))]);
    assert_eq!(cluster.shape("u", 0), (Some(3), vec![1, 3], vec![]));
}

#[test]
fn a_demoted_leader_waits_for_a_successor_that_reaches_it() {
    let mut cluster = cluster();
    cluster.report_health(500, &[(3, misses(&[2]))]);
    let demoted = cluster.alter(4, "", &[("ringlog.demoted.brokers", 0, Some("2"))]);
    demoted.expect("set");
    cluster.report_health(500, &[(3, misses(&[2]))]);
    let leaders = |cluster: &Cluster| (cluster.shape("t", 0).0, cluster.shape("pair", 0).0);
    assert_eq!(leaders(&cluster), (Some(4), Some(2)));
    cluster.report_health(500, &[]);
    assert_eq!(leaders(&cluster), (Some(4), Some(3)));
}

/// Breaks in production: a rolling restart or an election truncates the records of `acks=1` that a cut-off follower lacks.
#[test]
fn no_voluntary_election_prefers_a_follower_that_does_not_reach_its_leader() {
    let mut cluster = cluster();
    cluster.report_health(500, &[(3, misses(&[2]))]);
    let reorder = TopicReassignments {
        name: "t".to_owned(),
        partitions: vec![(types::PartitionId(0), Some(ids(&[3, 2, 4])))],
    };
    let reorder = Request::AlterPartitionReassignments(AlterPartitionReassignments {
        topics: vec![reorder],
        allow_replication_factor_change: false,
    });
    let election = Request::ElectLeaders(ElectLeaders {
        election_type: ElectionType::Preferred,
        partitions: None,
    });
    for request in [reorder, election] {
        cluster.call(request).expect("decided");
    }
    assert_eq!(cluster.shape("t", 0).0, Some(2));

    cluster.pass_with(100, &[2], |_, beat| beat.want_shutdown = true);
    let leaders = (cluster.shape("t", 0).0, cluster.shape("pair", 0).0);
    assert_eq!(leaders, (Some(4), Some(3)), "without another replica, writes win");
}

/// Breaks in production: a firewall rule is missing for a new replica, and a healthy leader loses all its partitions.
#[test]
fn a_link_for_which_no_producer_waits_impairs_nobody() {
    let mut cluster = cluster();
    cluster.set_isr("t", 0, &[2, 3]);
    cluster.report_health(20_000, &[(4, misses(&[2]))]);
    assert_eq!(cluster.impaired(), []);
    cluster.set_isr("t", 0, &[2]);
    cluster.report_health(1_000, &[(4, misses(&[2]))]);
    assert_eq!(cluster.impaired().len(), 1);
}

/// Breaks in production: a broken link to the controller's broker loses the records of `acks=1` of a whole session.
#[test]
fn the_controller_succeeds_a_silent_leader_only_if_no_other_replica_can() {
    for (is_gone, successor) in [(false, 3), (true, 1)] {
        let mut cluster = cluster();
        let topic = by_hand("u", &[(0, &[2, 1, 3])]);
        cluster.create_one(topic).expect("created");
        cluster
            .create_one(by_hand("v", &[(0, &[2, 1])]))
            .expect("created");
        if is_gone {
            cluster.kill(2);
        }
        cluster.pass(10_000, &[1, 3, 4]);
        assert_eq!(
            [cluster.shape("u", 0).0, cluster.shape("v", 0).0],
            [Some(successor), Some(1)]
        );
    }
}

/// Breaks in production: two leaders acknowledge `acks=1`.
#[test]
fn a_silent_leader_keeps_its_partitions_until_its_session_ends() {
    let mut cluster = cluster();
    cluster.pass_with(8_000, &[1, 3, 4], |_, beat| beat.health = Some(misses(&[2])));
    cluster.report_health(1_000, &[(3, misses(&[2])), (4, misses(&[2]))]);
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2, 3, 4], vec![]));
}

#[test]
fn a_full_directory_leaves_the_replicas_of_the_others_alone() {
    let mut cluster = cluster();
    cluster.report_health(2_000, &[(2, full(directory(9)))]);
    assert_eq!(cluster.impaired(), [(2, DiskFull)]);
    assert_eq!(cluster.shape("t", 0), (Some(2), vec![2, 3, 4], vec![]));
}

#[test]
fn a_broker_that_misses_a_change_of_its_partitions_is_impaired() {
    let mut cluster = cluster();
    let offset = cluster.image.position().offset;
    cluster
        .liveness
        .leadership_changed(cluster.now, BrokerId(2), offset, LeadershipChange::Appointed);
    for (ms, expected) in [(3_500, vec![]), (1_000, vec![(2, MetadataLate)])] {
        cluster.pass_with(ms, &ALL, |_, beat| beat.received_offset = Some(offset.0 - 1));
        assert_eq!(cluster.impaired(), expected);
    }
}

#[test]
fn the_blame_moves_when_a_second_link_breaks() {
    let mut cluster = cluster();
    cluster.report_health(5_000, &[(3, misses(&[2]))]);
    for (ms, blamed) in [(1_000, 3), (8_000, 2)] {
        cluster.report_health(ms, &[(3, misses(&[2])), (4, misses(&[2]))]);
        assert_eq!(cluster.impaired(), [(blamed, LinkBroken)]);
    }
}

/// Breaks in production: the last good replica leaves the ISR, or the cluster loses its controller for good.
#[test]
fn nothing_is_handed_to_a_broker_that_has_just_vanished() {
    for (alive, can_hand_over) in [(&ALL[..], true), (&[1, 2, 4], false)] {
        let mut cluster = cluster();
        cluster.pass(1_000, alive);
        cluster.pass_with(500, alive, |id, beat| {
            beat.health = Some(waits(if id == 2 { 2_000 } else { 0 }))
        });
        assert_eq!(cluster.impaired(), [(2, DiskStalled)]);
        assert_eq!(cluster.shape("t", 0).1.len(), if can_hand_over { 2 } else { 3 });
        let stalled = cluster.image.broker(BrokerId(2)).expect("registered");
        assert_eq!(
            cluster
                .liveness
                .should_resign(cluster.now, stalled, &ids(&[1, 2, 3])),
            can_hand_over
        );
    }
}

#[test]
fn each_relapse_doubles_the_wait() {
    let mut cluster = cluster();
    for hold_ms in [3_000, 6_000, 12_000] {
        cluster.report_health(500, &[(2, waits(2_000))]);
        cluster.pass(hold_ms - 500, &ALL);
        assert_eq!(cluster.impaired(), [(2, DiskStalled)]);
        cluster.pass(1_000, &ALL);
        assert_eq!(cluster.impaired(), []);
    }
}

#[test]
fn a_broker_of_an_earlier_release_ends_all_impairments() {
    let mut cluster = cluster();
    cluster.report_health(500, &[(2, waits(2_000))]);
    cluster.pass_with(500, &ALL, |id, beat| {
        beat.health = (id == 2).then(|| waits(2_000))
    });
    assert_eq!(cluster.impaired(), []);
}

#[test]
fn a_demoted_broker_leads_only_as_the_last_resort() {
    let mut cluster = cluster();
    let mut demote = |ids| cluster.alter(4, "", &[("ringlog.demoted.brokers", 0, Some(ids))]);
    assert!(demote("two").is_err());
    demote("2").expect("set");
    cluster
        .create_one(by_hand("new", &[(0, &[2, 3])]))
        .expect("created");
    assert_eq!(cluster.shape("new", 0).0, Some(3));
    for ms in [500, 301_000] {
        cluster.pass(ms, &ALL);
        assert_eq!(cluster.shape("t", 0), (Some(3), vec![2, 3, 4], vec![]));
    }
    cluster.kill(3);
    assert_eq!(
        (cluster.shape("t", 0).0, cluster.shape("pair", 0).0),
        (Some(4), Some(2))
    );
}
