//! The stored formats, and their protection from users.

use config::BalanceGoal::{Disk, Heal, Load};
use config::{ConfigView, Detail, Overrides};
use types::UuidText;

use super::*;

/// The entries without their prefix. `TOPIC` stands for the id of `t`, and `OTHER` for that of `u`.
const GOLDEN: &str = r#"decommission.4={"broker":4,"directories":[{"id":"00000000-0000-0000-0000-000000000450","path":"/data"}],"is_by_range":false}
decommission.5={"broker":5,"directories":[],"is_by_range":false}
move.TOPIC.0={"goal":"load","change":{"replicas":{"target":[1,2,4],"added":[{"broker":4,"directory":"00000000-0000-0000-0000-000000000001"}]}}}
move.TOPIC.1={"goal":"heal","change":{"recreate":{"broker":2,"directory":"00000000-0000-0000-0000-00000000044e"}}}
move.TOPIC.2={"goal":"disk","change":{"directory":{"broker":1,"directory":"00000000-0000-0000-0000-00000000044d"}}}
throttle.broker.1=1000
throttle.time.ms=1000
throttle.topics.0=TOPIC,?OTHER
"#;

/// A cluster with each kind of entry.
fn busy() -> Cluster {
    let mut cluster = five_brokers("ringlog.balance=on");
    let more = NewPartitions {
        assignments: Some(vec![ids(&[1, 2, 3]); 2]),
        ..more("t", 3)
    };
    cluster.grow(vec![more]);
    cluster.create_one(by_hand("u", &[(0, &[3])])).expect("created");
    report_directory(&mut cluster, 2, 1, DirectoryId::LOST);
    report_directory(&mut cluster, 1, 2, directory(1));
    let steps = vec![
        step(&cluster, "t", 0, Load, to(&[1, 2, 4], &[4])),
        step(
            &cluster,
            "t",
            1,
            Heal,
            BalanceChange::Recreate(place(2, spare(2))),
        ),
        step(
            &cluster,
            "t",
            2,
            Disk,
            BalanceChange::Directory(place(1, spare(1))),
        ),
    ];
    for command in [
        BalanceCommand::Start(steps),
        BalanceCommand::Decommission(vec![order(4, &[spare(4)]), order(5, &[])]),
        BalanceCommand::NoteThrottles {
            bytes_per_second: 1000,
            brokers: ids(&[1]),
            topics: vec!["u".to_owned(), "t".to_owned()],
        },
    ] {
        results(&mut cluster, command).expect("decided");
    }
    let list = [("follower.replication.throttled.replicas", 0, Some("*"))];
    cluster.alter(2, "t", &list).expect("altered");
    cluster
}

fn stored(cluster: &Cluster) -> String {
    let configs = cluster
        .image
        .config(&ConfigResource::all_brokers())
        .expect("state");
    let mut text = String::new();
    for (name, value) in configs.iter() {
        let name = name.strip_prefix("ringlog.balance.state.").expect("only state");
        text.push_str(&format!("{name}={value}\n"));
    }
    let id = |topic| UuidText(key(cluster, topic, 0).topic_id).to_string();
    text.replace(&id("t"), "TOPIC").replace(&id("u"), "OTHER")
}

fn raw(name: &str, value: &str) -> Record {
    Record::from(ConfigRecord {
        resource_type: ResourceKind::Broker.id(),
        name: format!("{BALANCE_STATE_PREFIX}{name}"),
        value: Some(value.to_owned()),
        ..ConfigRecord::default()
    })
}

/// Breaks in production: after an upgrade or a rollback, the controller forgets its decommissions and its moves.
#[test]
fn the_formats_stay_as_they_are() {
    let cluster = busy();
    assert_eq!(stored(&cluster), GOLDEN);
    assert_eq!(running_marks(&cluster.image).count(), 3);
    assert_eq!(crate::controller::decommissions(&cluster.image).count(), 2);
    assert!(!has_ended_marks(&cluster.image));
    assert!(
        cluster.image.features().is_empty(),
        "a level would prevent a rollback"
    );
}

/// Breaks in production: a tool that replaces all configs ends a decommission, or a user orders one past all checks.
#[test]
fn users_neither_see_nor_change_the_state() {
    let mut cluster = busy();
    let entry = format!("{BALANCE_STATE_PREFIX}decommission.5");
    for (broker, operation, value) in [("", 0, Some("{}")), ("", 1, None), ("1", 0, Some("{}"))] {
        let refused = cluster.alter(4, broker, &[(entry.as_str(), operation, value)]);
        assert_eq!(
            refused.map_err(|error| error.code),
            Err(ErrorCode::InvalidRequest)
        );
    }
    let replace_all = AlterConfigs {
        resources: vec![AlterConfigsResource {
            resource_type: ResourceKind::Broker.id(),
            ..AlterConfigsResource::default()
        }],
        validate_only: false,
    };
    let Ok(Response::AlterConfigs(replaced)) = cluster.call(Request::AlterConfigs(replace_all)) else {
        panic!("not decided");
    };
    assert_eq!(
        (&replaced[0].result, stored(&cluster).as_str()),
        (&Ok(()), GOLDEN)
    );

    let all_brokers = cluster
        .image
        .config(&ConfigResource::all_brokers())
        .expect("state");
    let none = Overrides::new();
    let view = ConfigView::new(&cluster.config, all_brokers, &none);
    assert!(view.describe_all_brokers(Detail::default()).is_empty());
    let rows = view.describe_broker(Detail::default());
    assert!(rows.iter().all(|row| !row.name.starts_with(BALANCE_STATE_PREFIX)));
}

/// Breaks in production: the balancer's mode depends on which broker is the controller.
#[test]
fn the_settings_are_refused_for_a_single_broker() {
    let mut cluster = five_brokers("");
    for (name, value) in [("ringlog.balance", "on"), ("ringlog.leader.racks", "a")] {
        let refused = cluster.alter(4, "1", &[(name, 0, Some(value))]);
        assert_eq!(
            refused.map_err(|error| error.code),
            Err(ErrorCode::InvalidRequest)
        );
        assert_eq!(cluster.alter(4, "", &[(name, 0, Some(value))]), Ok(()));
    }
}

/// Breaks in production: each step makes every shard resolve the configs of all its topics, or never reaches the shards.
#[test]
fn a_change_of_the_state_is_no_change_of_configs() {
    let cluster = five_brokers("");
    let (_, delta) = cluster.image.apply(&[raw("move.x", "{}")]).expect("applied");
    assert!(delta.balance_state && delta.configs.is_empty() && !delta.is_empty());
}

/// Breaks in production: names that a user has set with an earlier release cordon a broker, or keep the balancer running.
#[test]
fn unreadable_entries_have_no_effect_and_are_swept() {
    let mut cluster = five_brokers("");
    let topic = UuidText(key(&cluster, "t", 0).topic_id);
    let inside = r#"{"goal":"disk","change":{"directory":{"broker":1,"directory":"00000000-0000-0000-0000-00000000044d"}}}"#;
    cluster.replay(&[
        raw("decommission.1", "yes"),
        raw(
            "decommission.2",
            r#"{"broker":3,"directories":[],"is_by_range":false}"#,
        ),
        raw(&format!("move.{topic}.0"), "{}"),
        raw(&format!("move.{topic}.00"), inside),
        raw("other", ""),
    ]);
    assert_eq!(crate::controller::decommissions(&cluster.image).count(), 0);
    assert_eq!((mark(&cluster), running_marks(&cluster.image).count()), (None, 0));
    sweep(&mut cluster);
    assert!(!has_balance_state(&cluster.image));
}

/// Breaks in production: the marks of a deleted topic count against the limit of moves.
#[test]
fn marks_are_deleted_with_their_topic() {
    let mut cluster = five_brokers("ringlog.balance=on");
    assert_eq!(start(&mut cluster, Load, to(&[1, 2, 4], &[4])), Ok(()));
    cluster.delete(vec![named("t")]);
    assert!(!has_balance_state(&cluster.image));
}
