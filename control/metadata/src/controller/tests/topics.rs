//! Topics and partitions: created, extended, deleted.

use types::{BrokerId, ErrorCode, LeaderEpoch};
use uuid::Uuid;

use super::*;

#[test]
fn a_topic_is_created_with_defaults_configs_and_leaders() {
    // A client can write to a topic right after its first CreateTopics.
    let mut cluster = Cluster::new(1, "num.partitions=3");
    let created = cluster
        .create_one(with_config(
            new_topic("orders", -1, -1),
            "retention.ms",
            Some("60000"),
        ))
        .expect("created");
    assert_eq!((created.partition_count, created.replication_factor), (3, 1));
    assert_eq!(created.configs["retention.ms"], "60000");
    assert_eq!(cluster.image.topic_id("orders"), Some(created.id));
    assert_eq!(
        cluster.config(ResourceKind::Topic, "orders", "retention.ms"),
        Some("60000")
    );
    for number in 0..3 {
        let partition = cluster.partition("orders", number);
        assert_eq!(partition.leader, Some(BrokerId(1)));
        assert_eq!(partition.isr, ids(&[1]));
        assert_eq!(partition.directories, [directory(1)]);
        assert_eq!(partition.leader_epoch, LeaderEpoch(0));
    }
}

#[test]
fn invalid_topics_get_kafkas_messages() {
    // Tools print these messages, and clients branch on the codes.
    let mut cluster = Cluster::new(2, "");
    cluster.create_one(new_topic("a.b", 1, 1)).expect("created");
    let cases = [
        (
            new_topic("a.b", 1, 1),
            ErrorCode::TopicAlreadyExists,
            "Topic 'a.b' already exists.",
        ),
        (
            new_topic("a_b", 1, 1),
            ErrorCode::InvalidTopicException,
            "Topic 'a_b' collides with existing topic: a.b",
        ),
        (
            new_topic("", 1, 1),
            ErrorCode::InvalidTopicException,
            "Topic name is invalid: the empty string is not allowed",
        ),
        (
            new_topic("__cluster_metadata", 1, 1),
            ErrorCode::InvalidRequest,
            "Creation of internal topic __cluster_metadata is prohibited.",
        ),
        (
            new_topic("c", 0, 1),
            ErrorCode::InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            new_topic("c", -2, 1),
            ErrorCode::InvalidPartitions,
            "Number of partitions was set to an invalid non-positive value.",
        ),
        (
            new_topic("c", 1, 0),
            ErrorCode::InvalidReplicationFactor,
            "Replication factor must be larger than 0, or -1 to use the default value.",
        ),
        (
            new_topic("c", 1, 3),
            ErrorCode::InvalidReplicationFactor,
            "Unable to replicate the partition 3 time(s): The target replication factor of 3 cannot be reached \
             because only 2 broker(s) are registered.",
        ),
        (
            NewTopic {
                replication_factor: 1,
                ..by_hand("c", &[(0, &[1])])
            },
            ErrorCode::InvalidRequest,
            "A manual partition assignment was specified, but replication factor was not set to -1.",
        ),
        (
            NewTopic {
                partition_count: 1,
                ..by_hand("c", &[(0, &[1])])
            },
            ErrorCode::InvalidRequest,
            "A manual partition assignment was specified, but numPartitions was not set to -1.",
        ),
        (
            by_hand("c", &[(0, &[1]), (0, &[2])]),
            ErrorCode::InvalidReplicaAssignment,
            "Found multiple manual partition assignments for partition 0",
        ),
        (
            by_hand("c", &[(0, &[1]), (2, &[2])]),
            ErrorCode::InvalidReplicaAssignment,
            "partitions should be a consecutive 0-based integer sequence",
        ),
        (
            by_hand("c", &[(0, &[])]),
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes an empty replica list.",
        ),
        (
            by_hand("c", &[(0, &[1, 7])]),
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes broker 7, but no such broker is registered.",
        ),
        (
            by_hand("c", &[(0, &[2, 2])]),
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes the broker 2 more than once.",
        ),
        (
            by_hand("c", &[(0, &[1, 2]), (1, &[1])]),
            ErrorCode::InvalidReplicaAssignment,
            "The manual partition assignment includes a partition with 1 replica(s), but this is not consistent \
             with previous partitions, which have 2 replica(s).",
        ),
        (
            with_config(new_topic("c", 1, 1), "no.such", Some("1")),
            ErrorCode::InvalidConfig,
            "Unknown topic config name: no.such",
        ),
        (
            with_config(new_topic("c", 1, 1), "retention.ms", None),
            ErrorCode::InvalidConfig,
            "Null value not supported for topic configs: retention.ms",
        ),
    ];
    let before = cluster.image.to_records();
    for (topic, code, message) in cases {
        let shown = format!("{topic:?}");
        assert_eq!(
            cluster.create_one(topic),
            Err(ApiError::new(code, message)),
            "{shown}"
        );
    }
    assert_eq!(
        cluster.image.to_records(),
        before,
        "refused topics leave no records"
    );
}

#[test]
fn invalid_topic_does_not_affect_the_others() {
    // An application that creates its topics in one request expects a result for each of them.
    let mut cluster = Cluster::new(1, "");
    let results = cluster.create(vec![
        new_topic("good", 1, 1),
        new_topic("bad", 0, 1),
        new_topic("twice", 1, 1),
        new_topic("twice", 1, 1),
        new_topic("x.y", 1, 1),
        new_topic("x_y", 1, 1),
    ]);
    let answers: Vec<_> = results
        .iter()
        .map(|result| {
            let code = result.result.as_ref().err().map(|error| error.code);
            (result.name.as_str(), code)
        })
        .collect();
    assert_eq!(
        answers,
        [
            ("good", None),
            ("bad", Some(ErrorCode::InvalidPartitions)),
            ("x.y", None),
            ("x_y", Some(ErrorCode::InvalidTopicException)),
            ("twice", Some(ErrorCode::InvalidRequest)),
        ]
    );
    assert_eq!(cluster.image.topic_count(), 2);
}

#[test]
fn validating_changes_nothing() {
    // kafka-topics and Terraform providers validate first.
    let mut cluster = Cluster::new(1, "");
    cluster.create_one(new_topic("t", 1, 1)).expect("created");
    let before = cluster.image.to_records();
    let responses = [
        cluster.call(Request::CreateTopics(CreateTopics {
            topics: vec![new_topic("u", 4, 1)],
            validate_only: true,
        })),
        cluster.call(Request::CreatePartitions(CreatePartitions {
            topics: vec![more("t", 5)],
            validate_only: true,
        })),
        cluster.call(Request::AlterConfigs(AlterConfigs {
            resources: vec![AlterConfigsResource {
                resource_type: 2,
                name: "t".to_owned(),
                configs: vec![("retention.ms".to_owned(), Some("5".to_owned()))],
            }],
            validate_only: true,
        })),
    ];
    for response in responses {
        match response.expect("an answer") {
            Response::CreateTopics(results) => {
                assert_eq!(
                    results[0].result.as_ref().map(|topic| topic.partition_count),
                    Ok(4)
                );
            }
            Response::CreatePartitions(results) => assert_eq!(results[0].result, Ok(())),
            Response::AlterConfigs(results) => assert_eq!(results[0].result, Ok(())),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(cluster.image.to_records(), before);
}

#[test]
fn a_request_creates_at_most_ten_thousand_partitions() {
    // Kafka's limit. A larger request would delay those of all other clients.
    let mut cluster = Cluster::new(1, "");
    let created = cluster
        .create_one(new_topic("large", 10_000, 1))
        .expect("created");
    assert_eq!(created.partition_count, 10_000);
    let too_many = Err(ApiError::new(
        ErrorCode::PolicyViolation,
        "Excessively large number of partitions per request.",
    ));
    let request = CreateTopics {
        topics: vec![new_topic("a", 5_000, 1), new_topic("b", 5_001, 1)],
        validate_only: false,
    };
    assert_eq!(cluster.call(Request::CreateTopics(request)), too_many);
    let request = CreatePartitions {
        topics: vec![more("large", i32::MAX)],
        validate_only: false,
    };
    assert_eq!(cluster.call(Request::CreatePartitions(request)), too_many);
    // ten thousand topics in one request
    let topics = (0..10_000).map(|number| new_topic(&format!("t{number}"), 1, 1));
    let results = cluster.create(topics.collect());
    assert!(results.iter().all(|result| result.result.is_ok()));
    assert_eq!(cluster.image.partition_count(), 20_000);
}

#[test]
fn internal_topics_are_created_on_demand_to_fit_the_cluster() {
    // With a fixed replication factor of three, a single node would never get its offsets topic.
    let mut cluster = Cluster::new(
        1,
        "offsets.topic.num.partitions=7\noffsets.topic.segment.bytes=2097152",
    );
    let request = || {
        Request::AutoCreateTopics(AutoCreateTopics {
            names: vec![
                "__consumer_offsets".to_owned(),
                "plain".to_owned(),
                "b/d".to_owned(),
            ],
        })
    };
    let created = match cluster.call(request()) {
        Ok(Response::AutoCreateTopics(results)) => results,
        other => panic!("{other:?}"),
    };
    let offsets = created[0].result.as_ref().expect("created");
    assert_eq!((offsets.partition_count, offsets.replication_factor), (7, 1));
    let config = |name| cluster.config(ResourceKind::Topic, "__consumer_offsets", name);
    assert_eq!(config("cleanup.policy"), Some("compact"));
    assert_eq!(config("segment.bytes"), Some("2097152"));
    assert_eq!(config("compression.type"), Some("producer"));
    assert_eq!(
        created[1].result.as_ref().map_err(|error| error.code),
        Err(ErrorCode::InvalidTopicException)
    );
    assert_eq!(
        created[2].result.as_ref().map(|topic| topic.partition_count),
        Ok(1)
    );
    // a second request gets the same topic
    let topics = cluster.image.topic_count();
    assert_eq!(cluster.call(request()), Ok(Response::AutoCreateTopics(created)));
    assert_eq!(cluster.image.topic_count(), topics);
}

#[test]
fn the_topic_of_share_groups_follows_its_properties() {
    // An operator who asks for more replicas relies on them.
    let settings = [
        "num.partitions=7",
        "replication.factor=4",
        "min.isr=3",
        "segment.bytes=2097152",
    ];
    let settings = settings.map(|setting| format!("share.coordinator.state.topic.{setting}"));
    let mut cluster = Cluster::new(5, &settings.join("\n"));
    let names = vec!["__share_group_state".to_owned()];
    let created = match cluster.call(Request::AutoCreateTopics(AutoCreateTopics { names })) {
        Ok(Response::AutoCreateTopics(results)) => results,
        other => panic!("{other:?}"),
    };
    let topic = created[0].result.as_ref().expect("created");
    assert_eq!((topic.partition_count, topic.replication_factor), (7, 4));
    let config = |name| cluster.config(ResourceKind::Topic, "__share_group_state", name);
    assert_eq!(config("min.insync.replicas"), Some("3"));
    assert_eq!(config("segment.bytes"), Some("2097152"));
}

#[test]
fn topics_are_deleted_by_name_or_id_but_not_by_both() {
    // A deletion is final, so ambiguous requests are rejected.
    let mut cluster = Cluster::new(1, "");
    let mut id = |name: &str| cluster.create_one(new_topic(name, 2, 1)).expect("created").id;
    let (by_name, by_id, both) = (id("by-name"), id("by-id"), id("both"));
    let unknown = Uuid::from_u128(5);
    let results = cluster.delete(vec![
        named("by-name"),
        identified(by_id),
        named("both"),
        identified(both),
        named("unknown"),
        identified(unknown),
        identified(Uuid::nil()),
        named("twice"),
        named("twice"),
        TopicSelector {
            name: Some("by-name".to_owned()),
            id: by_name,
        },
    ]);
    let mut answers: Vec<_> = results
        .into_iter()
        .map(|deleted| {
            let code = deleted.result.err().map(|error| error.code);
            (deleted.name, deleted.id, code)
        })
        .collect();
    answers.sort();
    let invalid = Some(ErrorCode::InvalidRequest);
    let mut expected = vec![
        (Some("by-name".to_owned()), by_name, None),
        (Some("by-id".to_owned()), by_id, None),
        (Some("both".to_owned()), both, invalid),
        (
            Some("unknown".to_owned()),
            Uuid::nil(),
            Some(ErrorCode::UnknownTopicOrPartition),
        ),
        (None, unknown, Some(ErrorCode::UnknownTopicId)),
        (None, Uuid::nil(), invalid),
        (Some("twice".to_owned()), Uuid::nil(), invalid),
        (Some("by-name".to_owned()), by_name, invalid),
    ];
    expected.sort();
    assert_eq!(answers, expected);
    let left: Vec<_> = cluster
        .image
        .topics()
        .map(|topic| topic.name.to_string())
        .collect();
    assert_eq!(left, ["both"]);
    // the name is free again
    cluster.create_one(new_topic("by-name", 1, 1)).expect("created");

    let mut keeping = Cluster::new(1, "delete.topic.enable=false");
    let request = DeleteTopics {
        topics: vec![named("x")],
    };
    let refused = keeping.call(Request::DeleteTopics(request));
    assert_eq!(
        refused.map_err(|error| error.code),
        Err(ErrorCode::TopicDeletionDisabled)
    );
}

/// Breaks in production: a script with a wrong name deletes the records of the whole company.
#[test]
fn a_protected_topic_is_not_deleted() {
    const PROTECTION: &str = "ringlog.delete.protection";
    let (set, delete) = (0, 1);
    let mut cluster = Cluster::new(1, "");
    cluster
        .create_one(with_config(new_topic("kept", 1, 1), PROTECTION, Some("true")))
        .expect("created");
    let id = cluster.create_one(new_topic("other", 1, 1)).expect("created").id;
    let mut refusals = |topics: Vec<TopicSelector>| -> Vec<_> {
        let results = cluster.delete(topics).into_iter();
        let refused = results.filter_map(|deleted| Some((deleted.name?, deleted.result.err()?.code)));
        refused.collect()
    };
    let refused = |name: &str| (name.to_owned(), ErrorCode::TopicDeletionDisabled);
    assert_eq!(refusals(vec![named("kept"), identified(id)]), [refused("kept")]);

    // The brokers' value applies to topics without their own.
    cluster.create_one(new_topic("other", 1, 1)).expect("created");
    assert_eq!(cluster.alter(4, "", &[(PROTECTION, set, Some("true"))]), Ok(()));
    assert_eq!(
        cluster.alter(2, "kept", &[(PROTECTION, set, Some("false"))]),
        Ok(())
    );
    assert_eq!(cluster.delete(vec![named("kept")])[0].result, Ok(()));
    let refused = cluster.delete(vec![named("other")]).remove(0).result;
    assert_eq!(
        refused.map_err(|error| error.code),
        Err(ErrorCode::TopicDeletionDisabled)
    );
    assert_eq!(cluster.alter(4, "", &[(PROTECTION, delete, None)]), Ok(()));
    assert_eq!(cluster.delete(vec![named("other")])[0].result, Ok(()));
}

/// Breaks in production: a short retention, on the topic or on the brokers, empties a topic that nobody may delete.
#[test]
fn no_config_makes_a_protected_topic_keep_fewer_records() {
    const PROTECTION: &str = "ringlog.delete.protection";
    let (topic, broker, set, delete) = (2, 4, 0, 1);
    let mut cluster = Cluster::new(1, "");
    cluster
        .create_one(with_config(new_topic("kept", 1, 1), PROTECTION, Some("true")))
        .expect("created");
    let refused = Err(ErrorCode::PolicyViolation);
    for (kind, name, change, expected) in [
        (topic, "kept", ("retention.ms", set, Some("1000")), refused),
        (topic, "kept", ("retention.bytes", set, Some("1000")), refused),
        (topic, "kept", ("cleanup.policy", set, Some("compact")), refused),
        (broker, "", ("log.retention.ms", set, Some("1000")), refused),
        (broker, "1", ("log.retention.bytes", set, Some("1000")), refused),
        (topic, "kept", ("retention.ms", set, Some("-1")), Ok(())),
        (topic, "kept", ("retention.ms", delete, None), refused),
        // The topic no longer inherits it.
        (broker, "", ("log.retention.ms", set, Some("1000")), Ok(())),
        (topic, "kept", (PROTECTION, set, Some("false")), Ok(())),
        (topic, "kept", ("retention.ms", delete, None), Ok(())),
    ] {
        let result = cluster.alter(kind, name, &[change]);
        assert_eq!(result.map_err(|error| error.code), expected, "{change:?}");
    }
}

/// Breaks in production: a clean-up of topics deletes all schemas, and old records then name the wrong ones.
#[test]
fn the_topic_of_a_running_registry_is_protected_by_default() {
    for (file, expected) in [
        ("", Ok(())),
        (
            "ringlog.schema.registry=true",
            Err(ErrorCode::TopicDeletionDisabled),
        ),
    ] {
        let mut cluster = Cluster::new(1, file);
        let topic = with_config(new_topic("_schemas", 1, 1), "cleanup.policy", Some("compact"));
        cluster.create_one(topic).expect("created");
        let result = cluster.delete(vec![named("_schemas")]).remove(0).result;
        assert_eq!(result.map_err(|error| error.code), expected);
        if expected.is_err() {
            let lifted = [("ringlog.delete.protection", 0, Some("false"))];
            assert_eq!(cluster.alter(2, "_schemas", &lifted), Ok(()));
            assert_eq!(cluster.delete(vec![named("_schemas")])[0].result, Ok(()));
        }
    }
}

#[test]
fn topics_grow_and_never_shrink() {
    // Fewer partitions would lose records. A request for the current number is a mistake worth reporting.
    let mut cluster = Cluster::new(2, "");
    cluster.create_one(new_topic("t", 2, 2)).expect("created");
    let results = cluster.grow(vec![
        more("t", 5),
        more("unknown", 3),
        more("twice", 3),
        more("twice", 4),
    ]);
    let answers: Vec<_> = results
        .into_iter()
        .map(|result| (result.name, result.result.map_err(|error| error.code)))
        .collect();
    assert_eq!(
        answers,
        [
            ("twice".to_owned(), Err(ErrorCode::InvalidRequest)),
            ("t".to_owned(), Ok(())),
            ("unknown".to_owned(), Err(ErrorCode::UnknownTopicOrPartition)),
        ]
    );
    let topic = cluster.image.topic_by_name("t").expect("topic");
    assert_eq!(
        topic.partitions.keys().map(|id| id.0).collect::<Vec<_>>(),
        [0, 1, 2, 3, 4]
    );
    assert_eq!(cluster.partition("t", 4).replicas.len(), 2);
    let cases = [
        (more("t", 5), "Topic already has 5 partition(s)."),
        (
            more("t", 4),
            "The topic t currently has 5 partition(s); 4 would not be an increase.",
        ),
        (
            more("t", -1),
            "The topic t currently has 5 partition(s); -1 would not be an increase.",
        ),
    ];
    for (request, message) in cases {
        assert_eq!(
            cluster.grow(vec![request])[0].result,
            Err(ApiError::new(ErrorCode::InvalidPartitions, message))
        );
    }
    let by_hand = |assignments: &[&[i32]]| NewPartitions {
        assignments: Some(assignments.iter().map(|brokers| ids(brokers)).collect()),
        ..more("t", 6)
    };
    let bad: [&[&[i32]]; 5] = [&[], &[&[1, 2], &[2, 1]], &[&[1]], &[&[1, 9]], &[&[1, 1]]];
    for bad in bad {
        let error = cluster
            .grow(vec![by_hand(bad)])
            .remove(0)
            .result
            .expect_err("refused");
        assert_eq!(error.code, ErrorCode::InvalidReplicaAssignment, "{bad:?}");
    }
    assert_eq!(cluster.grow(vec![by_hand(&[&[2, 1]])])[0].result, Ok(()));
    assert_eq!(cluster.partition("t", 5).leader, Some(BrokerId(2)));
}
