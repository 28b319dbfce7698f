//! One etcd server, and a cluster of three. The tests start and kill them.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;
use std::time::{Duration, Instant};

use config::Endpoint;
use metadata::image::MetadataPosition;
use metadata::store::kv::etcd::EtcdConfig;
use metadata::store::shared::SharedConfig;
use metadata::store::{AppendError, LeadError, MetaLog, OpenError, StoreConfig};
use reactor::free_port;

use crate::contention::duel;
use crate::server::{Server, wanted};
use crate::suite;
use crate::test_store::{TestStore, batches, image, lead, records, run, see_controller, topic};

const PROGRAM: &str = "RINGLOG_TEST_ETCD";

struct Etcd {
    program: PathBuf,
    dir: tempfile::TempDir,
    members: Vec<Member>,
    /// Additional arguments of each server.
    more: Vec<String>,
}

struct Member {
    client: u16,
    peer: u16,
    server: Option<Server>,
}

impl Etcd {
    fn start(program: &Path, count: usize) -> Etcd {
        Etcd::start_with(program, count, &[])
    }

    fn start_with(program: &Path, count: usize, more: &[String]) -> Etcd {
        let members = (0..count).map(|_| Member {
            client: free_port(),
            peer: free_port(),
            server: None,
        });
        let mut etcd = Etcd {
            program: program.to_owned(),
            dir: tempfile::tempdir().expect("dir"),
            members: members.collect(),
            more: more.to_vec(),
        };
        for number in 0..count {
            etcd.start_member(number);
        }
        etcd
    }

    fn start_member(&mut self, number: usize) {
        let cluster: Vec<String> = self
            .members
            .iter()
            .enumerate()
            .map(|(number, member)| format!("m{number}=http://127.0.0.1:{}", member.peer))
            .collect();
        let (client, peer) = (self.members[number].client, self.members[number].peer);
        let client = format!("http://127.0.0.1:{client}");
        let peer = format!("http://127.0.0.1:{peer}");
        let dir = self.dir.path().join(format!("m{number}"));
        let mut command = Command::new(&self.program);
        command
            .args(["--name", &format!("m{number}"), "--data-dir"])
            .arg(dir)
            .args([
                "--listen-client-urls",
                &client,
                "--advertise-client-urls",
                &client,
            ])
            .args([
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
            ])
            .args([
                "--initial-cluster",
                &cluster.join(","),
                "--initial-cluster-state",
                "new",
            ])
            .args(&self.more);
        let log = self.dir.path().join(format!("m{number}.log"));
        self.members[number].server = Some(Server::start(&mut command, &log));
    }

    fn config(&self) -> EtcdConfig {
        let endpoint = |member: &Member| Endpoint {
            host: "127.0.0.1".to_owned(),
            port: member.client,
        };
        EtcdConfig {
            endpoints: self.members.iter().map(endpoint).collect(),
            tls: None,
            user: None,
        }
    }

    /// A test cluster that uses this etcd.
    fn test_store(&self, prefix: &str) -> TestStore {
        test_store(self.config(), prefix)
    }

    /// `etcdctl`, which is installed beside etcd.
    fn etcdctl(&self, arguments: &[&str]) -> String {
        self.etcdctl_with(arguments, Stdio::null())
    }

    fn etcdctl_with(&self, arguments: &[&str], input: Stdio) -> String {
        let program = self.program.with_file_name("etcdctl");
        let endpoints: Vec<String> = self
            .members
            .iter()
            .map(|member| format!("127.0.0.1:{}", member.client))
            .collect();
        let mut command = Command::new(program);
        command
            .env("ETCDCTL_API", "3")
            .args(["--endpoints", &endpoints.join(",")])
            .args(arguments)
            .stdin(input);
        let output = command.output().expect("etcdctl");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// The leading member.
    fn leader(&self) -> usize {
        let begin = Instant::now();
        while begin.elapsed() < Duration::from_secs(120) {
            // endpoint, id, version, size, ..., is leader, is learner, ...: the number of fields between
            // depends on the version
            let status = self.etcdctl(&["endpoint", "status", "--write-out", "simple"]);
            for line in status.lines() {
                let words: Vec<&str> = line.split(", ").collect();
                let is_leader = words.iter().find(|word| matches!(**word, "true" | "false"));
                if is_leader == Some(&"true") {
                    let at = |member: &Member| words[0].ends_with(&format!(":{}", member.client));
                    return self.members.iter().position(at).expect("one of ours");
                }
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("no leader");
    }

    fn server(&mut self, number: usize) -> &mut Server {
        self.members[number].server.as_mut().expect("runs")
    }
}

fn test_store(config: EtcdConfig, prefix: &str) -> TestStore {
    let prefix = prefix.to_owned();
    TestStore::new(5, move |_| StoreConfig::Etcd {
        etcd: config.clone(),
        shared: SharedConfig {
            prefix: prefix.clone(),
            // survives a machine that hangs for a while
            lease: Duration::from_secs(10),
            dir: None,
        },
    })
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn etcd_keeps_the_contract() {
    keeps_the_contract(&Etcd::start(&wanted(PROGRAM), 3));
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance --thorough"]
fn thorough_etcd_keeps_the_contract_in_every_size() {
    for members in [1, 3, 5] {
        let etcd = Etcd::start(&wanted(PROGRAM), members);
        keeps_the_contract(&etcd);
        measure(&etcd.test_store("/figures"), members);
    }
}

fn keeps_the_contract(etcd: &Etcd) {
    run(suite::one_member(&etcd.test_store("/one")));
    run(suite::two_members(&etcd.test_store("/two")));
    run(duel(&etcd.test_store("/duel"), 3, 30, true));
}

/// Prints figures without checking them, since the machine has only two shared cores.
fn measure(test_store: &TestStore, members: usize) {
    run(async {
        let (log, follower) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&log).await;
        let mut latencies = Vec::new();
        let mut seen = Vec::new();
        for number in 0..500 {
            let begin = reactor::now();
            let waiting = reactor::spawn({
                let (follower, end) = (follower.clone(), log.end_offset());
                async move {
                    let _ = follower.wait_past(end).await;
                    reactor::now().saturating_since(begin)
                }
            });
            log.append(epoch, &[topic(number)]).await.expect("appends");
            latencies.push(reactor::now().saturating_since(begin));
            seen.push(waiting.await);
        }
        latencies.sort();
        seen.sort();
        let total: Duration = latencies.iter().sum();
        eprintln!(
            "etcd x{members}: {:.0} appends/s, p50 {:?} p99 {:?}; seen by a follower p50 {:?} p99 {:?}",
            latencies.len() as f64 / total.as_secs_f64(),
            latencies[250],
            latencies[495],
            seen[250],
            seen[495]
        );
    });
}

/// Appends one record after the other until `stop` is set. `count` is the number of acknowledged ones.
async fn append_until(log: MetaLog, stop: Rc<Cell<bool>>, count: Rc<Cell<u64>>) {
    let epoch = lead(&log).await;
    while !stop.get() {
        let number = count.get() + 1;
        log.append(epoch, &[topic(number)]).await.expect("goes on");
        count.set(number);
    }
}

/// Waits for `more` further acknowledgements.
async fn goes_on(count: &Cell<u64>, more: u64) {
    let enough = count.get() + more;
    let appended = async {
        while count.get() < enough {
            reactor::sleep(Duration::from_millis(10)).await;
        }
    };
    reactor::timeout(Duration::from_secs(120), appended)
        .await
        .expect("appends go on");
}

/// The leader of three fails while a controller appends, and the others take over before it is back. No
/// acknowledged record may be lost, the controller must stay, and a follower must see every record.
fn leader_fails(fail: impl FnOnce(&mut Etcd, usize), heal: impl FnOnce(&mut Etcd, usize)) {
    let program = wanted(PROGRAM);
    let more = ["--heartbeat-interval=50", "--election-timeout=500"].map(str::to_owned);
    let mut etcd = Etcd::start_with(&program, 3, &more);
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let (log, follower) = (test_store.open(1).await, test_store.open(2).await);
        let (stop, count) = (Rc::new(Cell::new(false)), Rc::new(Cell::new(0)));
        let appending = reactor::spawn(append_until(log.clone(), Rc::clone(&stop), Rc::clone(&count)));
        goes_on(&count, 10).await;
        let leader = etcd.leader();
        fail(&mut etcd, leader);
        // the first one may have been acknowledged before the failure
        goes_on(&count, 10).await;
        reactor::sleep(Duration::from_secs(2)).await;
        heal(&mut etcd, leader);
        reactor::sleep(Duration::from_secs(2)).await;
        goes_on(&count, 10).await;
        stop.set(true);
        appending.await;
        while follower.end_offset() < log.end_offset() {
            follower.wait_past(follower.end_offset()).await.expect("no fault");
        }
        let found = batches(&follower).await;
        assert_eq!(found, batches(&log).await);
        let records: Vec<_> = found.into_iter().flat_map(|batch| batch.records).collect();
        let expected: Vec<_> = (1..=count.get()).map(topic).collect();
        assert_eq!(records, expected);
        see_controller(&follower, 1).await;
    });
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn etcds_leader_is_killed() {
    leader_fails(
        |etcd, leader| etcd.server(leader).kill(),
        |etcd, leader| etcd.start_existing(leader),
    );
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn etcds_leader_is_stopped() {
    leader_fails(
        |etcd, leader| etcd.server(leader).pause(),
        |etcd, leader| etcd.server(leader).resume(),
    );
}

impl Etcd {
    fn start_existing(&mut self, number: usize) {
        // its data directory determines the cluster; the flags for a new cluster are ignored
        self.start_member(number);
    }
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn lease_revoked_by_etcd_deposes_no_controller() {
    let program = wanted(PROGRAM);
    let etcd = Etcd::start(&program, 1);
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        see_controller(&other, 1).await;
        for lease in etcd.etcdctl(&["lease", "list"]).lines().skip(1) {
            etcd.etcdctl(&["lease", "revoke", lease.trim()]);
        }
        assert_eq!(other.controller_changed(other.controller().as_ref()).await, None);
        leader.append(epoch, &[topic(1)]).await.expect("goes on");
        assert_eq!(see_controller(&other, 1).await.epoch, epoch);
        let ids = etcd.etcdctl(&["get", "--prefix", "--keys-only", "/ringlog/brokers/ids/"]);
        reactor::sleep(Duration::from_secs(1)).await;
        assert!(ids.contains("/ringlog/brokers/ids/1"), "{ids}");
    });
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn a_watch_outlives_etcds_compaction() {
    let program = wanted(PROGRAM);
    let mut etcd = Etcd::start(&program, 1);
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        for number in 0..50 {
            leader.append(epoch, &[topic(number)]).await.expect("appends");
        }
        let status = etcd.etcdctl(&["get", "/ringlog/log_head", "--write-out", "fields"]);
        let revision = status
            .lines()
            .find_map(|line| line.strip_prefix("\"Revision\" : "))
            .expect("a revision");
        etcd.etcdctl(&["compact", revision.trim()]);
        // the watches end with the connection, and the history after their position is compacted
        etcd.server(0).kill();
        etcd.start_existing(0);
        let appended = leader.append(epoch, &[topic(99)]).await.expect("appends");
        other.wait_past(appended.last_offset).await.expect("no fault");
        assert_eq!(batches(&other).await, batches(&leader).await);
    });
}

/// Breaks in production: Kubernetes or Patroni lose their history, or two clusters fill their etcd because neither compacts it.
#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn etcd_is_compacted_only_if_all_its_keys_are_known_to_be_ringlogs() {
    let etcd = Etcd::start(&wanted(PROGRAM), 1);
    etcd.leader();
    let ctl = |line: &str| etcd.etcdctl(&Vec::from_iter(line.split(' ')));
    let compacts = async |log: &MetaLog, epoch, user: &str| {
        let status = ctl(&format!("{user}get /ringlog/log_head --write-out fields"));
        let mut lines = status.lines();
        let revision = lines.find_map(|line| line.strip_prefix("\"Revision\" : "));
        let read_back = format!(
            "{user}get /ringlog/log_head --rev {}",
            revision.expect("a revision").trim()
        );
        assert!(ctl(&read_back).contains("log_head"));
        let appended = log.append(epoch, &[topic(1)]).await.expect("appends");
        let position = MetadataPosition {
            offset: appended.last_offset,
            epoch,
        };
        log.write_snapshot(image(&[topic(1)], position))
            .await
            .expect("snapshot");
        !ctl(&read_back).contains("log_head")
    };
    let config = EtcdConfig {
        user: Some(("broker".to_owned(), "secret".to_owned())),
        ..etcd.config()
    };
    let (own, other) = (test_store(config, "/ringlog"), etcd.test_store("/ringlog/other"));
    run(async {
        let (log, neighbour) = (own.open(1).await, other.open(1).await);
        let epoch = lead(&log).await;
        let appended = neighbour.append(lead(&neighbour).await, &[topic(1)]).await;
        appended.expect("appends");
        assert!(compacts(&log, epoch, "").await, "beside another cluster");
        drop(neighbour);
        for key in ["/registry/pods/a", "/ringlog/notes", "/vault/secret", "zone"] {
            ctl(&format!("put {key} value"));
            assert!(!compacts(&log, epoch, "").await, "beside {key}");
            ctl(&format!("del {key}"));
        }
        assert!(compacts(&log, epoch, "").await, "after their deletion");
        for line in [
            "user add root:secret",
            "user grant-role root root",
            "user add broker:secret",
            "role add own",
            "role grant-permission own --prefix readwrite /ringlog/",
            "user grant-role broker own",
            "auth enable",
        ] {
            assert!(!ctl(line).is_empty(), "{line}");
        }
        let is_compacted = compacts(&log, epoch, "--user root:secret ").await;
        assert!(!is_compacted, "by a user who sees only its prefix");
    });
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn a_deposed_controller_is_fenced_by_etcd() {
    let program = wanted(PROGRAM);
    let etcd = Etcd::start(&program, 1);
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let (old, new) = (test_store.open(1).await, test_store.open(2).await);
        let first = lead(&old).await;
        // at the same time: an append sent before the takeover may succeed or be rejected
        for number in 0..50 {
            let append = reactor::spawn({
                let old = old.clone();
                async move { old.append(first, &[topic(number)]).await }
            });
            if number == 25 {
                see_controller(&new, 1).await;
                new.lead(Some(first)).await.expect("takes over");
            }
            match append.await {
                Ok(_) => assert!(number <= 25),
                Err(AppendError::Fenced { .. }) => assert!(number >= 25),
                Err(error) => panic!("{error}"),
            }
        }
    });
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn users_of_etcd_need_their_password() {
    let program = wanted(PROGRAM);
    let etcd = Etcd::start(&program, 1);
    etcd.leader();
    etcd.etcdctl(&["user", "add", "root:secret"]);
    etcd.etcdctl(&["user", "grant-role", "root", "root"]);
    etcd.etcdctl(&["auth", "enable"]);
    let config = |password: &str| EtcdConfig {
        user: Some(("root".to_owned(), password.to_owned())),
        ..etcd.config()
    };
    let right = test_store(config("secret"), "/ringlog");
    run(suite::one_member(&right));
    for wrong in [Some("guess"), None] {
        let wrong = match wrong {
            Some(password) => test_store(config(password), "/ringlog"),
            None => test_store(etcd.config(), "/ringlog"),
        };
        let opened = run(async { wrong.try_open(&wrong.member(3)).await.map(|_| ()) });
        assert!(matches!(opened, Err(OpenError::Store(_))), "{opened:?}");
    }
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn authentication_in_etcd_can_be_switched_without_an_outage() {
    let program = wanted(PROGRAM);
    let mut etcd = Etcd::start(&program, 1);
    etcd.leader();
    let config = EtcdConfig {
        user: Some(("root".to_owned(), "secret".to_owned())),
        ..etcd.config()
    };
    let test_store = test_store(config, "/ringlog");
    run(async {
        // a user is configured before etcd has users
        let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        leader.append(epoch, &[topic(1)]).await.expect("appends");
        etcd.etcdctl(&["user", "add", "root:secret"]);
        etcd.etcdctl(&["user", "grant-role", "root", "root"]);
        let on: &[&str] = &["auth", "enable"];
        let off: &[&str] = &["--user", "root:secret", "auth", "disable"];
        for (number, switch) in [on, off, on, off].into_iter().enumerate() {
            let said = etcd.etcdctl(switch);
            assert!(said.contains("Authentication"), "{said}");
            let number = 2 * number as u64 + 2;
            leader.append(epoch, &[topic(number)]).await.expect("goes on");
            // a new connection must notice it, too
            etcd.server(0).kill();
            etcd.start_existing(0);
            leader.append(epoch, &[topic(number + 1)]).await.expect("goes on");
            drop(test_store.open(3).await);
        }
        while other.end_offset() < leader.end_offset() {
            other.wait_past(other.end_offset()).await.expect("no fault");
        }
        assert_eq!(records(&other).await, (1..10).map(topic).collect::<Vec<_>>());
        assert_eq!(see_controller(&other, 1).await.epoch, epoch);
    });
}

#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn etcd_without_space_rejects_changes_until_it_has_some() {
    let program = wanted(PROGRAM);
    let more = ["--quota-backend-bytes=4000000".to_owned()];
    let etcd = Etcd::start_with(&program, 1, &more);
    etcd.leader();
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let (leader, other) = (test_store.open(1).await, test_store.open(2).await);
        let epoch = lead(&leader).await;
        leader.append(epoch, &[topic(0)]).await.expect("appends");
        see_controller(&other, 1).await;
        let value = etcd.dir.path().join("value");
        std::fs::write(&value, vec![b'x'; 1_000_000]).expect("writes");
        let value = || Stdio::from(std::fs::File::open(&value).expect("opens"));
        while etcd
            .etcdctl_with(&["put", "/other/program"], value())
            .contains("OK")
        {}

        // No change is possible, but no member ends.
        let refused = leader.append(epoch, &[topic(99)]).await;
        assert!(
            matches!(&refused, Err(AppendError::Denied(why)) if why.contains("alarm disarm")),
            "{refused:?}"
        );
        let led = other.lead(Some(epoch)).await;
        assert!(matches!(led, Err(LeadError::Unavailable(_))), "{led:?}");
        assert!(leader.is_unchanged(epoch, leader.end_offset()).await);

        let status = etcd.etcdctl(&["get", "/other/program", "--keys-only", "--write-out", "fields"]);
        let revision = status
            .lines()
            .find_map(|line| line.strip_prefix("\"Revision\" : "))
            .expect("a revision");
        etcd.etcdctl(&["compact", revision.trim()]);
        etcd.etcdctl(&["defrag"]);
        etcd.etcdctl(&["alarm", "disarm"]);
        for log in [&leader, &other] {
            while let Some(refusal) = log.refusal() {
                log.refusal_changed(Some(&refusal)).await;
            }
        }
        let appended = leader.append(epoch, &[topic(1)]).await.expect("has space");
        while other.end_offset() <= appended.last_offset {
            other.wait_past(other.end_offset()).await.expect("no fault");
        }
        assert_eq!(records(&other).await, [topic(0), topic(1)]);
    });
}

/// The procedure in docs/operate/disaster-recovery.md for an etcd that has lost all data except one member's file.
#[test]
#[ignore = "needs etcd: cargo xtask test --only conformance"]
fn an_etcd_restored_from_a_members_file_is_the_same_store() {
    let program = wanted(PROGRAM);
    let mut etcd = Etcd::start(&program, 1);
    let test_store = etcd.test_store("/ringlog");
    run(async {
        let log = test_store.open(1).await;
        let epoch = lead(&log).await;
        for number in 0..10 {
            log.append(epoch, &[topic(number)]).await.expect("appends");
        }
        drop(log);
        // etcd writes to that file ten times per second
        reactor::sleep(Duration::from_millis(500)).await;
        etcd.server(0).kill();
        let (data, lost) = (etcd.dir.path().join("m0"), etcd.dir.path().join("lost"));
        std::fs::rename(&data, &lost).expect("renames");
        // a separate program since 3.5
        let tool = program.with_file_name("etcdutl");
        let tool = if tool.exists() {
            tool
        } else {
            program.with_file_name("etcdctl")
        };
        let peer = format!("http://127.0.0.1:{}", etcd.members[0].peer);
        let output = Command::new(tool)
            .env("ETCDCTL_API", "3")
            .args(["snapshot", "restore", "--skip-hash-check", "--name", "m0"])
            .args(["--initial-cluster", &format!("m0={peer}")])
            .args(["--initial-advertise-peer-urls", &peer, "--data-dir"])
            .args([&data, &lost.join("member/snap/db")])
            .output()
            .expect("runs");
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        etcd.start_existing(0);
        let log = test_store.open(1).await;
        let epoch = lead(&log).await;
        log.append(epoch, &[topic(10)]).await.expect("goes on");
        assert_eq!(records(&log).await, (0..11).map(topic).collect::<Vec<_>>());
    });
}
