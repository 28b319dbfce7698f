use crate::DirectoryUse::{self, MovedToQuorum, OtherStore, Quorum};
use crate::{BrokerConfig, Settings, TlsDemand};

const SECRET: &str = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
const QUORUM: &str = "quorum://1@localhost:9";

fn start(from: &str, to: &str, more: &str) -> Result<BrokerConfig, String> {
    let mut settings = Settings::default();
    let file = format!("ringlog.store={from}\nringlog.store.next={to}\n{more}");
    settings.add_file(file.as_bytes()).unwrap();
    let started = BrokerConfig::from_settings(settings);
    started
        .map(|(config, _)| config)
        .map_err(|error| error.to_string())
}

/// Breaks in production: a future voter listens on a random port, or a single broker has no control listener.
#[test]
fn a_prepared_broker_follows_the_rules_of_the_stricter_store() {
    for (from, to, rules) in [
        ("zookeeper://z:1", QUORUM, "quorum"),
        (QUORUM, "etcd://e:1", "quorum"),
        ("embedded", "etcd://e:1", "etcd"),
    ] {
        let config = start(from, to, SECRET).unwrap();
        assert_eq!(config.store.scheme(), rules);
        assert_eq!(config.planned_move.unwrap().address, to);
    }
    assert_eq!(start(QUORUM, QUORUM, "").unwrap().planned_move, None);
}

/// Breaks in production: a move opens the control listener to strangers, or ends in a store that cannot take the cluster.
#[test]
fn impossible_moves_are_rejected() {
    for (from, to, part) in [
        ("etcd://e:1", QUORUM, "needs ringlog.cluster.secret"),
        (QUORUM, "embedded", "cannot be embedded"),
        (QUORUM, "quorum://2@localhost:9", "add-voter"),
        ("etcd://e:1", "etcd://f:1", "through a quorum"),
    ] {
        let said = start(from, to, "").unwrap_err();
        assert!(said.contains(part), "{said}");
    }
}

/// The listeners of the file in Kafka's distribution.
const KAFKAS: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n\
                      listeners=PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://a:9092,CONTROLLER://a:9093";
const ONE_VOTER: &str = "controller.quorum.voters=1@a:9093";
const VOTERS: &str = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093";
const ONE_SERVER: &str = "controller.quorum.bootstrap.servers=localhost:9093";
const SERVERS: &str = "controller.quorum.bootstrap.servers=a:9093,b:9093,c:9093";
const THREE: &str = "quorum://1@a:9093,2@b:9093,3@c:9093";
const ETCD: &str = "etcd://e:1";
const ZOOKEEPER: &str = "zookeeper://z:1";
const KEYS: &str = "ssl.keystore.type=PEM\nssl.keystore.location=k\nssl.truststore.type=PEM";
const MTLS: &str = "listeners=SSL://a:9092\nssl.client.auth=required\nssl.truststore.location=t";
const PLAIN_CONTROL: &str = "listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT";

fn configure(lines: &[&str], used: DirectoryUse) -> Result<(BrokerConfig, String), String> {
    let mut settings = Settings::default();
    settings.add_file(lines.join("\n").as_bytes()).unwrap();
    assert_eq!(settings.clone().remove_formerly_ignored(), [], "{lines:?}");
    let (config, warnings) =
        BrokerConfig::for_directory(settings, &|_| used).map_err(|error| error.to_string())?;
    Ok((config, warnings.iter().map(ToString::to_string).collect()))
}

/// The stores, and the address of the control listener.
fn meaning(lines: &[&str], used: DirectoryUse) -> String {
    let (config, _) = configure(lines, used).unwrap_or_else(|error| panic!("{lines:?}, {used:?}: {error}"));
    let stores = match &config.planned_move {
        Some(planned) => format!("{} to {}", planned.from.scheme(), planned.to.scheme()),
        None => config.store.scheme().to_owned(),
    };
    format!("{stores} at {}", config.control_endpoint())
}

/// Breaks in production: after a move and a reboot, a broker with unchanged files does not start, or listens elsewhere.
#[test]
fn a_file_means_the_same_before_and_after_the_move() {
    let migration = format!("ringlog.store={ZOOKEEPER}\nzookeeper.connect=z:1\n{VOTERS}");
    let quorum = format!("ringlog.store={THREE}\n{SERVERS}");
    #[rustfmt::skip]
    let moves = [
        // the file, the next store, the directory before and after the move, the meaning, the store that the directory remembers
        (ONE_SERVER, "quorum://1@a:9192", [OtherStore, MovedToQuorum], "embedded to quorum at a:9192", Some("embedded")),
        (ONE_VOTER, "quorum://1@a:9093", [OtherStore, MovedToQuorum], "embedded to quorum at a:9093", Some("embedded")),
        (VOTERS, "quorum://1@a:9093", [OtherStore, MovedToQuorum], "embedded to quorum at a:9093", Some("embedded")),
        ("zookeeper.connect=z:1", "quorum://1@a:9192", [OtherStore, MovedToQuorum], "embedded to quorum at a:9192", Some("embedded")),
        (ONE_SERVER, ETCD, [OtherStore, OtherStore], "embedded to etcd at :0", Some("embedded")),
        (ONE_VOTER, ETCD, [Quorum, Quorum], "quorum to etcd at :9093", Some("quorum")),
        (VOTERS, ZOOKEEPER, [Quorum, Quorum], "quorum to zookeeper at :9093", Some("quorum")),
        (SERVERS, ETCD, [Quorum, Quorum], "quorum to etcd at :9093", Some("quorum")),
        (VOTERS, ETCD, [MovedToQuorum, Quorum], "quorum to etcd at :9093", Some("quorum")),
        (&migration, THREE, [OtherStore, Quorum], "zookeeper to quorum at a:9093", None),
        (&migration, ETCD, [OtherStore, OtherStore], "zookeeper to etcd at :0", None),
        (&quorum, ETCD, [Quorum, OtherStore], "quorum to etcd at a:9093", None),
    ];
    for (file, next, uses, expected, remembered) in moves {
        let lines = [KAFKAS, SECRET, file, &format!("ringlog.store.next={next}")];
        for used in uses {
            assert_eq!(meaning(&lines, used), expected, "{file}, {next}, {used:?}");
            let (config, said) = configure(&lines, used).unwrap();
            assert_eq!(config.unnamed_first_store(), remembered, "{file}, {next}");
            assert!(
                !said.contains("cluster of its own") && !said.contains("with the store of"),
                "{said}"
            );
        }
    }
}

/// Breaks in production: the last step of a move stops a broker whose file still has Kafka's properties.
#[test]
fn the_last_step_takes_each_form_of_the_new_store() {
    let [etcd, zookeeper, quorum] = [ETCD, ZOOKEEPER, THREE].map(|store| format!("ringlog.store={store}"));
    for (lines, used, expected) in [
        ([VOTERS, "zookeeper.connect=z:1"], Quorum, "quorum at :9093"),
        ([VOTERS, ""], MovedToQuorum, "quorum at :9093"),
        ([SERVERS, ""], MovedToQuorum, "quorum at :9093"),
        ([ONE_SERVER, &quorum], MovedToQuorum, "quorum at a:9093"),
        ([VOTERS, &etcd], Quorum, "etcd at :0"),
        ([SERVERS, &zookeeper], OtherStore, "zookeeper at :0"),
    ] {
        let lines = [KAFKAS, lines[0], lines[1]];
        assert_eq!(meaning(&lines, used), expected, "{lines:?}");
        assert_eq!(configure(&lines, used).unwrap().0.unnamed_first_store(), None);
    }
    let other_voters = [KAFKAS, VOTERS, "ringlog.store.next=quorum://1@a:9093"];
    assert!(
        configure(&other_voters, Quorum)
            .unwrap_err()
            .contains("add-voter")
    );
}

/// Breaks in production: in a rolling restart, one broker demands TLS, and the next one has none.
#[test]
fn brokers_with_the_files_of_different_steps_reach_each_other() {
    use TlsDemand::{OnceAllHaveIt, Opportunistic};
    let demand = |store: &str, more: &[&str]| {
        let lines = [&[KEYS, MTLS, store], more].concat();
        configure(&lines, Quorum)
            .unwrap()
            .0
            .control_tls
            .map(|tls| tls.demand)
    };
    for next in [ETCD, ZOOKEEPER] {
        let (planned, moved) = (
            format!("ringlog.store.next={next}"),
            format!("ringlog.store={next}"),
        );
        for quorum in [&format!("ringlog.store={THREE}"), VOTERS, SERVERS] {
            assert_eq!(demand(quorum, &[]), Some(OnceAllHaveIt));
            assert_eq!(demand(quorum, &[&planned]), Some(OnceAllHaveIt));
            assert_eq!(demand(quorum, &[&moved]), Some(OnceAllHaveIt));
            assert_eq!(demand(quorum, &[&planned, SECRET]), Some(OnceAllHaveIt));
            assert_eq!(demand(quorum, &[&planned, PLAIN_CONTROL]), Some(OnceAllHaveIt));
            assert_eq!(demand(quorum, &[&moved, PLAIN_CONTROL]), Some(Opportunistic));
            assert_eq!(demand(quorum, &[&planned, SECRET, PLAIN_CONTROL]), None);
        }
    }
}

/// Breaks in production: the last step of a move changes a default, and brokers no longer reach each other.
#[test]
fn a_default_that_follows_the_store_causes_a_warning() {
    let [to_etcd, to_quorum] = [ETCD, THREE].map(|store| format!("ringlog.store.next={store}"));
    let two_listeners = "listeners=A://:1,PLAINTEXT://:2\nadvertised.listeners=A://out.example:1,PLAINTEXT://in.example:2\n\
                         listener.security.protocol.map=A:PLAINTEXT,PLAINTEXT:PLAINTEXT\ncontroller.quorum.voters=1@in.example:9";
    let own_trust = "listeners=SSL://a:9092\nlistener.name.ssl.ssl.client.auth=required\nlistener.name.ssl.ssl.truststore.location=t\n\
                     ringlog.control.tls=required";
    let other_host = "listeners=PLAINTEXT://elsewhere:9092\nringlog.control.tls=required";
    let of_etcd = format!("ringlog.store={ETCD}\n{SECRET}\n{PLAIN_CONTROL}");
    for (lines, part, remedy) in [
        (
            [two_listeners, "", &to_etcd],
            "through A instead of PLAINTEXT",
            "inter.broker.listener.name=PLAINTEXT",
        ),
        (
            [own_trust, VOTERS, &to_etcd],
            "another truststore",
            "listener.name.controller.ssl.truststore.location=t",
        ),
        (
            [other_host, VOTERS, &to_etcd],
            "must name elsewhere instead of a",
            "ringlog.control.listener=a:9093",
        ),
        (
            [MTLS, &of_etcd, &to_quorum],
            "has no TLS",
            "ringlog.control.tls=optional",
        ),
    ] {
        let said = |more| {
            configure(&[&lines[..], &[KEYS, more]].concat(), Quorum)
                .unwrap()
                .1
        };
        assert!(said("").contains(part), "{part}: {}", said(""));
        assert!(!said(remedy).contains("with the store of"), "{}", said(remedy));
    }
}
