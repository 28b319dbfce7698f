//! Dedicated controllers.

use types::ErrorCode;

use super::*;
use crate::broker_settings;
use crate::image::SHARDS_FEATURE;

const CONTROLLER_FILE: &str =
    "process.roles=controller\ncontroller.listener.names=CONTROLLER\nlisteners=CONTROLLER://a:9093";
const CONTROLLERS: [i32; 3] = [1, 2, 3];

/// `None`: a node of an earlier release.
fn join(cluster: &mut Cluster, id: i32, shard_count: Option<i16>) -> Result<(), ErrorCode> {
    join_with(cluster, id, shard_count, None)
}

fn join_with(
    cluster: &mut Cluster,
    id: i32,
    shard_count: Option<i16>,
    file: Option<&str>,
) -> Result<(), ErrorCode> {
    let mut request = registration(id, cluster.next_offset as u128, PreviousShutdown::Clean);
    let settings = file.map(|file| broker_settings::feature(&config_of(file), CLUSTER));
    request.features.extend(settings);
    let served = FEATURE_RANGES.map(|(name, _, max)| (name, max));
    let features = served
        .into_iter()
        .chain(shard_count.map(|count| (SHARDS_FEATURE, count)));
    request
        .features
        .extend(features.map(|(name, max_supported_version)| FeatureRange {
            name: name.to_owned(),
            max_supported_version,
            ..FeatureRange::default()
        }));
    cluster
        .call(Request::RegisterBroker(request))
        .map_err(|error| error.code)?;
    let epoch = cluster.image.node(BrokerId(id)).expect("registered").epoch;
    cluster.unfence(id, epoch);
    Ok(())
}

/// The dedicated controllers 1 to 3, and two brokers with four shards each.
fn dedicated() -> Cluster {
    let mut cluster = Cluster::new(0, "");
    cluster.voter_count = 3;
    for (id, shard_count) in [(1, 0), (2, 0), (3, 0), (5, 4), (4, 4)] {
        join(&mut cluster, id, Some(shard_count)).expect("joins");
    }
    cluster
}

/// Breaks in production: internal topics wait for brokers that are controllers, or half of the brokers' shards lead nothing.
#[test]
fn topics_are_placed_by_the_brokers_and_their_shards() {
    let mut cluster = dedicated();
    assert_eq!(broker_count(&cluster.image, 3), 2);
    cluster.create_one(new_topic("t", 8, 2)).expect("created");
    let leaders = (0..8).map(|index| (cluster.shape("t", index).0, index % 4));
    assert_eq!(std::collections::BTreeSet::from_iter(leaders).len(), 8);
    let restored = ClusterImage::empty(CLUSTER)
        .apply(&cluster.image.to_records())
        .expect("fits")
        .0;
    assert_eq!((restored.nodes().len(), restored.brokers().len()), (5, 2));
}

/// Breaks in production: the balancer and the mirrors stop with one broker, or move with each restart of another.
#[test]
fn the_oldest_active_broker_stands_in() {
    let mut cluster = dedicated();
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(5)));
    cluster.kill(5);
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(4)));
    join(&mut cluster, 5, Some(4)).expect("returns");
    assert_eq!(stand_in(&cluster.image), Some(BrokerId(4)));
}

/// Breaks in production: a controller of an earlier release places partitions on a node that serves no clients.
#[test]
fn earlier_releases_and_dedicated_controllers_exclude_each_other() {
    assert_eq!(
        join(&mut dedicated(), 6, None),
        Err(ErrorCode::UnsupportedVersion)
    );
    assert_eq!(
        join(&mut Cluster::new(1, ""), 6, Some(0)),
        Err(ErrorCode::UnsupportedVersion)
    );
    assert_eq!(join(&mut Cluster::new(1, ""), 6, Some(2)), Ok(()));
}

/// The dedicated controllers 1 to 3 with these further lines, and a broker for each file, from 4 on.
fn of_files(of_controllers: &str, of_brokers: &[&str]) -> Cluster {
    let file = format!("{CONTROLLER_FILE}\n{of_controllers}");
    let mut cluster = Cluster::new(0, &file);
    cluster.voter_count = 3;
    for id in CONTROLLERS {
        join_with(&mut cluster, id, Some(0), Some(&file)).expect("joins");
    }
    for (id, file) in (4..).zip(of_brokers) {
        join_with(&mut cluster, id, Some(1), Some(file)).expect("joins");
    }
    cluster.liveness.took_over(cluster.now, &cluster.image, None);
    cluster
}

/// The partitions and replicas of a topic that a client's first use creates.
fn auto_create(cluster: &mut Cluster, name: &str) -> (usize, usize) {
    let names = vec![name.to_owned()];
    let request = Request::AutoCreateTopics(AutoCreateTopics { names });
    cluster.call(request).expect("decided");
    let topic = cluster.image.topic_by_name(name).expect("created");
    (topic.partition_count(), cluster.partition(name, 0).replicas.len())
}

fn differences(cluster: &Cluster) -> Vec<String> {
    let found = broker_settings::compare(&cluster.image).differences;
    found.iter().map(ToString::to_string).collect()
}

/// Breaks in production: `acks=all` is one copy, or retention deletes schemas, because the controllers' files lack the brokers' lines.
#[test]
fn a_dedicated_controller_decides_by_the_settings_of_the_brokers() {
    let file = "default.replication.factor=3\nnum.partitions=2\noffsets.topic.num.partitions=5\nringlog.schema.registry=true\n\
                delete.topic.enable=false\ngroup.consumer.max.session.timeout.ms=90000";
    let mut cluster = of_files("offsets.topic.replication.factor=1", &[file; 3]);
    assert_eq!(auto_create(&mut cluster, "orders"), (2, 3));
    assert_eq!(auto_create(&mut cluster, InternalTopic::OFFSETS), (5, 3));
    assert_eq!(auto_create(&mut cluster, InternalTopic::SCHEMAS), (1, 3));
    let retention = [("cleanup.policy", 0, Some("delete"))];
    assert!(cluster.alter(2, InternalTopic::SCHEMAS, &retention).is_err());
    let session = [("consumer.session.timeout.ms", 0, Some("80000"))];
    cluster
        .alter(32, "group", &session)
        .expect("within the brokers' limit");
    assert!(!cluster.controller.settings(&cluster.image).config.deletes_topics);
    assert_eq!(differences(&cluster), Vec::<String>::new());
}

/// Breaks in production: controllers count as brokers, or the brokers' wish for one replica is taken for the default.
#[test]
fn a_dedicated_controller_tells_a_factor_of_one_from_an_unset_one() {
    let one = "default.replication.factor=1";
    assert_eq!(auto_create(&mut of_files("", &[""; 2]), "a").1, 2);
    assert_eq!(auto_create(&mut of_files("", &[""; 4]), "a").1, 3);
    assert_eq!(auto_create(&mut of_files("", &[one; 4]), "a").1, 1);
    assert_eq!(auto_create(&mut of_files(one, &[""; 4]), "a").1, 1);
}

#[test]
fn the_value_of_most_brokers_counts_and_the_newest_in_a_tie() {
    let mut cluster = of_files("", &["num.partitions=2", "num.partitions=2", "num.partitions=3"]);
    assert_eq!(auto_create(&mut cluster, "a").0, 2);
    cluster.kill(4);
    assert_eq!(auto_create(&mut cluster, "b").0, 2);
    let mut cluster = of_files("", &["num.partitions=2", "num.partitions=3"]);
    assert_eq!(auto_create(&mut cluster, "a").0, 3);
}

/// Breaks in production: a broker with an outdated file returns first, and gets an unclean election that truncates the others.
#[test]
fn an_unclean_election_needs_the_setting_of_all_brokers() {
    let unclean = "unclean.leader.election.enable=true";
    for (first, leader) in [("", None), (unclean, Some(5))] {
        let mut cluster = of_files("", &[first, unclean]);
        cluster
            .create_one(by_hand("t", &[(0, &[4, 5])]))
            .expect("created");
        cluster.set_isr("t", 0, &[4]);
        cluster.kill(4);
        cluster.pass(301_000, &[1, 2, 3, 5]);
        assert_eq!(cluster.shape("t", 0).0, leader, "{first}");
    }
}

/// Breaks in production: an operator looks for a broker that is a controller, or misses the key that the controllers lack.
#[test]
fn a_controller_is_compared_where_its_own_value_counts() {
    let cluster = of_files(
        "num.partitions=4\nmin.insync.replicas=2",
        &["delegation.token.secret.key=k"],
    );
    assert_eq!(
        differences(&cluster),
        [
            "delegation.token.secret.key is (secret 1) on broker 4; unset on controllers 1, 2, 3",
            "num.partitions is 1 on broker 4; 4 on controllers 1, 2, 3"
        ]
    );
}

/// Breaks in production: a broker with Kafka's timeouts is fenced between its heartbeats, and acknowledges `acks=1` beside its successor.
#[test]
fn each_broker_has_the_session_that_it_has_registered() {
    let kafkas = "broker.heartbeat.interval.ms=2000\nbroker.session.timeout.ms=9000";
    let mut cluster = of_files("", &[kafkas, "", ""]);
    cluster.pass(8_500, &[1, 2, 3, 5, 6]);
    assert!(cluster.is_active(4));
    cluster.pass(600, &[1, 2, 3, 5, 6]);
    assert!(!cluster.is_active(4));
    cluster.pass(1_100, &[1, 2, 3, 6]);
    assert!(!cluster.is_active(5));
}

#[test]
fn leaders_stay_if_the_brokers_disable_their_rebalancing() {
    for (file, leader) in [("", 4), ("auto.leader.rebalance.enable=false", 5)] {
        let mut cluster = of_files("", &[file; 2]);
        cluster
            .create_one(by_hand("t", &[(0, &[4, 5])]))
            .expect("created");
        cluster.kill(4);
        cluster.pass(200, &[1, 2, 3, 4, 5]);
        cluster.set_isr("t", 0, &[5, 4]);
        cluster.pass(301_000, &[1, 2, 3, 4, 5]);
        assert_eq!(cluster.shape("t", 0).0, Some(leader), "{file}");
    }
}

impl Cluster {
    /// Lets time pass, in which only the nodes `alive` send heartbeats. That of controller 3 reports a broker's fetch at `asked_at`.
    /// Returns the successor for which the controller would resign.
    fn pass_asked(&mut self, ms: u64, alive: &[i32], asked_at: Instant) -> Option<BrokerId> {
        for _ in 0..ms / 100 {
            self.pass(100, alive);
            let mut beat = self.beat(3);
            beat.broker_fetch_age_ms = Some(self.now.saturating_since(asked_at).as_millis() as u64);
            self.heartbeat(beat).expect("registered");
        }
        self.liveness.isolation().successor(self.now, &ids(&CONTROLLERS))
    }
}

/// Breaks in production: a firewall rule is missing on the active controller's machine, and no consumer is served.
#[test]
fn a_controller_that_hears_no_broker_resigns_for_a_voter_that_brokers_reach() {
    let mut cluster = of_files("", &[""; 3]);
    cluster.pass(600, &CONTROLLERS);
    let asked_at = cluster.now;
    assert_eq!(cluster.pass_asked(900, &CONTROLLERS, asked_at), None);
    assert_eq!(cluster.pass_asked(300, &CONTROLLERS, asked_at), Some(BrokerId(3)));
    cluster.liveness.took_over(cluster.now, &cluster.image, None);
    assert_eq!(
        cluster.pass_asked(5_000, &CONTROLLERS, asked_at),
        None,
        "an old report"
    );
}

/// Breaks in production: controllers depose each other while all brokers are down, or whenever one starts or is cut off.
#[test]
fn silence_alone_or_one_lost_broker_deposes_no_controller() {
    let mut cluster = of_files("", &[""; 3]);
    let last_start = cluster.now;
    assert_eq!(cluster.pass_asked(60_000, &CONTROLLERS, last_start), None);

    let asked_at = cluster.now;
    assert_eq!(cluster.pass_asked(300, &CONTROLLERS, asked_at), None);
    cluster.liveness.isolation().broker_heard(cluster.now);
    assert_eq!(
        cluster.pass_asked(5_000, &CONTROLLERS, asked_at),
        None,
        "it reads the log"
    );

    for _ in 0..5 {
        assert_eq!(cluster.pass_asked(1_500, &[1, 2, 3, 4], cluster.now), None);
    }
}
