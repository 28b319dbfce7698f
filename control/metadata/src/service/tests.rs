//! The service as its callers see it: calls from shards, publishes, restarts, a log that fails.

use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use super::*;
use crate::controller::*;
use crate::image::{ClusterImage, Delta};
use crate::store::kv::memory::{Faults, MemoryCluster};
use crate::store::shared::SharedConfig;
use crate::store::{Member, StoreConfig};
use config::{BrokerConfig, Settings};
use std::sync::Arc;

/// The published changes, in order.
#[derive(Clone, Default)]
struct Published(Arc<Mutex<Vec<Change>>>);

type Change = (Arc<ClusterImage>, Arc<Delta>);

impl Published {
    fn count(&self) -> usize {
        self.0.lock().expect("lock").len()
    }

    fn created_topic_count(&self) -> usize {
        let published = self.0.lock().expect("lock");
        published
            .iter()
            .map(|(_, delta)| delta.topics_created().count())
            .sum()
    }

    fn latest_topic_count(&self) -> usize {
        let published = self.0.lock().expect("lock");
        published.last().map_or(0, |(image, _)| image.topic_count())
    }
}

impl Publish for Published {
    fn publish(&mut self, image: Arc<ClusterImage>, delta: Arc<Delta>) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            // Shards take a moment to apply an image; answers must wait for them.
            reactor::yield_now().await;
            self.0.lock().expect("lock").push((image, delta));
        })
    }
}

fn config(dir: &Path, port_count: usize, snapshot_bytes: u64) -> ServiceConfig {
    let (mut broker, _) = BrokerConfig::from_settings(Settings::default()).expect("defaults");
    broker.metadata_snapshot_bytes = snapshot_bytes;
    ServiceConfig {
        broker: Arc::new(broker),
        store: StoreConfig::Embedded { dir: dir.to_owned() },
        next_store: None,
        member: Member::for_tests(1),
        shard_count: 1,
        port_count,
        reactor: reactor::Config {
            name: "controller".to_owned(),
            recv_buffer_count: 1,
            ..reactor::Config::default()
        },
        network: None,
        session: Arc::default(),
        metrics: Arc::default(),
        is_of_earlier_release: false,
        first_records: Vec::new(),
    }
}

fn run<F: Future>(future: F) -> F::Output {
    reactor::run(reactor::Config::default(), future).expect("a reactor")
}

async fn started(
    config: ServiceConfig,
    published: &Published,
) -> (ControllerService, Vec<ControllerHandle>, Arc<ClusterImage>) {
    let started = start(config, Box::new(published.clone())).await.expect("starts");
    let handles = started.ports.into_iter().map(ControllerPort::attach).collect();
    (started.service, handles, started.image)
}

/// Registers and unfences the only broker, as `serve` does.
async fn join(handle: &ControllerHandle, image: &ClusterImage, incarnation: u128) {
    let node_id = types::BrokerId(
        BrokerConfig::from_settings(Settings::default())
            .expect("defaults")
            .0
            .node_id,
    );
    let register = RegisterBroker {
        broker_id: node_id,
        cluster_id: image.cluster_id().to_owned(),
        incarnation_id: uuid::Uuid::from_u128(incarnation),
        endpoints: Vec::new(),
        features: Vec::new(),
        rack: None,
        log_dirs: vec![types::DirectoryId(uuid::Uuid::from_u128(1000))],
        cordoned_log_dirs: Vec::new(),
        outdated_log_dirs: Vec::new(),
        previous_shutdown: PreviousShutdown::Clean,
        known_epoch: image.broker(node_id).map(|broker| broker.epoch),
    };
    let broker_epoch = match handle.call(Request::RegisterBroker(register)).await {
        Ok(Response::RegisterBroker(registered)) => registered.broker_epoch,
        other => panic!("{other:?}"),
    };
    let unfence = UnfenceBroker {
        broker_id: node_id,
        broker_epoch,
    };
    let answer = handle.call(Request::UnfenceBroker(unfence)).await;
    assert_eq!(answer, Ok(Response::UnfenceBroker));
}

fn create(name: &str) -> Request {
    Request::CreateTopics(CreateTopics {
        topics: vec![NewTopic {
            name: name.to_owned(),
            partition_count: 2,
            replication_factor: 1,
            ..NewTopic::default()
        }],
        validate_only: false,
    })
}

fn is_created(response: Result<Response, CallError>) -> bool {
    matches!(response, Ok(Response::CreateTopics(results)) if results[0].result.is_ok())
}

#[test]
fn changes_are_published_before_the_answer_and_survive_a_restart() {
    // Otherwise a client that creates a topic and writes to it over another connection is told that the topic
    // does not exist.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let (service, handles, image) = started(config(dir.path(), 2, 1 << 30), &published).await;
        assert_eq!(image.features().get("metadata.version"), Some(&METADATA_VERSION));
        join(&handles[0], &image, 1).await;
        for number in 0..10 {
            let handle = &handles[number % 2];
            assert!(is_created(handle.call(create(&format!("t{number}"))).await));
            assert_eq!(published.latest_topic_count(), number + 1);
        }
        // rejected and read-only requests publish nothing
        let before = published.count();
        assert!(!is_created(handles[0].call(create("t0")).await));
        assert_eq!(published.count(), before);
        service.stop().await.expect("ends well");
        assert_eq!(handles[0].call(create("late")).await, Err(CallError::Stopped));
    });
    run(async {
        let (service, handles, image) = started(config(dir.path(), 1, 1 << 30), &published).await;
        assert_eq!((image.topic_count(), image.partition_count()), (10, 20));
        join(&handles[0], &image, 2).await;
        assert!(is_created(handles[0].call(create("t10")).await));
        service.stop().await.expect("ends well");
    });
}

/// Breaks in production: after a restore, a new producer gets the id of a running one, and its first batch is dropped as a duplicate.
#[test]
fn starts_from_one_backup_issue_different_producer_ids() {
    let dir = tempfile::tempdir().expect("dir");
    let first_id = |incarnation| {
        run(async {
            let config = config(dir.path(), 1, 1 << 30);
            let broker_id = types::BrokerId(config.broker.node_id);
            let published = Published::default();
            let (service, handles, image) = started(config, &published).await;
            join(&handles[0], &image, incarnation).await;
            let (joined, _) = published.0.lock().expect("lock").pop().expect("a change");
            let request = Request::AllocateProducerIds(AllocateProducerIds {
                broker_id,
                broker_epoch: joined.broker(broker_id).expect("registered").epoch,
            });
            let answer = handles[0].call(request).await;
            service.stop().await.expect("ends well");
            match answer {
                Ok(Response::AllocateProducerIds(block)) => block.first.0,
                other => panic!("{other:?}"),
            }
        })
    };
    let before = first_id(1);
    let segment = dir.path().join("__cluster_metadata-0/00000000000000000000.log");
    let backup = std::fs::read(&segment).expect("reads");
    let lost = first_id(2);
    std::fs::write(&segment, backup).expect("writes");
    let restored = first_id(3);
    assert_ne!(restored, lost);
    assert!(restored.min(lost) > before + 1_000_000, "{restored}, {lost}");
}

#[test]
fn concurrent_calls_share_a_publish() {
    // With a sync per topic, a hundred clients would wait for a hundred syncs.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let (service, handles, image) = started(config(dir.path(), 1, 1 << 30), &published).await;
        join(&handles[0], &image, 1).await;
        let before = published.count();
        let calls: Vec<_> = (0..200)
            .map(|number| {
                let handle = handles[0].clone();
                reactor::spawn(async move { handle.call(create(&format!("t{number}"))).await })
            })
            .collect();
        for call in calls {
            assert!(is_created(call.await));
        }
        let publishes = published.count() - before;
        assert!(publishes < 200, "{publishes} publishes for 200 calls at once");
        // the deltas name each topic once
        assert_eq!(published.created_topic_count(), 200);
        service.stop().await.expect("ends well");
    });
}

/// Shards that apply no image before the gate opens.
struct Gated(Option<reactor::oneshot::Receiver<()>>);

impl Publish for Gated {
    fn publish(&mut self, _: Arc<ClusterImage>, _: Arc<Delta>) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(gate) = self.0.take() {
                gate.await.expect("opens");
            }
        })
    }
}

#[test]
fn full_mailbox_rejects_calls_at_once() {
    // Waiting callers without a bound would use up the broker's memory.
    let dir = tempfile::tempdir().expect("dir");
    run(async {
        let (open, gate) = reactor::oneshot();
        let started = start(config(dir.path(), 1, 1 << 30), Box::new(Gated(Some(gate))))
            .await
            .expect("starts");
        let handle = started.ports.into_iter().next().expect("a port").attach();
        // the first change waits for the shards, and all later calls wait for the first
        let alter = Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
            resources: vec![IncrementalAlterConfigsResource {
                resource_type: 4,
                operations: vec![IncrementalOperation {
                    name: "log.retention.ms".to_owned(),
                    operation: 0,
                    value: Some("5".to_owned()),
                }],
                ..IncrementalAlterConfigsResource::default()
            }],
            validate_only: false,
        });
        let nothing = Request::DeleteTopics(DeleteTopics::default());
        let requests = std::iter::once(alter).chain(std::iter::repeat_n(nothing, 5_000));
        let (mut busy, mut waiting) = (0, Vec::new());
        for request in requests {
            let mut call = Box::pin(handle.call(request));
            let polled = std::future::poll_fn(|cx| std::task::Poll::Ready(call.as_mut().poll(cx))).await;
            match polled {
                std::task::Poll::Ready(Err(CallError::Busy)) => busy += 1,
                std::task::Poll::Ready(other) => panic!("{other:?}"),
                std::task::Poll::Pending => waiting.push(call),
            }
        }
        // mailbox, queue, one call on its way between them, and the group that is being decided
        assert!(waiting.len() <= 1024 + 1024 + 1 + 256, "{} wait", waiting.len());
        assert!(waiting.len() >= 1024 && busy > 0);
        open.send(()).expect("the gate is there");
        for call in waiting {
            assert!(call.await.is_ok());
        }
        started.service.stop().await.expect("ends well");
    });
}

#[test]
fn a_failed_log_fails_the_calls_and_ends_the_service() {
    // A controller that went on after a failed sync would acknowledge topics that the next power failure
    // deletes.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let config = config(dir.path(), 1, 1 << 30);
        let prepared = start::prepare(config, Box::new(published.clone()))
            .await
            .expect("prepares");
        let crate::store::MetaLog::Embedded(log) = prepared.runner.state.log() else {
            panic!("another store");
        };
        let log = log.clone();
        let image = prepared.runner.seen.image.clone();
        let (_orders, ordered) = reactor::mailbox::channel(1);
        let (port, mailbox) = ControllerPort::new();
        let (_stop, stopped) = reactor::oneshot();
        let service = reactor::spawn(start::serve(prepared, vec![mailbox], ordered, stopped));
        let handle = port.attach();
        join(&handle, &image, 1).await;
        let before = published.count();
        log.plant_failing_sync();
        let answer = handle.call(create("t")).await;
        assert!(
            matches!(answer, Err(CallError::Fault(ServiceFault::Log(_)))),
            "{answer:?}"
        );
        assert!(service.await.is_err());
        assert_eq!(published.count(), before, "no shard works with what may be lost");
    });
}

#[test]
fn service_stops_although_the_store_is_gone_for_good() {
    // The last of three voters cannot write that it resigns; it must still end when it is asked to.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    let cluster = MemoryCluster::new(Faults::none());
    run(async {
        let mut config = config(dir.path(), 1, 1 << 30);
        config.store = StoreConfig::Memory {
            cluster: cluster.clone(),
            shared: SharedConfig {
                prefix: "/ringlog".to_owned(),
                lease: Duration::from_secs(10),
                dir: None,
            },
        };
        let (service, mut handles, image) = started(config, &published).await;
        let handle = handles.remove(0);
        join(&handle, &image, 1).await;
        cluster.set_available(false);
        let call = reactor::spawn(async move { handle.call(create("t")).await });
        reactor::yield_now().await;
        service.stop().await.expect("an orderly end");
        let answer = call.await;
        let is_open = matches!(answer, Err(CallError::Undecided | CallError::Stopped));
        assert!(is_open, "nobody knows what the store did: {answer:?}");
    });
}

/// Breaks in production: clients create topics until the log has no space for a deletion or a start.
#[test]
fn a_full_disk_keeps_space_for_deletions_and_starts() {
    use reactor::sim::{self, Outcome, SimConfig, SimDisk};
    let disk = SimDisk::new();
    let prepare = || {
        start::prepare(
            config(Path::new("/data"), 1, 1 << 30),
            Box::new(Published::default()),
        )
    };
    let outcome = sim::run(&disk, SimConfig::new(1), async {
        let prepared = prepare().await.expect("prepares");
        let image = prepared.runner.seen.image.clone();
        let (_orders, ordered) = reactor::mailbox::channel(1);
        let (port, mailbox) = ControllerPort::new();
        let (stop, stopped) = reactor::oneshot();
        let service = reactor::spawn(start::serve(prepared, vec![mailbox], ordered, stopped));
        let handle = port.attach();
        join(&handle, &image, 1).await;
        disk.fill();
        let mut topic_count = 0;
        for partition_count in [2000, 200, 20, 1] {
            let create = |number: usize| {
                let topic = NewTopic {
                    name: format!("t{number}"),
                    partition_count,
                    replication_factor: 1,
                    ..NewTopic::default()
                };
                Request::CreateTopics(CreateTopics {
                    topics: vec![topic],
                    validate_only: false,
                })
            };
            while is_created(handle.call(create(topic_count)).await) {
                topic_count += 1;
            }
        }
        let answer = handle.call(create("more")).await;
        let is_full = |error: &ApiError| error.code == types::ErrorCode::KafkaStorageError;
        assert!(
            matches!(&answer, Err(CallError::Refused(error)) if is_full(error)),
            "{answer:?}"
        );

        let named = |number| TopicSelector {
            name: Some(format!("t{number}")),
            ..TopicSelector::default()
        };
        let topics = (1..topic_count).map(named).collect();
        handle
            .call(Request::DeleteTopics(DeleteTopics { topics }))
            .await
            .expect("deletes");
        let _ = stop.send(());
        assert!(service.await.is_ok());
        disk.fill();
        let restarted = prepare().await.expect("starts again");
        assert_eq!(restarted.runner.seen.image.topic_count(), 1);
    });
    assert_eq!(outcome.expect("a run"), Outcome::Done(()));
}

#[test]
fn full_disk_rejects_only_changes() {
    // Creating a topic on a full disk ended the broker, and with it all reads.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let config = config(dir.path(), 1, 1 << 30);
        let metrics = config.metrics.clone();
        let prepared = start::prepare(config, Box::new(published.clone()))
            .await
            .expect("prepares");
        let crate::store::MetaLog::Embedded(log) = prepared.runner.state.log() else {
            panic!("another store");
        };
        let log = log.clone();
        let image = prepared.runner.seen.image.clone();
        let (_orders, ordered) = reactor::mailbox::channel(1);
        let (port, mailbox) = ControllerPort::new();
        let (stop, stopped) = reactor::oneshot();
        let service = reactor::spawn(start::serve(prepared, vec![mailbox], ordered, stopped));
        let handle = port.attach();
        join(&handle, &image, 1).await;
        let before = published.count();
        log.plant_full_disk(true);
        let answer = handle.call(create("t")).await;
        assert!(matches!(answer, Err(CallError::Refused(_))), "{answer:?}");
        assert_eq!(published.count(), before, "nothing has changed");
        let refusal = metrics.log_writes().refusal().expect("operators are told");
        assert!(refusal.reason.contains("no space"), "{refusal:?}");
        log.plant_full_disk(false);
        assert!(is_created(handle.call(create("t")).await));
        assert_eq!(metrics.log_writes().refusal(), None);
        assert!(metrics.log_writes().last_append() > Some(refusal.since));
        let _ = stop.send(());
        assert!(service.await.is_ok());
    });
}

#[test]
fn long_log_gets_a_snapshot_during_calls() {
    // A log that only grows would make every start slower than the one before.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let (service, handles, image) = started(config(dir.path(), 1, 2_000), &published).await;
        join(&handles[0], &image, 1).await;
        for number in 0..100 {
            assert!(is_created(handles[0].call(create(&format!("t{number}"))).await));
        }
        service.stop().await.expect("ends well");
    });
    let names: Vec<_> = std::fs::read_dir(dir.path().join("__cluster_metadata-0"))
        .expect("log directory")
        .map(|entry| entry.expect("entry").file_name().into_string().expect("name"))
        .collect();
    assert_eq!(
        names.iter().filter(|name| name.ends_with(".checkpoint")).count(),
        1,
        "{names:?}"
    );
    run(async {
        let (service, _, image) = started(config(dir.path(), 1, 2_000), &published).await;
        assert_eq!((image.topic_count(), image.partition_count()), (100, 200));
        service.stop().await.expect("ends well");
    });
}

#[test]
fn change_of_several_batches_survives_a_restart() {
    // The change is a metadata transaction of several batches; replay must assemble them.
    let dir = tempfile::tempdir().expect("dir");
    let published = Published::default();
    run(async {
        let (service, handles, image) = started(config(dir.path(), 1, 1 << 30), &published).await;
        join(&handles[0], &image, 1).await;
        let request = Request::CreateTopics(CreateTopics {
            topics: vec![NewTopic {
                name: "large".to_owned(),
                partition_count: 10_000,
                replication_factor: 1,
                ..NewTopic::default()
            }],
            validate_only: false,
        });
        assert!(is_created(handles[0].call(request).await));
        assert!(is_created(handles[0].call(create("small")).await));
        service.stop().await.expect("ends well");
    });
    run(async {
        let (service, _, image) = started(config(dir.path(), 1, 1 << 30), &published).await;
        assert_eq!(image.partition_count(), 10_002);
        service.stop().await.expect("ends well");
    });
}

#[test]
fn open_transaction_is_aborted_at_the_next_start() {
    // Its records were never acknowledged, and later batches must not count as part of it.
    use crate::controller::SERVED_FEATURES;
    use crate::record::{BeginTransactionRecord, Record, TopicRecord};
    use crate::store::MetaLog;
    let dir = tempfile::tempdir().expect("dir");
    let store = StoreConfig::Embedded {
        dir: dir.path().to_owned(),
    };
    run(async {
        let log = MetaLog::open(&store, &Member::for_tests(1))
            .await
            .expect("opens")
            .log;
        let epoch = log.lead(None).await.expect("leads");
        let half = [
            Record::from(BeginTransactionRecord::default()),
            TopicRecord {
                name: "half".to_owned(),
                ..TopicRecord::default()
            }
            .into(),
        ];
        log.append(epoch, &half).await.expect("appends");
    });
    for _ in 0..2 {
        run(async {
            let (service, handles, image) =
                started(config(dir.path(), 1, 1 << 30), &Published::default()).await;
            assert!(image.topic_by_name("half").is_none());
            let has_level = |feature: &&str| image.features().contains_key(*feature);
            assert!(SERVED_FEATURES.iter().all(has_level), "a whole new cluster");
            drop(handles);
            service.stop().await.expect("ends well");
        });
    }
}

/// Breaks in production: a restore of the first log directory turns the newer partitions into strays. Or a new log is rejected.
#[test]
fn a_log_that_lacks_a_created_partition_is_rejected() {
    for is_quorum in [false, true] {
        let temp = tempfile::tempdir().expect("dir");
        let [first, second] = ["first", "second"].map(|name| temp.path().join(name));
        let note = second.join("ringlog-last-creation");
        let serve = |incarnation: u128, topic: Option<&str>| {
            let mut config = config(&first, 1, 1 << 30);
            Arc::get_mut(&mut config.broker).expect("own").log_dirs = vec![first.clone(), second.clone()];
            if is_quorum {
                config.store = quorum_of_one(&first);
            }
            run(async {
                let started = start(config, Box::new(Published::default())).await?;
                let handles = Vec::from_iter(started.ports.into_iter().map(ControllerPort::attach));
                join(&handles[0], &started.image, incarnation).await;
                if let Some(topic) = topic {
                    assert!(is_created(handles[0].call(create(topic)).await));
                    let deadline = reactor::now() + Duration::from_secs(10);
                    while std::fs::read(&note).unwrap_or_default().is_empty() && reactor::now() < deadline {
                        reactor::sleep(Duration::from_millis(1)).await;
                    }
                }
                started.service.stop().await.expect("ends well");
                Ok::<(), StartError>(())
            })
        };
        let restore = |files: &std::collections::BTreeMap<std::path::PathBuf, Vec<u8>>| {
            std::fs::remove_dir_all(&first).expect("removes");
            std::fs::create_dir_all(first.join("__cluster_metadata-0")).expect("creates");
            for (path, bytes) in files {
                std::fs::write(path, bytes).expect("writes");
            }
        };
        for dir in [&first, &second] {
            std::fs::create_dir(dir).expect("creates");
        }
        serve(1, None).expect("starts");
        let before = log_files(&first);
        serve(2, Some("new")).expect("starts");
        let created = log_files(&first);
        serve(3, None).expect("starts");

        restore(&before);
        let said = serve(4, None).expect_err("an older copy").to_string();
        assert!(said.contains(&note.display().to_string()), "{said}");
        assert!(log_files(&first) == before, "the log was changed");
        restore(&created);
        serve(5, None).expect("has all partitions");
        restore(&Default::default());
        serve(6, None).expect("a new log");
        assert!(!note.exists());
    }
}

fn quorum_of_one(dir: &Path) -> StoreConfig {
    use crate::quorum::{Timers, VoterSet};
    use crate::store::kraft::{LocalNetwork, QuorumConfig};
    StoreConfig::Quorum(QuorumConfig {
        dir: dir.to_owned(),
        voters: VoterSet::parse("1@localhost:9001").expect("voters"),
        has_records: false,
        timers: Timers {
            founding: Duration::ZERO,
            ..Timers::default()
        },
        network: Arc::new(LocalNetwork::at(9001)),
    })
}

/// Names and contents of the log's files.
fn log_files(dir: &Path) -> std::collections::BTreeMap<std::path::PathBuf, Vec<u8>> {
    let entries = std::fs::read_dir(dir.join("__cluster_metadata-0")).expect("a log");
    let paths = entries.map(|entry| entry.expect("an entry").path());
    paths
        .map(|path| (path.clone(), std::fs::read(path).expect("readable")))
        .collect()
}

#[test]
fn log_of_a_newer_version_stays_unchanged() {
    // Kafka must find its log unchanged, and so must a newer ringlog after an older one was started by
    // mistake.
    use crate::record::{FeatureLevelRecord, Record};
    use crate::store::MetaLog;
    let dir = tempfile::tempdir().expect("dir");
    let store = StoreConfig::Embedded {
        dir: dir.path().to_owned(),
    };
    run(async {
        let log = MetaLog::open(&store, &Member::for_tests(1))
            .await
            .expect("opens")
            .log;
        let epoch = log.lead(None).await.expect("leads");
        let level = FeatureLevelRecord {
            name: METADATA_VERSION_FEATURE.to_owned(),
            feature_level: METADATA_VERSION_MAX + 1,
            ..FeatureLevelRecord::default()
        };
        log.append(epoch, &[Record::from(level)]).await.expect("appends");
    });
    // Files that a start would normally clean up: half a batch, and an unfinished snapshot.
    let (path, mut bytes) = log_files(dir.path()).pop_first().expect("a log file");
    bytes.extend_from_slice(b"half a batch");
    std::fs::write(&path, bytes).expect("write");
    std::fs::write(
        path.with_file_name("00000000000000000001-0000000001.checkpoint.tmp"),
        b"half",
    )
    .expect("write");
    let before = log_files(dir.path());
    assert_eq!(before.len(), 2);
    run(async {
        let refused = start(config(dir.path(), 1, 1 << 30), Box::new(Published::default())).await;
        assert!(matches!(refused.map(|_| ()), Err(StartError::Admission(_))));
    });
    assert!(log_files(dir.path()) == before, "the log was changed");
}

#[test]
fn directory_formatted_by_kafka_4_4_keeps_its_settings() {
    // Counted as part of the log, the levels would never be written to it, and readers of the log alone would
    // not know them.
    let dir = tempfile::tempdir().expect("dir");
    let log_dir = dir.path().join("__cluster_metadata-0");
    std::fs::create_dir(&log_dir).expect("made");
    let founding = log_dir.join("00000000000000000000-0000000000.checkpoint");
    let formatted = include_bytes!("../store/embedded/golden/kafka-4.4-format.checkpoint");
    std::fs::write(&founding, formatted).expect("write");
    for _ in 0..2 {
        run(async {
            let (service, _, image) = started(config(dir.path(), 1, 1 << 30), &Published::default()).await;
            let levels = image.features();
            assert_eq!(levels.get(METADATA_VERSION_FEATURE), Some(&33));
            assert_eq!(levels.get("share.version"), Some(&2));
            assert_eq!(levels.len(), 6);
            service.stop().await.expect("ends well");
        });
        let _gone_the_second_time = std::fs::remove_file(&founding);
    }
}

#[test]
fn start_returns_the_error_of_the_log() {
    // The operator needs the reason, not a thread that ended silently.
    let dir = tempfile::tempdir().expect("dir");
    std::fs::write(dir.path().join("__cluster_metadata-0"), b"a file").expect("write");
    run(async {
        let result = start(config(dir.path(), 1, 1 << 30), Box::new(Published::default())).await;
        assert!(matches!(result.map(|_| ()), Err(StartError::Open(_))));
    });
}
