//! Sequences of heartbeats, hangs and crashes, checked to the millisecond.

use super::*;
use crate::record::{BrokerRegistrationChangeRecord, Record, RegisterBrokerRecord};
use types::BrokerEpoch;

const SESSION_MS: u64 = 1500;

/// Unfenced brokers, and the controller's view of them.
struct Stage {
    liveness: Liveness,
    image: ClusterImage,
    now: Instant,
}

impl Stage {
    fn new(brokers: i32) -> Self {
        let records = (1..=brokers).map(|id| {
            Record::from(RegisterBrokerRecord {
                broker_id: BrokerId(id),
                broker_epoch: BrokerEpoch(i64::from(id)),
                fenced: false,
                ..RegisterBrokerRecord::default()
            })
        });
        let records: Vec<_> = records.collect();
        let (image, _) = ClusterImage::empty("cluster").apply(&records).expect("fits");
        let mut liveness = Liveness::new(&ClusterTiming {
            heartbeat_interval_ms: 100,
            session_timeout_ms: SESSION_MS,
            leader_balance_interval_ms: None,
            unclean_election_interval_ms: 300_000,
            handover_timeout_ms: 2_000,
            election_wait_ms: 300_000,
            token_check_interval_ms: 3_600_000,
        });
        let now = Instant::from_nanos(5_000_000_000);
        liveness.took_over(now, &image, None);
        Stage { liveness, image, now }
    }

    /// Advances time by `ms`, while `alive` send heartbeats every 100 ms. Returns the first fenced brokers,
    /// and when.
    fn pass(&mut self, ms: u64, alive: &[i32]) -> Option<(u64, Vec<i32>)> {
        for passed in (100..=ms).step_by(100) {
            self.now += Duration::from_millis(100);
            for id in alive {
                self.liveness.heartbeat(self.now, BrokerId(*id), Offset(9));
            }
            let silent = self.silent();
            if !silent.is_empty() {
                return Some((passed, silent));
            }
        }
        None
    }

    fn silent(&mut self) -> Vec<i32> {
        let silent = self.liveness.silent(self.now, &self.image);
        silent.into_iter().map(|id| id.0).collect()
    }

    fn fail(&mut self, id: i32) {
        self.liveness.fenced_for_failure(self.now, BrokerId(id));
    }

    /// The broker fails, is fenced, and sends a heartbeat again.
    fn flap(&mut self, id: i32) {
        self.fail(id);
        self.liveness.heartbeat(self.now, BrokerId(id), Offset(9));
    }

    fn is_held(&self, id: i32) -> bool {
        self.liveness.is_held_down(self.now, BrokerId(id))
    }
}

#[test]
fn a_silent_broker_is_fenced_after_its_session() {
    // Later, its partitions would be unavailable for longer than promised. Earlier, a short pause would
    // change leaders.
    let mut stage = Stage::new(3);
    assert_eq!(stage.pass(60_000, &[1, 2, 3]), None);
    assert_eq!(stage.pass(60_000, &[1, 3]), Some((SESSION_MS, vec![2])));
}

#[test]
fn dead_process_is_fenced_at_once_unless_a_heartbeat_arrives() {
    let mut stage = Stage::new(3);
    stage.liveness.gone(stage.now, BrokerId(2));
    assert!(!stage.liveness.is_live(stage.now, BrokerId(2)));
    assert!(stage.liveness.next_deadline() <= Some(stage.now));
    assert_eq!(stage.silent(), [2]);
    stage.liveness.heartbeat(stage.now, BrokerId(2), Offset(9));
    assert_eq!(stage.silent(), [0; 0]);
    assert!(stage.liveness.is_live(stage.now, BrokerId(2)));
}

#[test]
fn new_controller_starts_a_full_session_for_every_broker() {
    // It has received no heartbeats yet. If it fenced all brokers, each change of controller would stop the
    // cluster.
    let mut stage = Stage::new(3);
    assert_eq!(stage.pass(1000, &[]), None);
    stage.liveness.took_over(stage.now, &stage.image, None);
    assert_eq!(stage.pass(60_000, &[1, 2]), Some((SESSION_MS, vec![3])));
}

#[test]
fn silent_predecessor_keeps_the_rest_of_its_session() {
    // With less, it would serve beside the next leaders: other members may have heard it later than this one.
    // With more, its partitions would be unavailable for longer than promised.
    for (silence_ms, left_ms) in [(0, 1500), (300, 1200), (400, 1100), (500, 1100), (9000, 1100)] {
        let mut stage = Stage::new(4);
        let heard = stage.now;
        stage.now += Duration::from_millis(silence_ms);
        stage
            .liveness
            .took_over(stage.now, &stage.image, Some((BrokerId(4), heard)));
        assert_eq!(
            stage.pass(60_000, &[1, 2, 3]),
            Some((left_ms, vec![4])),
            "silent for {silence_ms} ms"
        );
    }
}

#[test]
fn many_silent_brokers_get_another_session() {
    // A network failure of two seconds, or a slow store, must not move every leader of the cluster.
    let mut stage = Stage::new(6);
    assert_eq!(stage.pass(2500, &[1, 2, 3]), None);
    assert_eq!(stage.pass(1000, &[1, 2, 3, 4, 5, 6]), None);
    assert_eq!(
        stage.pass(60_000, &[1, 2, 3]),
        Some((2 * SESSION_MS, vec![4, 5, 6]))
    );
    // a third of the brokers is not many
    let mut stage = Stage::new(6);
    assert_eq!(stage.pass(60_000, &[1, 2, 3, 4]), Some((SESSION_MS, vec![5, 6])));
}

#[test]
fn brokers_that_fall_silent_within_a_session_count_together() {
    let mut stage = Stage::new(3);
    assert_eq!(stage.pass(500, &[1, 2]), None);
    // 3 has been silent for 500 ms when 2 falls silent
    assert_eq!(stage.pass(60_000, &[1]), Some((2 * SESSION_MS - 500, vec![3])));
}

#[test]
fn broker_that_stays_silent_is_fenced_when_the_others_return() {
    let mut stage = Stage::new(3);
    assert_eq!(stage.pass(1800, &[1]), None);
    assert_eq!(stage.pass(1000, &[1, 2]), Some((100, vec![3])));
}

#[test]
fn dead_brokers_do_not_count_as_silent() {
    // Two of three machines lose power. Both are known to be dead, so waiting gains nothing.
    let mut stage = Stage::new(3);
    stage.liveness.gone(stage.now, BrokerId(2));
    stage.liveness.gone(stage.now, BrokerId(3));
    assert_eq!(stage.silent(), [2, 3]);
}

#[test]
fn suspended_controller_fences_no_live_broker() {
    // It was suspended for ten seconds; the unread heartbeats wait in its sockets.
    let mut stage = Stage::new(3);
    assert_eq!(stage.pass(1000, &[1, 2, 3]), None);
    stage.now += Duration::from_secs(10);
    assert_eq!(stage.silent(), [0; 0]);
    for id in [1, 2] {
        stage.liveness.heartbeat(stage.now, BrokerId(id), Offset(9));
    }
    // the broker that is really silent has half a session left
    assert_eq!(
        stage.pass(60_000, &[1, 2]),
        Some((800, vec![3])),
        "rounded up to the next heartbeat"
    );
}

#[test]
fn repeated_suspensions_do_not_keep_a_dead_broker_unfenced() {
    let mut stage = Stage::new(3);
    for _ in 0..2 {
        stage.now += Duration::from_secs(2);
        for id in [1, 2] {
            stage.liveness.heartbeat(stage.now, BrokerId(id), Offset(9));
        }
    }
    assert_eq!(stage.silent(), [3]);
}

#[test]
fn deadline_is_the_first_end_of_a_session_or_a_regular_tick() {
    let mut stage = Stage::new(2);
    let pulse = Duration::from_millis(SESSION_MS / 4);
    assert_eq!(stage.liveness.next_deadline(), Some(stage.now + pulse));
    let mut asked = 0;
    let start = stage.now;
    // Ticked at each deadline, it fences on time, and the number of ticks stays bounded.
    let silent = loop {
        stage.now = stage.liveness.next_deadline().expect("a deadline");
        asked += 1;
        stage.liveness.heartbeat(stage.now, BrokerId(1), Offset(9));
        let silent = stage.silent();
        if !silent.is_empty() {
            break silent;
        }
        assert!(asked < 20);
    };
    assert_eq!(silent, [2]);
    assert_eq!(
        stage.now.saturating_since(start),
        Duration::from_millis(SESSION_MS)
    );
}

#[test]
fn past_deadlines_do_not_repeat_endlessly() {
    // With many silent brokers the sessions have ended, but no fence is due: the controller must not spin.
    let mut stage = Stage::new(3);
    for _ in 0..100 {
        let deadline = stage.liveness.next_deadline().expect("a deadline");
        stage.now = stage.now.max(deadline);
        if !stage.silent().is_empty() {
            return;
        }
        assert!(stage.liveness.next_deadline() > Some(stage.now));
    }
    panic!("nobody was fenced");
}

#[test]
fn a_broker_that_flaps_is_held_down_for_longer_and_longer() {
    // Each flap moves leaders twice; clients are better off without the broker for a while.
    let mut stage = Stage::new(1);
    for _ in 0..2 {
        stage.flap(1);
        assert!(!stage.is_held(1));
        stage.now += Duration::from_secs(5);
    }
    for hold_s in [1, 2, 4, 8, 16, 32, 60, 60] {
        stage.flap(1);
        assert!(stage.is_held(1));
        stage.now += Duration::from_millis(hold_s * 1000 - 1);
        assert!(stage.is_held(1), "held for {hold_s} s");
        stage.now += Duration::from_millis(1);
        assert!(!stage.is_held(1), "held for no longer than {hold_s} s");
        stage.now += Duration::from_secs(5);
    }
    // after a minute without failures the count starts again
    stage.now += Duration::from_secs(60);
    stage.flap(1);
    assert!(!stage.is_held(1));
}

#[test]
fn requested_fences_do_not_count_as_failures() {
    // A rolling restart, however fast, must not hold a broker down.
    let mut stage = Stage::new(1);
    for _ in 0..10 {
        stage.liveness.fenced_on_request(BrokerId(1));
        stage.liveness.unfenced(stage.now, BrokerId(1));
        assert!(!stage.is_held(1));
    }
}

#[test]
fn rejected_fence_is_retried() {
    // The store rejected the append: the broker must not stay a leader for ever.
    let mut stage = Stage::new(2);
    assert_eq!(stage.pass(60_000, &[1]), Some((SESSION_MS, vec![2])));
    stage.fail(2);
    assert_eq!(stage.pass(60_000, &[1]), Some((SESSION_MS + 100, vec![2])));
}

#[test]
fn failure_with_a_rejected_fence_counts_once() {
    // The store was full for minutes. A broker that had died once was held down for a minute when it came
    // back.
    let mut stage = Stage::new(2);
    for _ in 0..20 {
        assert!(stage.pass(60_000, &[1]).is_some());
        stage.fail(2);
        assert!(!stage.is_held(2));
    }
    // It comes back before the log has taken a fence, and fails again: a second failure.
    for _ in 0..2 {
        assert!(!stage.is_held(2));
        stage.liveness.heartbeat(stage.now, BrokerId(2), Offset(9));
        stage.fail(2);
    }
    assert!(stage.is_held(2));
}

#[test]
fn next_failure_after_a_logged_fence_counts_again() {
    // A fenced broker whose process is dead sends no heartbeat, and its next process may fail, too.
    let mut stage = Stage::new(2);
    let fence = Record::from(BrokerRegistrationChangeRecord {
        broker_id: BrokerId(2),
        broker_epoch: BrokerEpoch(2),
        fenced: 1,
        ..BrokerRegistrationChangeRecord::default()
    });
    stage.image = stage.image.apply([&fence]).expect("fits").0;
    for _ in 0..3 {
        assert!(!stage.is_held(2));
        stage.fail(2);
        assert_eq!(stage.silent(), [0; 0]);
    }
    assert!(stage.is_held(2));
}

#[test]
fn a_broker_that_does_not_read_its_deposal_is_fenced() {
    // It has no session, so its other partitions would stay unavailable.
    let mut stage = Stage::new(3);
    stage
        .liveness
        .leadership_changed(stage.now, BrokerId(1), Offset(9), LeadershipChange::Deposed);
    for offset in -100..=10 {
        stage
            .liveness
            .leadership_changed(stage.now, BrokerId(2), Offset(offset), LeadershipChange::Deposed);
    }
    assert_eq!(stage.pass(60_000, &[1, 2, 3]), Some((3 * SESSION_MS, vec![2])));
    let overdue_for = [1, 2].map(|id| stage.liveness.overdue_for(stage.now, BrokerId(id)));
    assert_eq!(overdue_for, [None, Some(Duration::from_millis(3 * SESSION_MS))]);
}

#[test]
fn a_broker_may_take_long_to_apply_a_deletion_that_it_has_received() {
    // The deletion of a large topic would fence all its leaders.
    let mut stage = Stage::new(3);
    for change in [LeadershipChange::Deleted, LeadershipChange::Appointed] {
        stage
            .liveness
            .leadership_changed(stage.now, BrokerId(1), Offset(99), change);
    }
    stage.liveness.received(BrokerId(1), Offset(99));
    assert_eq!(stage.pass(60_000, &[1, 2, 3]), None);
}
