//! The in-memory store, with and without faults.

use std::time::Duration;

use metadata::store::kv::memory::{Faults, Fence, MemoryCluster};
use metadata::store::shared::SharedConfig;
use metadata::store::{AppendError, OpenError, StoreConfig};
use types::{BrokerId, DirectoryId};
use uuid::Uuid;

use crate::contention::duel;
use crate::suite;
use crate::test_store::{TestStore, batches, lead, records, run, see_controller, topic};

fn test_store(cluster: &MemoryCluster, lease: Duration) -> TestStore {
    let cluster = cluster.clone();
    TestStore::new(5, move |_| StoreConfig::Memory {
        cluster: cluster.clone(),
        shared: SharedConfig {
            prefix: "/ringlog".to_owned(),
            lease,
            dir: None,
        },
    })
}

const LEASE: Duration = Duration::from_millis(300);
/// Survives a machine that hangs for a while.
const LASTING: Duration = Duration::from_secs(6);

#[test]
fn a_good_store_keeps_the_contract() {
    run(suite::one_member(&test_store(
        &MemoryCluster::new(Faults::none()),
        LEASE,
    )));
    // only an undisputed controller leads, and the suite tests a deposed one
    run(suite::two_members(&test_store(
        &MemoryCluster::new(Faults::none()),
        LASTING,
    )));
}

/// All faults except rejected writes: the suite expects each append to succeed.
fn faults_without_rejections(seed: u64) -> Faults {
    Faults {
        full_per_mille: 0,
        ..Faults::many(seed)
    }
}

#[test]
fn a_bad_store_keeps_the_contract() {
    for seed in 0..seeds(6) {
        run(suite::one_member(&test_store(
            &MemoryCluster::new(faults_without_rejections(seed)),
            LEASE,
        )));
    }
}

#[test]
fn two_members_of_a_bad_store_keep_the_contract() {
    for seed in 0..seeds(3) {
        // A controller that loses its lease can be replaced at any time. Then the suite's tests of a deposed
        // controller mean nothing.
        let cluster = MemoryCluster::new(Faults {
            lease_loss_per_mille: 0,
            all_leases_per_mille: 0,
            ..faults_without_rejections(seed)
        });
        run(suite::two_members(&test_store(&cluster, LASTING)));
    }
}

#[test]
fn late_and_lost_answers_are_resolved() {
    // Each acknowledged append is in the log once, and no rejected one is, whatever messages were lost.
    for seed in 0..seeds(20) {
        let cluster = MemoryCluster::new(Faults::many(seed));
        run(duel(&test_store(&cluster, LEASE), 3, 12, seed % 2 == 0));
    }
}

#[test]
fn the_duel_finds_a_store_without_a_fence() {
    // Tests the test: with this bug two controllers write to one log. A suite that passed then would prove
    // nothing.
    let found = (0..10).any(|seed| {
        let cluster = MemoryCluster::new(Faults {
            fence: Fence::None,
            ..Faults::many(seed)
        });
        // it may also never end, because no history is consistent any more
        let fight = async {
            let test_store = test_store(&cluster, LEASE);
            reactor::timeout(Duration::from_secs(10), duel(&test_store, 3, 12, false))
                .await
                .is_err()
        };
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| run(fight))).unwrap_or(true)
    });
    assert!(found);
}

#[test]
fn existing_entry_keys_are_a_second_fence() {
    // Even if versions were compared by creation only, a deposed controller would find that the key of its
    // entry exists.
    for seed in 0..seeds(5) {
        let cluster = MemoryCluster::new(Faults {
            fence: Fence::Creation,
            ..Faults::many(seed)
        });
        run(duel(&test_store(&cluster, LEASE), 3, 12, false));
    }
}

fn seeds(usual: u64) -> u64 {
    std::env::var("SEEDS")
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(usual)
}

#[test]
fn store_without_space_ends_no_member() {
    // The store applies some writes although it reports no space. If they counted as not written, the next
    // batch would get the same offset, and two brokers would see two different clusters.
    for seed in 0..seeds(3) {
        let cluster = MemoryCluster::new(Faults {
            seed,
            ..Faults::none()
        });
        let test_store = test_store(&cluster, LEASE);
        run(async {
            let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
            let epoch = lead(&leader).await;
            let mut written = Vec::new();
            cluster.set_full(true);
            for number in 0..40 {
                match leader.append(epoch, &[topic(number)]).await {
                    Ok(_) => written.push(topic(number)),
                    Err(AppendError::Denied(_)) => {}
                    Err(error) => panic!("{error}"),
                }
            }
            assert!((1..40).contains(&written.len()), "{} of 40", written.len());
            assert!(leader.refusal().is_some(), "operators are told");
            // Registrations expire meanwhile, and cannot be renewed.
            cluster.revoke_all_leases();
            while other.controller().is_some() {
                other.controller_changed(other.controller().as_ref()).await;
            }
            assert!(other.refusal_changed(None).await.is_some());

            cluster.set_full(false);
            // No member has anything to write. They must still notice that there is space, and register
            // again.
            for log in [&leader, &other] {
                while let Some(refusal) = log.refusal() {
                    log.refusal_changed(Some(&refusal)).await;
                }
            }
            assert_eq!(see_controller(&other, 1).await.epoch, epoch);
            let last = leader.append(epoch, &[topic(100)]).await.expect("has space");
            written.push(topic(100));
            while other.end_offset() <= last.last_offset {
                other.wait_past(other.end_offset()).await.expect("no fault");
            }
            assert_eq!(records(&leader).await, written);
            assert_eq!(batches(&other).await, batches(&leader).await);
        });
    }
}

#[test]
fn loss_of_all_leases_deposes_no_controller() {
    // etcd-io/etcd#15247: the failure of a store must not cause elections in the cluster.
    let cluster = MemoryCluster::new(Faults::none());
    let test_store = test_store(&cluster, LASTING);
    run(async {
        let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        see_controller(&other, 1).await;
        cluster.revoke_all_leases();
        assert_eq!(other.controller_changed(other.controller().as_ref()).await, None);
        leader.append(epoch, &[topic(1)]).await.expect("goes on");
        assert_eq!(see_controller(&other, 1).await.epoch, epoch);
        // by now each member has checked its lease, and is registered again
        reactor::sleep(LASTING).await;
        let mut duplicate = test_store.member(2);
        duplicate.log_dirs = vec![DirectoryId(Uuid::from_u128(77))];
        assert!(matches!(
            test_store.try_open(&duplicate).await,
            Err(OpenError::DuplicateBroker { .. })
        ));
    });
}

#[test]
fn an_append_waits_for_a_store_without_a_majority() {
    // An error would mean that the batch is never written, which is not certain.
    let cluster = MemoryCluster::new(Faults::none());
    let test_store = test_store(&cluster, LEASE);
    run(async {
        let log = test_store.open(1).await;
        let epoch = lead(&log).await;
        cluster.set_available(false);
        let append = reactor::spawn({
            let log = log.clone();
            async move { log.append(epoch, &[topic(1)]).await }
        });
        reactor::sleep(LEASE * 3).await;
        assert!(!append.is_finished());
        cluster.set_available(true);
        append.await.expect("appends");
    });
}

#[test]
fn isolated_member_is_replaced_and_fenced() {
    // Its lease ends. Its pending appends are rejected when the connection returns.
    let cluster = MemoryCluster::new(Faults::none());
    let test_store = test_store(&cluster, LEASE);
    run(async {
        let (old, new) = (test_store.open(1).await, test_store.open(2).await);
        let first = lead(&old).await;
        let seen = see_controller(&new, 1).await;
        cluster.set_partitioned(1, true);
        let append = reactor::spawn({
            let old = old.clone();
            async move { old.append(first, &[topic(1)]).await }
        });
        assert_eq!(new.controller_changed(Some(&seen)).await, None, "its lease ends");
        let second = new.lead(None).await.expect("leads");
        new.append(second, &[topic(2)]).await.expect("appends");
        cluster.set_partitioned(1, false);
        let fenced = AppendError::Fenced {
            own: first,
            current: second,
        };
        assert_eq!(append.await, Err(fenced));
        assert_eq!(see_controller(&old, 2).await.epoch, second);
    });
}

#[test]
fn second_broker_with_an_id_is_rejected_but_a_successor_is_not() {
    let cluster = MemoryCluster::new(Faults::none());
    let test_store = test_store(&cluster, LASTING);
    run(async {
        let first = test_store.open(1).await;
        let epoch = lead(&first).await;
        let mut other = test_store.member(1);
        other.log_dirs = vec![DirectoryId(Uuid::from_u128(77))];
        match test_store.try_open(&other).await.map(|_| ()) {
            Err(OpenError::DuplicateBroker { id, endpoint, .. }) => {
                assert_eq!((id, endpoint.port), (BrokerId(1), 9001));
            }
            other => panic!("{other:?}"),
        }
        // The same directories prove that the registered process is dead, since only one process can lock
        // them. If it was the controller, there is none now.
        let successor = test_store.open(1).await;
        assert_eq!(successor.controller(), None);
        assert!(successor.lead(None).await.expect("leads") > epoch);
    });
}

#[test]
fn another_clusters_store_and_foreign_keys_are_refused() {
    let cluster = MemoryCluster::new(Faults::none());
    let test_store = test_store(&cluster, LEASE);
    run(async {
        drop(test_store.open(1).await);
        let mut stranger = test_store.member(2);
        stranger.cluster_id = Some("another".to_owned());
        match test_store.try_open(&stranger).await.map(|_| ()) {
            Err(OpenError::OtherCluster { own, .. }) => assert_eq!(own, "another"),
            other => panic!("{other:?}"),
        }
        // a broker without data takes the cluster id of the store
        stranger.cluster_id = None;
        assert_eq!(
            test_store.try_open(&stranger).await.expect("opens").cluster_id,
            crate::test_store::CLUSTER_ID
        );
        cluster.restore(&[("/ringlog/something".to_owned(), b"else".to_vec())]);
        match test_store.try_open(&test_store.member(3)).await.map(|_| ()) {
            Err(OpenError::ForeignKeys { key }) => assert_eq!(key, "/ringlog/something"),
            other => panic!("{other:?}"),
        }
        cluster.restore(&[("/ringlog/cluster_id".to_owned(), b"ringlog 2\nid=x\n".to_vec())]);
        match test_store.try_open(&test_store.member(3)).await.map(|_| ()) {
            Err(OpenError::Value { key, what }) => {
                assert!(what.to_string().contains("ringlog 2"), "{key} {what}")
            }
            other => panic!("{other:?}"),
        }
    });
}

#[test]
fn a_store_restored_from_an_old_backup_is_refused() {
    // The backup lacks newer topics: continuing would delete their data.
    let cluster = MemoryCluster::new(Faults::none());
    let dir = tempfile::tempdir().expect("dir");
    let path = dir.path().to_owned();
    let test_store = {
        let cluster = cluster.clone();
        TestStore::new(2, move |_| StoreConfig::Memory {
            cluster: cluster.clone(),
            shared: SharedConfig {
                prefix: "/ringlog".to_owned(),
                lease: LEASE,
                dir: Some(path.clone()),
            },
        })
    };
    let noted = async || {
        // the position is stored when the log is opened
        let log = test_store.open(1).await;
        while !dir.path().join("metadata.store").exists() {
            reactor::sleep(Duration::from_millis(5)).await;
        }
        log
    };
    run(async {
        let log = noted().await;
        let epoch = lead(&log).await;
        log.append(epoch, &[topic(1)]).await.expect("appends");
        let backup = cluster.backup();
        log.append(epoch, &[topic(2)]).await.expect("appends");
        drop(log);
        std::fs::remove_file(dir.path().join("metadata.store")).expect("removes");
        let running = noted().await;
        let now = cluster.backup();
        cluster.restore(&backup);
        // a running member notices it
        let end = running.end_offset();
        assert!(running.wait_past(end).await.is_err());
        drop(running);
        match test_store.try_open(&test_store.member(1)).await.map(|_| ()) {
            Err(OpenError::WentBack { own, found }) => assert!(found < own),
            other => panic!("{other:?}"),
        }
        // the same offsets, but other records
        std::fs::rename(dir.path().join("metadata.store"), dir.path().join("kept")).expect("renames");
        let other = test_store.open(1).await;
        let epoch = lead(&other).await;
        for number in 10..20 {
            other.append(epoch, &[topic(number)]).await.expect("appends");
        }
        drop(other);
        std::fs::rename(dir.path().join("kept"), dir.path().join("metadata.store")).expect("renames");
        let opened = test_store.try_open(&test_store.member(1)).await.map(|_| ());
        assert!(matches!(opened, Err(OpenError::OtherLog { .. })), "{opened:?}");
        // an empty store
        cluster.restore(&[]);
        let opened = test_store.try_open(&test_store.member(1)).await.map(|_| ());
        assert!(matches!(opened, Err(OpenError::WentBack { .. })), "{opened:?}");
        cluster.restore(&now);
        test_store
            .try_open(&test_store.member(1))
            .await
            .expect("the right one opens");
    });
    // and an embedded log cannot replace the store of this directory
    let embedded = StoreConfig::Embedded {
        dir: dir.path().to_owned(),
    };
    let opened = run(metadata::store::MetaLog::open(&embedded, &test_store.member(1))).map(|_| ());
    assert!(matches!(opened, Err(OpenError::OtherStore { .. })), "{opened:?}");
}
