//! Broker 2 has the last copy of the metadata, because the only voter was formatted again or restored.

use std::collections::BTreeSet;
use std::fs;

use super::*;
use crate::quorum::planted::{self, Bug};

/// The only voter keeps its lead however slow the machine is, so short timers are safe. It then founds its log sooner.
fn new_cluster() -> Cluster {
    let timers = Timers {
        fetch: Duration::from_millis(300),
        founding: Duration::ZERO,
        ..timers()
    };
    Cluster {
        timers,
        ..Cluster::new(1, 2)
    }
}

/// The files of a data directory, and of its log.
fn copy_of(dir: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let entries = [dir.to_owned(), dir.join(LOG_DIR)].map(|dir| fs::read_dir(dir).expect("lists"));
    let paths = entries
        .into_iter()
        .flatten()
        .map(|entry| entry.expect("lists").path());
    let mut files = Vec::from_iter(paths.filter_map(|path| Some((path.clone(), fs::read(path).ok()?))));
    files.sort();
    files
}

fn restore(dir: &Path, copy: &[(std::path::PathBuf, Vec<u8>)]) {
    fs::remove_dir_all(dir).expect("removes");
    fs::create_dir_all(dir.join(LOG_DIR)).expect("creates");
    for (path, bytes) in copy {
        fs::write(path, bytes).expect("writes");
    }
}

fn empty_log(dir: &Path) {
    fs::remove_dir_all(dir.join(LOG_DIR)).expect("removes");
}

/// Starts the voter, which appends these topics in a new epoch.
async fn voter_with(cluster: &Cluster, topics: &[u32]) -> QuorumMetaLog {
    let voter = cluster.open(1);
    let (_, epoch) = leader(std::slice::from_ref(&voter)).await;
    for number in topics {
        voter.append(epoch, &[topic(*number)]).await.expect("appends");
    }
    voter
}

/// Runs both nodes until the broker has these topics.
fn commit(cluster: &Cluster, topics: &[u32]) {
    run(async {
        let voter = voter_with(cluster, topics).await;
        until(&cluster.open_with(2, true), voter.end_offset()).await;
    });
}

/// The error with which the broker stops, when the voter has appended these topics.
fn refusal(cluster: &Cluster, topics: &[u32]) -> String {
    run(async {
        let _voter = voter_with(cluster, topics).await;
        let caught_up = cluster.open_with(2, true).caught_up().await;
        caught_up.expect_err("it follows the voter").to_string()
    })
}

/// The voter's disk goes back to before the topics 2 and 3.
fn restored_cluster() -> Cluster {
    let cluster = new_cluster();
    commit(&cluster, &[1]);
    let backup = copy_of(cluster.dir(1));
    commit(&cluster, &[2, 3]);
    restore(cluster.dir(1), &backup);
    cluster
}

/// Breaks in production: a start script formats the controllers again, and the brokers truncate the last copy.
#[test]
fn a_log_on_the_same_directory_ids_is_another_log() {
    let cluster = new_cluster();
    commit(&cluster, &[1]);
    let before = copy_of(cluster.dir(2));
    restore(cluster.dir(1), &[]);
    let said = refusal(&cluster, &[7, 8]);
    assert!(
        said.contains("founded again") && said.contains("rebuild-quorum"),
        "{said}"
    );
    assert_eq!(copy_of(cluster.dir(2)), before);

    empty_log(cluster.dir(2));
    let said = refusal(&cluster, &[]);
    assert!(said.contains("founded again"), "{said}");
}

/// Breaks in production: a restarted broker truncates committed records, or appends another history to them.
#[test]
fn an_older_copy_is_refused_however_far_it_has_grown() {
    for (topics, why) in [
        (&[][..], "its log is an older copy"),
        (&[7, 8, 9], "the same offset and epoch"),
    ] {
        let cluster = restored_cluster();
        let before = copy_of(cluster.dir(2));
        let said = refusal(&cluster, topics);
        assert!(said.contains(why), "{said}");
        assert_eq!(copy_of(cluster.dir(2)), before);
    }
}

/// A test that finds no bug proves nothing.
#[test]
fn planted_bugs_are_found() {
    for bug in Bug::OF_HOST {
        planted::plant(Some(*bug));
        let outcome = std::panic::catch_unwind(an_older_copy_is_refused_however_far_it_has_grown);
        assert!(outcome.is_err(), "{bug:?}");
    }
}

/// Breaks in production: the broker renames the partitions of all newer topics as strays, or cannot replace a damaged log.
#[test]
fn partitions_without_a_log_need_one_with_their_history() {
    let cluster = restored_cluster();
    empty_log(cluster.dir(2));
    let said = refusal(&cluster, &[]);
    assert!(said.contains("has seen metadata up to offset"), "{said}");

    let cluster = new_cluster();
    commit(&cluster, &[1]);
    empty_log(cluster.dir(2));
    commit(&cluster, &[2]);
}

/// Breaks in production: the only voter leads with an old log, and disowns its own partitions.
#[test]
fn a_voter_whose_log_went_back_does_not_lead() {
    let cluster = new_cluster();
    commit(&cluster, &[1]);
    let mut backup = copy_of(cluster.dir(1));
    commit(&cluster, &[2]);
    backup.retain(|(path, _)| !path.ends_with(SEEN_FILE));
    for (path, bytes) in backup {
        fs::write(path, bytes).expect("writes");
    }
    run(async {
        let voter = cluster.open_with(1, true);
        assert!(!voter.host().core.borrow().may_lead());
        let said = voter.obstacle().expect("no leader");
        assert!(said.contains("rebuild-quorum"), "{said}");
    });
}

/// Breaks in production: a dedicated controller whose log was moved away founds a second log, or not even a command can make it.
#[test]
fn an_emptied_voter_without_partitions_leads_only_after_a_rebuild() {
    let cluster = new_cluster();
    run(async { drop(voter_with(&cluster, &[1]).await) });
    // The second round has seen the epochs of a rebuild.
    for _ in 0..2 {
        empty_log(cluster.dir(1));
        let seen = fs::read(cluster.dir(1).join(SEEN_FILE)).expect("reads");
        run(async {
            let voter = cluster.open(1);
            for seconds in 0..60 {
                let later = reactor::now() + Duration::from_secs(seconds);
                let actions = voter
                    .host()
                    .core
                    .borrow_mut()
                    .step(later, crate::quorum::Event::Tick);
                assert_eq!(actions, []);
            }
        });
        assert_eq!(fs::read(cluster.dir(1).join(SEEN_FILE)).expect("reads"), seen);
        run(async {
            let survivor = Survivor::open(cluster.dir(1), "c").expect("opens");
            survivor
                .rebuild(rebuild::voter(1), &BTreeSet::new())
                .expect("rebuilds");
            assert_eq!(records(&voter_with(&cluster, &[2]).await), [topic(2)]);
        });
    }
}

/// Breaks in production: the broker with the last copy reports a quorum without a leader, and makes its leader resign.
#[test]
fn a_broker_with_a_later_epoch_names_the_restored_leader() {
    let cluster = new_cluster();
    commit(&cluster, &[1]);
    let backup = copy_of(cluster.dir(1));
    commit(&cluster, &[2]);
    commit(&cluster, &[3]);
    restore(cluster.dir(1), &backup);
    run(async {
        let voter = voter_with(&cluster, &[]).await;
        let epoch = voter.lead(None).await.expect("leads");
        let broker = cluster.open_with(2, true);
        while !broker.obstacle().is_some_and(|said| said.contains("last copy")) {
            reactor::sleep(Duration::from_millis(10)).await;
        }
        let said = broker.obstacle().expect("no leader");
        let named = format!("node 1 leads the quorum in epoch {epoch},");
        assert!(said.starts_with(&named), "{said}");
        assert_eq!(voter.last_observer_fetch(&|_| true), None);
    });
}

/// Breaks in production: the error's advice for a single node does not work.
#[test]
fn a_broker_rejoins_with_an_empty_directory() {
    let cluster = restored_cluster();
    let said = refusal(&cluster, &[]);
    assert!(said.contains("start it on empty ones"), "{said}");
    restore(cluster.dir(2), &[]);
    commit(&cluster, &[4]);
}

/// Breaks in production: a snapshot of another history replaces the last copy.
#[test]
fn a_snapshot_leaves_a_copy_of_the_log() {
    let cluster = new_cluster();
    commit(&cluster, &[1]);
    run(async {
        let voter = voter_with(&cluster, &[]).await;
        let epoch = voter.lead(None).await.expect("leads");
        for number in 2..5 {
            let appended = voter.append(epoch, &[topic(number)]).await.expect("appends");
            let offset = appended.last_offset;
            let image = ClusterImage::empty("c").at(MetadataPosition { offset, epoch });
            voter.write_snapshot(image).await.expect("writes");
        }
        until(&cluster.open(2), voter.end_offset()).await;
    });
    assert!(kept_text(cluster.dir(2), "replaced").contains("topic-1"));
}
