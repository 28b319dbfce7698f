//! ZooKeeper servers from Debian's package.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use config::Endpoint;
use metadata::record::Record;
use metadata::store::kv::zookeeper::ZooKeeperConfig;
use metadata::store::shared::SharedConfig;
use metadata::store::{AppendError, Appended, MetaLog, OpenError, StoreConfig};
use reactor::Task;
use reactor::free_port;
use types::{ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use crate::contention::duel;
use crate::server::{Server, Wire, wanted};
use crate::suite;
use crate::test_store::{TestStore, batches, lead, records, run, see_controller, topic};

const JAR: &str = "RINGLOG_TEST_ZOOKEEPER";

struct ZooKeeper {
    jar: std::path::PathBuf,
    dir: tempfile::TempDir,
    port: u16,
    server: Option<Server>,
    /// Further lines of its configuration.
    more: String,
}

impl ZooKeeper {
    fn start(jar: &Path) -> ZooKeeper {
        ZooKeeper::start_with(jar, 1, "")
    }

    fn start_with(jar: &Path, id: usize, more: &str) -> ZooKeeper {
        let mut zookeeper = ZooKeeper {
            jar: jar.to_owned(),
            dir: tempfile::tempdir().expect("dir"),
            port: free_port(),
            server: None,
            more: more.to_owned(),
        };
        let data = zookeeper.dir.path().join("data");
        std::fs::create_dir(&data).expect("creates");
        std::fs::write(data.join("myid"), id.to_string()).expect("writes");
        zookeeper.start_server();
        zookeeper
    }

    fn start_server(&mut self) {
        let dir = self.dir.path();
        let config = dir.join("zoo.cfg");
        let text = format!(
            "tickTime=250\ndataDir={}\nclientPort={}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\nmaxClientCnxns=0\n",
            dir.join("data").display(),
            self.port
        );
        std::fs::write(&config, text + &self.more).expect("writes");
        let mut command = Command::new("java");
        command
            .args(["-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp"])
            .arg(&self.jar)
            .arg("org.apache.zookeeper.server.quorum.QuorumPeerMain")
            .arg(&config);
        self.server = Some(Server::start(&mut command, &dir.join("log")));
    }

    fn leads(&self) -> bool {
        let mut said = String::new();
        let asked = TcpStream::connect(("127.0.0.1", self.port)).and_then(|mut stream| {
            stream.set_read_timeout(Some(Duration::from_secs(1)))?;
            stream.write_all(b"srvr")?;
            stream.read_to_string(&mut said)
        });
        asked.is_ok() && said.contains("Mode: leader")
    }

    fn test_store(&self, prefix: &str, user: Option<(&str, &str)>) -> TestStore {
        let port = self.port;
        test_store(prefix, user, move |_| port)
    }
}

/// Survives a machine that hangs for a while, but short enough for tests that wait for its end. The server
/// allows up to twenty ticks.
const SESSION: Duration = Duration::from_secs(4);

/// Each member reaches its server on its own port.
fn test_store(prefix: &str, user: Option<(&str, &str)>, port: impl Fn(i32) -> u16 + 'static) -> TestStore {
    let prefix = prefix.to_owned();
    let user = user.map(|(name, password)| (name.to_owned(), password.to_owned()));
    TestStore::new(5, move |id| StoreConfig::ZooKeeper {
        zookeeper: ZooKeeperConfig {
            endpoints: vec![Endpoint {
                host: "127.0.0.1".to_owned(),
                port: port(id),
            }],
            user: user.clone(),
            protects_znodes: user.is_some(),
            ..ZooKeeperConfig::default()
        },
        shared: SharedConfig {
            prefix: prefix.clone(),
            lease: SESSION,
            dir: None,
        },
    })
}

#[test]
#[ignore = "needs ZooKeeper: cargo xtask test --only conformance"]
fn zookeeper_keeps_the_contract() {
    let jar = wanted(JAR);
    let zookeeper = ZooKeeper::start(&jar);
    run(suite::one_member(&zookeeper.test_store("/one", None)));
    run(suite::two_members(&zookeeper.test_store("/two", None)));
    run(suite::one_member(
        &zookeeper.test_store("/three", Some(("ringlog", "secret"))),
    ));
    run(duel(&zookeeper.test_store("/duel", None), 3, 30, true));
}

/// The session survives the server's crash, and acknowledged appends are still there.
#[test]
#[ignore = "needs ZooKeeper: cargo xtask test --only conformance"]
fn zookeeper_survives_a_crash() {
    let jar = wanted(JAR);
    let mut zookeeper = ZooKeeper::start(&jar);
    let test_store = zookeeper.test_store("/deep/down", None);
    run(async {
        let (leader, follower) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        let appending = reactor::spawn({
            let leader = leader.clone();
            async move {
                for number in 0..200 {
                    leader.append(epoch, &[topic(number)]).await.expect("goes on");
                    reactor::sleep(Duration::from_millis(10)).await;
                }
            }
        });
        reactor::sleep(Duration::from_millis(300)).await;
        zookeeper.server.take();
        reactor::sleep(Duration::from_millis(500)).await;
        zookeeper.start_server();
        appending.await;
        while follower.end_offset() < leader.end_offset() {
            follower.wait_past(follower.end_offset()).await.expect("no fault");
        }
        let found = batches(&follower).await;
        assert_eq!(found, batches(&leader).await);
        let records: Vec<_> = found.into_iter().flat_map(|batch| batch.records).collect();
        assert_eq!(records, (0..200).map(topic).collect::<Vec<_>>());
        assert_eq!(see_controller(&follower, 1).await.epoch, epoch);

        // The follower must be notified often, not only by its own check every few seconds: the watch must
        // also work on the new connection.
        const MORE: u64 = 60;
        let end = Offset(follower.end_offset().0 + MORE as i64);
        let telling = reactor::spawn({
            let follower = follower.clone();
            async move {
                let mut times = 0;
                while follower.end_offset() < end {
                    follower.wait_past(follower.end_offset()).await.expect("no fault");
                    times += 1;
                }
                times
            }
        });
        for number in 0..MORE {
            leader
                .append(epoch, &[topic(1000 + number)])
                .await
                .expect("goes on");
            reactor::sleep(Duration::from_millis(20)).await;
        }
        let times = telling.await;
        assert!(times > 10, "told {times} times of {MORE} changes");
    });
}

/// Checks that members are registered again after their sessions have ended: another broker with the same id must be
/// rejected.
async fn are_registered_again(test_store: &TestStore, ids: [i32; 2]) {
    // A member notices the end of its session with its next keep-alive, which may come after everything else works again.
    reactor::sleep(SESSION).await;
    for id in ids {
        soon(is_registered(test_store, id)).await;
    }
}

async fn is_registered(test_store: &TestStore, id: i32) {
    let mut duplicate = test_store.member(id);
    duplicate.log_dirs = vec![DirectoryId(Uuid::from_u128(77))];
    let opened = test_store.try_open(&duplicate).await.map(|_| ());
    assert!(
        matches!(opened, Err(OpenError::DuplicateBroker { .. })),
        "{opened:?}"
    );
}

/// Starts an append in the background.
fn begin_append(
    leader: &MetaLog,
    epoch: ControllerEpoch,
    record: Record,
) -> Task<Result<Appended, AppendError>> {
    let leader = leader.clone();
    reactor::spawn(async move { leader.append(epoch, &[record]).await })
}

async fn soon<F: Future>(future: F) -> F::Output {
    reactor::timeout(Duration::from_secs(120), future)
        .await
        .expect("in time")
}

/// Sessions end while their clients live. Their ephemeral keys are deleted, and their watches do not report
/// the changes in between. A broker that took its new session for the old one would not be registered, and
/// would serve old metadata.
#[test]
#[ignore = "needs ZooKeeper: cargo xtask test --only conformance"]
fn members_continue_after_their_sessions_expire() {
    let jar = wanted(JAR);
    let zookeeper = ZooKeeper::start(&jar);
    let wire = Wire::to(zookeeper.port);
    let (direct, wired) = (zookeeper.port, wire.port);
    let test_store = test_store("/ringlog", None, move |id| if id == 3 { direct } else { wired });
    run(async {
        let (leader, follower) = (test_store.open(1).await, test_store.open(2).await);
        let witness = test_store.open(3).await;
        let first = lead(&leader).await;
        leader.append(first, &[topic(1)]).await.expect("appends");
        soon(see_controller(&follower, 1)).await;
        soon(see_controller(&witness, 1)).await;

        // No member replaces the lost leader. It continues in its epoch, and its pending record is appended
        // once.
        wire.cut();
        let append = begin_append(&leader, first, topic(2));
        assert_eq!(
            soon(witness.controller_changed(witness.controller().as_ref())).await,
            None
        );
        // wait until the other sessions have ended, too
        reactor::sleep(SESSION).await;
        assert!(!append.is_finished());
        wire.heal();
        soon(append).await.expect("goes on");
        assert_eq!(soon(see_controller(&witness, 1)).await.epoch, first);
        soon(until(&follower, leader.end_offset())).await;
        assert_eq!(soon(see_controller(&follower, 1)).await.epoch, first);
        are_registered_again(&test_store, [1, 2]).await;

        // Another member replaces the leader. It is fenced, and the follower reads the changes that its watch
        // missed.
        wire.cut();
        let append = begin_append(&leader, first, topic(99));
        assert_eq!(
            soon(witness.controller_changed(witness.controller().as_ref())).await,
            None
        );
        let second = witness.lead(None).await.expect("leads");
        for number in 3..50 {
            witness.append(second, &[topic(number)]).await.expect("appends");
        }
        reactor::sleep(SESSION).await;
        wire.heal();
        let fenced = AppendError::Fenced {
            own: first,
            current: second,
        };
        assert_eq!(soon(append).await, Err(fenced));
        for log in [&leader, &follower] {
            soon(until(log, witness.end_offset())).await;
            assert_eq!(soon(see_controller(log, 3)).await.epoch, second);
            assert_eq!(records(log).await, (1..50).map(topic).collect::<Vec<_>>());
        }
        are_registered_again(&test_store, [1, 2]).await;

        // the new session's watch must work: with only the check every three seconds, each change would wait
        // for the next check
        let mut told = Vec::new();
        for number in 50..60 {
            let begin = reactor::now();
            let appended = witness.append(second, &[topic(number)]).await.expect("appends");
            soon(until(&follower, appended.last_offset.next())).await;
            told.push(reactor::now().saturating_since(begin));
        }
        // check the median, not the maximum: the machine may hang for a while
        told.sort();
        assert!(told[told.len() / 2] < Duration::from_secs(2), "{told:?}");
    });
}

/// The server hangs for longer than a session. Whether the sessions end or not, nothing may be lost.
#[test]
#[ignore = "needs ZooKeeper: cargo xtask test --only conformance"]
fn zookeeper_is_stopped_for_longer_than_a_session() {
    let jar = wanted(JAR);
    let zookeeper = ZooKeeper::start(&jar);
    let test_store = zookeeper.test_store("/ringlog", None);
    run(async {
        let (leader, follower) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        soon(see_controller(&follower, 1)).await;
        for number in 0..3 {
            let server = zookeeper.server.as_ref().expect("runs");
            server.pause();
            let append = begin_append(&leader, epoch, topic(number));
            reactor::sleep(SESSION * 2).await;
            assert!(!append.is_finished());
            server.resume();
            soon(append).await.expect("goes on");
            soon(until(&follower, leader.end_offset())).await;
            assert_eq!(soon(see_controller(&follower, 1)).await.epoch, epoch);
        }
        assert_eq!(records(&follower).await, (0..3).map(topic).collect::<Vec<_>>());
        are_registered_again(&test_store, [1, 2]).await;
    });
}

/// A leader that has lost its majority still answers reads and syncs. If that confirmed a controller, it would extend sessions while
/// the other servers let its successor elect new leaders.
#[test]
#[ignore = "needs ZooKeeper: cargo xtask test --only conformance"]
fn a_leader_without_its_majority_confirms_nothing() {
    let jar = wanted(JAR);
    let servers = [1, 2].map(|id| format!("server.{id}=127.0.0.1:{}:{}\n", free_port(), free_port()));
    let more = format!("initLimit=400\nsyncLimit=400\n{}", servers.concat());
    let mut ensemble = [1, 2].map(|id| ZooKeeper::start_with(&jar, id, &more));
    run(async {
        soon(async {
            while !ensemble[0].leads() {
                ensemble.reverse();
                reactor::sleep(Duration::from_millis(50)).await;
            }
        })
        .await;
        let log = ensemble[0].test_store("/ringlog", None).open(1).await;
        let epoch = lead(&log).await;
        soon(async { while !log.is_unchanged(epoch, log.end_offset()).await {} }).await;
        ensemble[1].server.as_ref().expect("runs").pause();
        assert!(!soon(log.is_unchanged(epoch, log.end_offset())).await);
    });
}

async fn until(log: &MetaLog, end: Offset) {
    while log.end_offset() < end {
        log.wait_past(log.end_offset()).await.expect("no fault");
    }
}
