use super::*;
use crate::group::streams::task::{self, Role};
use bytes::Bytes;
use types::{LeaderEpoch, Offset, Timestamp};
use uuid::Uuid;
use wire::messages::{CopartitionGroup, JoinGroupProtocol, StreamsTopic, Subtopology, Topology};

/// Written by the generated record classes of Kafka 4.3.1, one `name hex` per line. Add goldens, never edit
/// them.
const GOLDEN: &str = include_str!("golden/kafka-4.3.1.txt");

fn golden(name: &str) -> Vec<u8> {
    let hex = GOLDEN
        .lines()
        .filter_map(|line| line.split_once(' '))
        .find(|(key, _)| *key == name)
        .unwrap_or_else(|| panic!("no golden {name}"))
        .1;
    (0..hex.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
        .collect()
}

fn committed(version: i16) -> OffsetCommitValue {
    OffsetCommitValue {
        offset: Offset(123_456_789_012),
        leader_epoch: if version >= 3 {
            LeaderEpoch(5)
        } else {
            LeaderEpoch::NONE
        },
        metadata: "où".into(),
        commit_timestamp: Timestamp(1_700_000_000_123),
        expire_timestamp: (version == 1).then_some(Timestamp(1_700_000_099_999)),
        topic_id: None,
        ..Default::default()
    }
}

fn generation(version: i16) -> GroupMetadataValue {
    let member = |id: &str, host: &str, sub: &'static [u8], assigned: &'static [u8]| MemberMetadata {
        member_id: id.into(),
        group_instance_id: None,
        client_id: format!("client-{}", &id[..1]),
        client_host: host.into(),
        rebalance_timeout: -1,
        session_timeout: 0,
        subscription: Bytes::from_static(sub),
        assignment: Bytes::from_static(assigned),
    };
    let mut a = member("a-1", "/10.0.0.1", &[0, 1, 2], &[3, 4]);
    let mut b = member("b-2", "/10.0.0.2", &[9], &[]);
    (a.session_timeout, b.session_timeout) = (45_000, 10_000);
    if version >= 1 {
        (a.rebalance_timeout, b.rebalance_timeout) = (300_000, 60_000);
    }
    b.group_instance_id = (version >= 3).then(|| "host-b".into());
    GroupMetadataValue {
        protocol_type: "consumer".into(),
        generation: 3,
        protocol: Some("range".into()),
        leader: Some("a-1".into()),
        current_state_timestamp: (version >= 2).then_some(Timestamp(1_700_000_000_000)),
        members: vec![a, b],
    }
}

/// If one of Kafka's versions could not be read, an adopted data directory would lose its groups.
#[test]
fn values_of_every_version_are_read_and_written_as_kafka_does() {
    for version in 0..=4 {
        let bytes = golden(&format!("offset_commit_value_v{version}"));
        assert_eq!(
            OffsetCommitValue::decode(&bytes),
            Ok(committed(version)),
            "v{version}"
        );
        assert_eq!(committed(version).encode(version), bytes, "v{version}");

        let bytes = golden(&format!("group_metadata_value_v{version}"));
        assert_eq!(
            GroupMetadataValue::decode(&bytes),
            Ok(generation(version)),
            "v{version}"
        );
        assert_eq!(generation(version).encode(version), bytes, "v{version}");

        let bytes = golden(&format!("group_metadata_value_empty_v{version}"));
        let empty = GroupMetadataValue::decode(&bytes).unwrap();
        assert_eq!(
            (
                empty.protocol.as_ref(),
                empty.leader.as_ref(),
                empty.members.len()
            ),
            (None, None, 0)
        );
        assert_eq!(empty.encode(version), bytes, "v{version}");
    }
    let bytes = golden("offset_commit_value_v4_topic_id");
    let value = OffsetCommitValue::decode(&bytes).unwrap();
    assert_eq!(
        value.topic_id,
        Some(Uuid::from_u128(0x0102030405060708090a0b0c0d0e0f10))
    );
    assert_eq!(value.encode(4), bytes);
}

/// After a migration back, Kafka must be able to read our records: the keys and versions are its own.
#[test]
fn records_are_written_in_the_versions_kafka_writes() {
    let key = OffsetCommitKey {
        group: "billing".into(),
        topic: "orders".into(),
        partition: 7,
    };
    let record = Record::OffsetCommit {
        key: key.clone(),
        value: Some(committed(4)),
    };
    let encoded = record.encode().unwrap();
    assert_eq!(encoded.key, golden("offset_commit_key_v1"));
    assert_eq!(
        encoded.value.as_deref(),
        Some(&golden("offset_commit_value_v4")[..])
    );
    let expiring = Record::OffsetCommit {
        key: key.clone(),
        value: Some(committed(1)),
    }
    .encode()
    .unwrap();
    assert_eq!(
        expiring.value.as_deref(),
        Some(&golden("offset_commit_value_v1")[..])
    );

    let group = Record::GroupMetadata {
        group: "billing".into(),
        value: Some(generation(3)),
    };
    let encoded = group.encode().unwrap();
    assert_eq!(encoded.key, golden("group_metadata_key_v2"));
    assert_eq!(
        encoded.value.as_deref(),
        Some(&golden("group_metadata_value_v3")[..])
    );
    assert_eq!(Record::decode(&encoded.key, encoded.value.as_deref()), Ok(group));

    // the key of Kafka 0.8 has the same meaning
    assert_eq!(
        Record::decode(&golden("offset_commit_key_v0"), None),
        Ok(Record::OffsetCommit { key, value: None })
    );
}

/// Breaks in production: a cluster that changes between Kafka and ringlog would lose its consumer groups.
#[test]
fn records_of_consumer_groups_have_kafkas_bytes() {
    let topic = Uuid::from_u128(0x0102030405060708090a0b0c0d0e0f10);
    let member: Arc<str> = "m-1".into();
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let consumer = ConsumerMember {
        instance_id: Some("host-a".into()),
        client_id: "client".into(),
        client_host: "/10.0.0.1".into(),
        subscribed_topic_names: names(&["orders", "payments"]),
        subscribed_topic_regex: Some("pay.*".into()),
        rebalance_timeout_ms: 60_000,
        server_assignor: Some("range".into()),
        ..ConsumerMember::default()
    };
    let classic = ConsumerMember {
        rack_id: Some("r1".into()),
        client_id: "client".into(),
        client_host: "/10.0.0.1".into(),
        subscribed_topic_names: names(&["orders"]),
        rebalance_timeout_ms: 60_000,
        classic: Some(ClassicMember {
            session_timeout_ms: 45_000,
            protocols: vec![JoinGroupProtocol {
                name: "range".into(),
                metadata: Bytes::from_static(&[1, 2, 3]),
            }],
        }),
        ..ConsumerMember::default()
    };
    let epoch = |metadata_hash| {
        Some(GroupEpoch {
            epoch: 7,
            metadata_hash,
            ..GroupEpoch::default()
        })
    };
    let cases = [
        (
            "consumer_group",
            "",
            ConsumerGroupRecord::Group(epoch(0x1122334455667788)),
        ),
        ("consumer_group", "_no_hash", ConsumerGroupRecord::Group(epoch(0))),
        (
            "consumer_member",
            "",
            ConsumerGroupRecord::Member(member.clone(), Some(consumer)),
        ),
        (
            "consumer_member",
            "_classic",
            ConsumerGroupRecord::Member(member.clone(), Some(classic)),
        ),
        (
            "consumer_target_epoch",
            "",
            ConsumerGroupRecord::TargetEpoch(Some(TargetEpoch {
                epoch: 7,
                computed_at: Timestamp(0),
            })),
        ),
        (
            "consumer_target",
            "",
            ConsumerGroupRecord::Target(member.clone(), Some([(topic, [0, 3].into())].into())),
        ),
        (
            "consumer_pattern",
            "",
            ConsumerGroupRecord::Pattern(
                "pay.*".into(),
                Some(ResolvedPattern {
                    topics: names(&["payments"]),
                    version: 99,
                    resolved_at: Timestamp(1_700_000_000_123),
                }),
            ),
        ),
    ];
    for (name, variant, record) in cases {
        let record = Record::ConsumerGroup {
            kind: GroupKind::Consumer,
            group: "billing".into(),
            record,
        };
        let encoded = record.encode().unwrap();
        assert_eq!(encoded.key, golden(&format!("{name}_key")), "{name}");
        let value = golden(&format!("{name}_value{variant}"));
        assert_eq!(encoded.value.as_deref(), Some(&value[..]), "{name}");
        assert_eq!(Record::decode(&encoded.key, Some(&value)), Ok(record));
    }

    // Kafka 4.3 writes no assignment epochs. The member epoch stands for them.
    let current = CurrentAssignment {
        epoch: 7,
        previous_epoch: 6,
        state: MemberState::UnrevokedPartitions,
        assigned: [(topic, [(0, 7)].into())].into(),
        pending_revocation: [(topic, [(3, 7)].into())].into(),
    };
    let record = Record::ConsumerGroup {
        kind: GroupKind::Consumer,
        group: "billing".into(),
        record: ConsumerGroupRecord::Current(member, Some(current)),
    };
    let key = golden("consumer_current_key");
    assert_eq!(
        Record::decode(&key, Some(&golden("consumer_current_value"))),
        Ok(record.clone())
    );
    let encoded = record.encode().unwrap();
    assert_eq!(Record::decode(&encoded.key, encoded.value.as_deref()), Ok(record));
}

/// A record of a newer group protocol must not stop the partition from loading.
#[test]
fn unknown_kinds_are_decoded_as_unknown() {
    let key = [&99i16.to_be_bytes()[..], &golden("group_metadata_key_v2")[2..]].concat();
    assert_eq!(
        Record::decode(&key, Some(&[0, 0, 1])),
        Ok(Record::Unknown { kind: 99 })
    );
    assert_eq!(Record::Unknown { kind: 99 }.encode(), None);
}

/// Breaks in production: an application would lose its tasks when its cluster changes between Kafka and ringlog.
#[test]
fn records_of_streams_groups_have_kafkas_bytes() {
    let member: Arc<str> = "m-1".into();
    let key = |role, subtopology| task::key(role, subtopology);
    let pairs = |key: &str, value: &str| vec![(key.to_owned(), value.to_owned())];
    let consumer = ConsumerMember {
        instance_id: Some("host-a".into()),
        client_id: "client".into(),
        client_host: "/10.0.0.1".into(),
        rebalance_timeout_ms: 60_000,
        streams: Some(Box::new(StreamsMember {
            topology_epoch: 2,
            process_id: "process".into(),
            user_endpoint: Some(("h".into(), 50_000)),
            client_tags: pairs("zone", "a"),
        })),
        ..ConsumerMember::default()
    };
    let topology = Topology {
        epoch: 2,
        subtopologies: vec![Subtopology {
            id: "0".into(),
            source_topics: vec!["lines".into()],
            state_changelog_topics: vec![StreamsTopic {
                name: "app-store-changelog".into(),
                partition_count: 0,
                replication_factor: 1,
                configs: pairs("cleanup.policy", "compact"),
            }],
            repartition_sink_topics: vec!["sink".into()],
            copartition_groups: vec![CopartitionGroup {
                source_topics: vec![0],
                ..CopartitionGroup::default()
            }],
            ..Subtopology::default()
        }],
    };
    let current = CurrentAssignment {
        epoch: 7,
        previous_epoch: 6,
        state: MemberState::UnrevokedPartitions,
        assigned: [
            (key(Role::Active, "0"), [(0, 7)].into()),
            (key(Role::Standby, "1"), [(2, 6)].into()),
        ]
        .into(),
        pending_revocation: [(key(Role::Active, "1"), [(2, 6)].into())].into(),
    };
    let target = [
        (key(Role::Active, "0"), [0, 3].into()),
        (key(Role::Standby, "1"), [2].into()),
    ];
    let cases = [
        (
            "streams_group",
            ConsumerGroupRecord::Group(Some(GroupEpoch {
                epoch: 7,
                metadata_hash: 0x1122334455667788,
                ..GroupEpoch::default()
            })),
        ),
        (
            "streams_group_configs",
            ConsumerGroupRecord::Group(Some(GroupEpoch {
                epoch: 7,
                metadata_hash: 0x1122334455667788,
                assignment_configs: vec![
                    ("num.standby.replicas".into(), "1".into()),
                    ("rack.aware.assignment.tags".into(), "zone,rack".into()),
                ],
            })),
        ),
        (
            "streams_member",
            ConsumerGroupRecord::Member(member.clone(), Some(consumer)),
        ),
        (
            "streams_target_epoch",
            ConsumerGroupRecord::TargetEpoch(Some(TargetEpoch {
                epoch: 7,
                computed_at: Timestamp(0),
            })),
        ),
        (
            "streams_target",
            ConsumerGroupRecord::Target(member.clone(), Some(target.into())),
        ),
        (
            "streams_current",
            ConsumerGroupRecord::Current(member, Some(current)),
        ),
        ("streams_topology", ConsumerGroupRecord::Topology(Some(topology))),
    ];
    for (name, record) in cases {
        let record = Record::ConsumerGroup {
            kind: GroupKind::Streams,
            group: "billing".into(),
            record,
        };
        let encoded = record.encode().unwrap();
        assert_eq!(encoded.key, golden(&format!("{name}_key")), "{name}");
        let value = golden(&format!("{name}_value"));
        assert_eq!(encoded.value.as_deref(), Some(&value[..]), "{name}");
        assert_eq!(Record::decode(&encoded.key, Some(&value)), Ok(record));
    }
}

/// Breaks in production: share groups lose their members and partitions when a newer broker loads the log. The bytes
/// are those that released versions of ringlog write.
#[test]
fn records_of_share_groups_keep_their_bytes() {
    const TOPIC: &str = "00000000000000000000000000000009";
    let (topic, member) = (Uuid::from_u128(9), Arc::<str>::from("m"));
    let consumer = ConsumerMember {
        client_id: "c".into(),
        client_host: "h".into(),
        subscribed_topic_names: ["t".to_owned()].into(),
        ..ConsumerMember::default()
    };
    let epoch = GroupEpoch {
        epoch: 7,
        metadata_hash: 5,
        ..GroupEpoch::default()
    };
    let target_epoch = TargetEpoch {
        epoch: 7,
        computed_at: Timestamp(3),
    };
    let current = CurrentAssignment {
        epoch: 7,
        previous_epoch: 6,
        assigned: [(topic, [(2, 7)].into())].into(),
        ..CurrentAssignment::default()
    };
    let (target, begun) = ([(topic, [2].into())], [(topic, ("t".to_owned(), [2].into()))]);
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    for (record, key, value) in [
        (
            ConsumerGroupRecord::Member(member.clone(), Some(consumer)),
            "000a00016700016d",
            "0000000263026802027400".to_owned(),
        ),
        (
            ConsumerGroupRecord::Group(Some(epoch)),
            "000b000167",
            "000000000007000000000000000500".to_owned(),
        ),
        (
            ConsumerGroupRecord::TargetEpoch(Some(target_epoch)),
            "000c000167",
            "0000000000070100080000000000000003".to_owned(),
        ),
        (
            ConsumerGroupRecord::Target(member.clone(), Some(target.into())),
            "000d00016700016d",
            format!("000002{TOPIC}02000000020000"),
        ),
        (
            ConsumerGroupRecord::Current(member, Some(current)),
            "000e00016700016d",
            format!("000000000007000000060002{TOPIC}02000000020000"),
        ),
        (
            ConsumerGroupRecord::SharePartitions(Some(begun.into())),
            "000f000167",
            format!("00000102{TOPIC}02740200000002000100"),
        ),
    ] {
        let record = Record::ConsumerGroup {
            kind: GroupKind::Share,
            group: "g".into(),
            record,
        };
        let encoded = record.encode().unwrap();
        assert_eq!(
            (hex(&encoded.key), encoded.value.as_deref().map(hex)),
            (key.to_owned(), Some(value))
        );
        assert_eq!(Record::decode(&encoded.key, encoded.value.as_deref()), Ok(record));
    }
}
