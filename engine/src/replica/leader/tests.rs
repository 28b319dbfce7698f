use std::fmt::Write as _;

use super::*;

const LAG: Duration = Duration::from_secs(30);

fn at(ms: u64) -> Instant {
    Instant::default() + Duration::from_millis(ms)
}

fn ends(durable: i64, end: i64) -> LogEnds {
    LogEnds {
        start: Offset(0),
        durable: Offset(durable),
        end: Offset(end),
    }
}

fn state(partition_epoch: i32, isr: &[i32]) -> PartitionState {
    PartitionState {
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(partition_epoch),
        replicas: (1..=3)
            .map(|id| Replica {
                id: BrokerId(id),
                broker_epoch: Some(BrokerEpoch(100 + i64::from(id))),
                is_active: true,
                is_impaired: false,
            })
            .collect(),
        isr: isr.iter().copied().map(BrokerId).collect(),
        min_insync: 1,
    }
}

/// The state of a topic with `min.insync.replicas=2`.
fn needing_two(partition_epoch: i32, isr: &[i32]) -> PartitionState {
    PartitionState {
        min_insync: 2,
        ..state(partition_epoch, isr)
    }
}

/// Broker 1 begins its epoch at `end`, where its log ends.
fn elected(state: PartitionState, end: i64, high_watermark: i64) -> Leader {
    let (log, high_watermark) = (ends(end, end), Offset(high_watermark));
    Leader::new(at(0), BrokerId(1), LAG, state, log.end, log, high_watermark, None)
}

fn leader(isr: &[i32]) -> Leader {
    elected(state(0, isr), 0, 0)
}

fn fetch(id: i32, offset: i64) -> FollowerFetch {
    FollowerFetch {
        replica: BrokerId(id),
        broker_epoch: BrokerEpoch(100 + i64::from(id)),
        offset: Offset(offset),
        log_start: Offset(0),
        sent_to: Offset(offset),
    }
}

/// The leader's actions, one per line.
fn actions(leader: &mut Leader) -> String {
    let mut text = String::new();
    while let Some(action) = leader.poll_action() {
        match action {
            LeaderAction::HighWatermark(offset) => writeln!(text, "hw {offset}").unwrap(),
            LeaderAction::AlterIsr(alter) => {
                let isr: Vec<String> = alter
                    .isr
                    .iter()
                    .map(|(id, epoch)| format!("{id}@{epoch}"))
                    .collect();
                writeln!(text, "alter {} {}", alter.partition_epoch, isr.join(" ")).unwrap();
            }
        }
    }
    text
}

/// Breaks in production: under a steady load, all followers leave the ISR every 30 seconds. Or one that falls behind never does.
#[test]
fn a_stream_keeps_up_although_its_reports_trail_the_end() {
    let mut leader = leader(&[1, 2, 3]);
    for second in 3..100 {
        let (now, log) = (at(second as u64 * 1000), ends(0, second));
        leader.handle_append(now, log);
        for (id, sent_to) in [(2, second - 1), (3, second - 2)] {
            let report = FollowerFetch {
                sent_to: Offset(sent_to),
                ..fetch(id, second - 3)
            };
            leader.handle_fetch(now, log, report);
        }
    }
    leader.handle_timer(at(100_000), ends(0, 99));
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102\n");
}

/// Breaks in production: a producer with acks=all gets its answer for a record that only the leader has.
#[test]
fn the_high_watermark_is_the_least_durable_end_in_the_isr() {
    let mut leader = leader(&[1, 2, 3]);
    leader.handle_append(at(1), ends(0, 10));
    leader.handle_fetch(at(2), ends(0, 10), fetch(2, 10));
    leader.handle_fetch(at(2), ends(0, 10), fetch(3, 10));
    assert_eq!(actions(&mut leader), "", "the leader's own disk has not got it");
    leader.handle_durable(at(3), ends(10, 12));
    assert_eq!(actions(&mut leader), "hw 10\n");
    leader.handle_durable(at(3), ends(12, 12));
    leader.handle_fetch(at(4), ends(12, 12), fetch(2, 12));
    assert_eq!(actions(&mut leader), "");
    leader.handle_fetch(at(5), ends(12, 12), fetch(3, 11));
    assert_eq!(actions(&mut leader), "hw 11\n");
}

/// Breaks in production: the response to an AlterPartition request is late. The controller elects the new member before
/// the leader waits for it, and acknowledged records are lost.
#[test]
fn requested_isr_members_count_until_new_metadata() {
    let mut leader = leader(&[1, 2]);
    leader.handle_append(at(1), ends(0, 10));
    leader.handle_durable(at(1), ends(10, 10));
    leader.handle_fetch(at(1), ends(10, 10), fetch(2, 10));
    // broker 3 is not in the ISR, so the high watermark does not wait for it
    assert_eq!(actions(&mut leader), "hw 10\n");
    leader.handle_fetch(at(2), ends(10, 10), fetch(3, 4));
    assert_eq!(actions(&mut leader), "", "it lacks what is committed");
    leader.handle_fetch(at(3), ends(10, 10), fetch(3, 10));
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102 3@103\n");
    leader.handle_append(at(4), ends(10, 20));
    leader.handle_durable(at(4), ends(20, 20));
    leader.handle_fetch(at(4), ends(20, 20), fetch(2, 20));
    assert_eq!(actions(&mut leader), "", "3 may be a member already");
    leader.handle_ineligible(at(5), PartitionEpoch(-1)); // of an earlier request
    leader.handle_fetch(at(5), ends(20, 20), fetch(2, 20));
    assert_eq!(actions(&mut leader), "");
    leader.handle_state(at(6), ends(20, 20), state(1, &[1, 2, 3]));
    leader.handle_fetch(at(7), ends(20, 20), fetch(3, 20));
    assert_eq!(actions(&mut leader), "hw 20\n");
}

/// Breaks in production: a log moves to another disk while its follower joins the ISR. The leader no longer waits for that follower,
/// the controller elects it, and acknowledged records are lost.
#[test]
fn a_requested_isr_counts_after_the_log_is_opened_again() {
    let mut before = elected(state(0, &[1, 2]), 10, 10);
    before.handle_fetch(at(1), ends(10, 10), fetch(3, 10));
    let Some(LeaderAction::AlterIsr(requested)) = before.poll_action() else {
        panic!("broker 3 has caught up");
    };
    let reopened = |state| {
        let (log, known) = (ends(20, 20), Offset(10));
        let mut leader = Leader::new(
            at(2),
            BrokerId(1),
            LAG,
            state,
            known,
            log,
            known,
            Some(&requested),
        );
        leader.handle_fetch(at(3), log, fetch(2, 20));
        actions(&mut leader)
    };
    assert_eq!(reopened(state(0, &[1, 2])), "", "3 may be a member already");
    assert_eq!(
        reopened(state(1, &[1, 2])),
        "hw 20\n",
        "another change has replaced it"
    );
}

/// Breaks in production: with the ISR below min.insync.replicas, consumers read and acks=1 producers get
/// acknowledgements for records that the last replica may lose (KIP-966).
#[test]
fn nothing_is_committed_below_min_insync_replicas() {
    let mut leader = leader(&[1]);
    leader.handle_state(at(0), ends(0, 0), needing_two(1, &[1]));
    leader.handle_append(at(1), ends(0, 10));
    leader.handle_durable(at(1), ends(10, 10));
    assert_eq!(actions(&mut leader), "");
    leader.handle_fetch(at(2), ends(10, 10), fetch(2, 10));
    assert_eq!(actions(&mut leader), "alter 1 1@101 2@102\n");
    leader.handle_state(at(3), ends(10, 10), needing_two(2, &[1, 2]));
    assert_eq!(actions(&mut leader), "hw 10\n");
}

/// Breaks in production: a broker that hangs blocks every acks=all producer for ever. Or a broker that fetches slowly
/// while nobody writes is removed from the ISR, and the controller rewrites ISRs all night.
#[test]
fn only_lagging_followers_leave_the_isr() {
    let mut leader = leader(&[1, 2, 3]);
    leader.handle_fetch(at(1), ends(0, 0), fetch(2, 0));
    leader.handle_fetch(at(1), ends(0, 0), fetch(3, 0));
    leader.handle_timer(at(100_000), ends(0, 0));
    assert_eq!(actions(&mut leader), "", "nothing to fetch");
    leader.handle_append(at(100_000), ends(0, 10));
    leader.handle_durable(at(100_001), ends(10, 10));
    leader.handle_fetch(at(100_001), ends(10, 10), fetch(2, 10));
    assert_eq!(leader.next_deadline(), Some(at(130_000)));
    leader.handle_timer(at(129_000), ends(10, 10));
    assert_eq!(actions(&mut leader), "");
    leader.handle_timer(at(130_001), ends(10, 10));
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102\n");
    leader.handle_timer(at(145_000), ends(10, 10));
    assert_eq!(
        actions(&mut leader),
        "",
        "one change at a time, and 3 counts until it is out"
    );
    leader.handle_state(at(145_001), ends(10, 10), state(1, &[1, 2]));
    assert_eq!(actions(&mut leader), "hw 10\n");
}

/// Breaks in production: under constant load no follower ever reaches the end of the log, and all are removed from the
/// ISR.
#[test]
fn a_follower_that_keeps_up_under_load_stays_in_the_isr() {
    let mut leader = leader(&[1, 2]);
    let mut now = 0;
    for step in 1..100 {
        now += 1000;
        let log = ends(step * 10, step * 10 + 5);
        leader.handle_append(at(now), log);
        leader.handle_fetch(at(now), log, fetch(2, (step - 1) * 10 + 5));
    }
    leader.handle_timer(at(now), ends(990, 995));
    assert!(!actions(&mut leader).contains("alter"));
}

/// Breaks in production: a broker that lost its unsynced records in a crash rejoins the ISR with the offset of its
/// earlier registration (KIP-903). Or a fenced broker joins and is removed again, in a loop.
#[test]
fn only_an_active_broker_with_its_current_epoch_joins_the_isr() {
    let mut leader = leader(&[1]);
    let older = FollowerFetch {
        broker_epoch: BrokerEpoch(7),
        ..fetch(2, 0)
    };
    assert!(!leader.knows(BrokerId(2), BrokerEpoch(7)));
    assert!(!leader.knows(BrokerId(9), BrokerEpoch(109)));
    leader.handle_fetch(at(1), ends(0, 0), older);
    assert_eq!(actions(&mut leader), "");
    let mut fenced = state(0, &[1]);
    fenced.replicas[1].is_active = false;
    leader.handle_state(at(2), ends(0, 0), fenced);
    leader.handle_fetch(at(2), ends(0, 0), fetch(2, 0));
    assert_eq!(actions(&mut leader), "");
    leader.handle_state(at(3), ends(0, 0), state(0, &[1]));
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102\n");
    leader.handle_ineligible(at(4), PartitionEpoch(0));
    leader.handle_fetch(at(4), ends(0, 0), fetch(2, 0));
    assert_eq!(actions(&mut leader), "", "not at once again");
    leader.handle_fetch(at(1000), ends(0, 0), fetch(2, 0));
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102\n");
}

/// Breaks in production: a follower joins the ISR with records that differ from the leader's. It has all records below
/// the high watermark, but has not reached the start of the leader epoch.
#[test]
fn a_follower_below_the_epoch_start_does_not_join_the_isr() {
    let mut leader = elected(state(0, &[1]), 8, 3);
    assert_eq!(actions(&mut leader), "hw 8\n");
    let mut other = elected(needing_two(0, &[1]), 8, 3);
    other.handle_fetch(at(1), ends(8, 8), fetch(2, 5));
    assert_eq!(actions(&mut other), "");
    other.handle_fetch(at(1), ends(8, 8), fetch(2, 8));
    assert_eq!(actions(&mut other), "alter 0 1@101 2@102\n");
}

/// Breaks in production: under constant load, a leader alone in the ISR is always one disk write ahead, and no follower
/// ever reaches the high watermark.
#[test]
fn the_high_watermark_waits_for_followers_that_keep_up() {
    let mut leader = leader(&[1]);
    leader.handle_append(at(1), ends(0, 10));
    leader.handle_fetch(at(1), ends(0, 10), fetch(2, 0));
    actions(&mut leader);
    leader.handle_state(at(1), ends(0, 10), state(1, &[1])); // another change replaced the requested one
    actions(&mut leader);
    leader.handle_append(at(2), ends(10, 20));
    leader.handle_durable(at(2), ends(20, 20));
    leader.handle_fetch(at(3), ends(20, 20), fetch(2, 10));
    assert!(leader.high_watermark() <= Offset(10));
}

/// Breaks in production: DeleteRecords is answered before the followers have deleted.
#[test]
fn the_low_watermark_ignores_inactive_replicas() {
    let mut leader = leader(&[1, 2, 3]);
    let log = LogEnds {
        start: Offset(5),
        ..ends(10, 10)
    };
    for (id, log_start) in [(2, 5), (3, 2)] {
        let mut fetch = fetch(id, 10);
        fetch.log_start = Offset(log_start);
        leader.handle_fetch(at(1), log, fetch);
    }
    assert_eq!(leader.low_watermark(), Offset(2));
    let mut fenced = state(0, &[1, 2, 3]);
    fenced.replicas[2].is_active = false;
    leader.handle_state(at(2), log, fenced);
    assert_eq!(leader.low_watermark(), Offset(5));
}

/// Breaks in production: a follower that is down shows no lag, or a follower that keeps up shows some.
#[test]
fn lag_time_starts_when_the_follower_last_had_all_records() {
    let mut leader = leader(&[1, 2, 3]);
    let lags = |leader: &Leader, now| {
        let lags = leader.lags(at(now));
        lags.map(|lag| (lag.id.0, lag.records, lag.behind_for.as_millis()))
            .collect::<Vec<_>>()
    };
    leader.handle_append(at(10), ends(10, 10));
    leader.handle_fetch(at(20), ends(10, 10), fetch(2, 10));
    assert_eq!(
        lags(&leader, 520),
        [(2, 0, 0), (3, 10, 520)],
        "3 has never fetched"
    );
    leader.handle_append(at(600), ends(15, 15));
    assert_eq!(
        lags(&leader, 620),
        [(2, 5, 20), (3, 15, 620)],
        "2 had everything until the append"
    );
    let mut grown = state(1, &[1, 2, 3]);
    grown.replicas.push(Replica {
        id: BrokerId(4),
        ..grown.replicas[0]
    });
    leader.handle_state(at(5000), ends(15, 15), grown);
    assert_eq!(lags(&leader, 5100)[2], (4, 15, 100), "4 has just been added");
}

/// Breaks in production: the empty log of a mirror starts over lower, and its first records count as replicated before they are.
#[test]
fn positions_from_before_a_start_over_do_not_count() {
    let log = |start, end| LogEnds {
        start: Offset(start),
        ..ends(end, end)
    };
    let mut leader = leader(&[1, 2]);
    leader.handle_start_over(at(1), log(150, 150));
    leader.handle_fetch(at(2), log(150, 150), fetch(2, 150));
    leader.handle_start_over(at(60_000), log(100, 100));
    leader.handle_timer(at(60_001), log(100, 120));
    assert_eq!(actions(&mut leader), "");
    assert_eq!(leader.high_watermark(), Offset(100));
    leader.handle_fetch(at(60_002), log(100, 120), fetch(2, 120));
    assert_eq!(actions(&mut leader), "hw 120\n");
}

/// Breaks in production: the ISR looks full although the leader reaches no follower.
#[test]
fn a_follower_that_has_left_the_isr_must_fetch_again() {
    let mut leader = leader(&[1, 2]);
    leader.handle_fetch(at(1), ends(0, 0), fetch(2, 0));
    leader.handle_append(at(2), ends(0, 5));
    leader.handle_state(at(3), ends(5, 5), needing_two(1, &[1]));
    assert_eq!(actions(&mut leader), "");
    leader.handle_fetch(at(4), ends(5, 5), fetch(2, 0));
    assert_eq!(actions(&mut leader), "alter 1 1@101 2@102\n");
}

/// Breaks in production: in a rolling restart, producers wait while each broker copies what it has missed.
#[test]
fn a_follower_that_returns_soon_counts_only_when_it_has_caught_up() {
    let (mut leader, mut stopping) = (leader(&[1, 2]), state(1, &[1]));
    (stopping.replicas[1].is_active, stopping.replicas[1].broker_epoch) = (false, Some(BrokerEpoch(7)));
    leader.handle_state(at(1), ends(0, 0), stopping);
    leader.handle_fetch(at(2), ends(0, 0), fetch(2, 0));
    leader.handle_durable(at(3), ends(100, 100));
    leader.handle_state(at(4_000), ends(100, 100), state(1, &[1]));
    assert_eq!(actions(&mut leader), "hw 100\n");
    leader.handle_fetch(at(5_000), ends(100, 100), fetch(2, 0));
    leader.handle_durable(at(5_001), ends(110, 110));
    assert_eq!(actions(&mut leader), "hw 110\n");
    leader.handle_fetch(at(5_002), ends(110, 110), fetch(2, 100));
    leader.handle_durable(at(5_003), ends(120, 120));
    assert_eq!(actions(&mut leader), "hw 120\n");
    leader.handle_fetch(at(6_002), ends(120, 120), fetch(2, 110));
    leader.handle_durable(at(6_003), ends(130, 130));
    assert_eq!(
        actions(&mut leader),
        "",
        "it keeps up, and could otherwise never join"
    );
}

/// Breaks in production: a slow disk outside the ISR sets the latency of producers.
#[test]
fn an_impaired_follower_counts_only_if_it_is_needed() {
    let (mut leader, mut impaired) = (leader(&[1]), state(0, &[1]));
    impaired.replicas[1].is_impaired = true;
    leader.handle_state(at(1), ends(0, 0), impaired);
    leader.handle_fetch(at(2), ends(0, 0), fetch(2, 0));
    leader.handle_durable(at(3), ends(5, 5));
    leader.handle_fetch(at(4), ends(5, 5), fetch(2, 5));
    assert_eq!(actions(&mut leader), "hw 5\n");
    leader.handle_min_insync(at(5), ends(5, 5), 2);
    assert_eq!(actions(&mut leader), "alter 0 1@101 2@102\n");
}
