use std::collections::BTreeMap;

use config::{Check, MinInsync, SettingDifference, SettingsComparison};
use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use net::setup::BrokerSetup;
use types::{ErrorCode, PatternType, ResourceType, StopCheck, StopCost};

use super::facts::{Facts, Guarantees};
use super::{CheckOutcome, CheckStatus};
use crate::{AskError, Broker, ClientQuota, Directory, Fact, Observation, Partition, Topic, text};

const SAFE: Guarantees = Guarantees {
    min_insync_replicas: MinInsync::ByReplicas,
    has_unclean_elections: false,
    is_fsynced: true,
};
const GB: u64 = 1_000_000_000;

/// Three voters in three racks, with the topic `t`, that pass every check.
fn sound_cluster() -> Facts {
    let broker = |id: i32| Broker {
        id,
        address: String::new(),
        rack: Some(id.to_string()),
        leader_count: 0,
        replica_count: 1,
        is_fenced: false,
        is_controller: id == 1,
    };
    let setup = BrokerSetup {
        findings: Vec::new(),
        open_files_max: Some(100_000),
        has_unsafe_kernel: Some(false),
        directories_in_memory: Vec::new(),
        has_hidden_topics: false,
        local_topics: Some(Vec::new()),
    };
    let mut facts = Facts {
        seen: Observation {
            brokers: [1, 2, 3].map(broker).into(),
            controller: Some(1),
            store: Some("quorum".to_owned()),
            live_brokers: vec![1, 2, 3],
            voters: vec![1, 2, 3],
            directories: vec![Directory {
                broker: 1,
                path: "/data".to_owned(),
                is_online: true,
                space: Some((50 * GB, 100 * GB)),
            }],
            ..Observation::default()
        },
        setups: [1, 2, 3].map(|id| (id, Ok(setup.clone()))).into(),
        guarantees: Ok(BTreeMap::new()),
        settings: Ok(SettingsComparison::default()),
        open_acls: Ok(Vec::new()),
        stops: Ok(Vec::new()),
        quotas: Ok(vec![ClientQuota {
            entity: [("user".to_owned(), None)].into(),
            key: "producer_byte_rate".to_owned(),
            value: 1e7,
        }]),
    };
    add_topic(&mut facts, "t", &[1, 2, 3], SAFE);
    facts
}

fn add_topic(facts: &mut Facts, name: &str, replicas: &[i32], guarantees: Guarantees) {
    facts.seen.topics.push(Topic {
        name: name.to_owned(),
        id: uuid::Uuid::nil(),
        is_internal: false,
        partitions: vec![Partition {
            index: 0,
            leader: replicas[0],
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: replicas.to_vec(),
            offline: Vec::new(),
        }],
    });
    facts
        .seen
        .min_insync_replicas
        .insert(name.to_owned(), guarantees.min_insync_replicas);
    facts
        .guarantees
        .as_mut()
        .unwrap()
        .insert(name.to_owned(), Ok(guarantees));
}

fn setup(facts: &mut Facts, broker: i32) -> &mut BrokerSetup {
    facts.setups.get_mut(&broker).unwrap().as_mut().unwrap()
}

fn after(change: impl FnOnce(&mut Facts)) -> Vec<CheckOutcome> {
    let mut facts = sound_cluster();
    change(&mut facts);
    CheckOutcome::all(&facts)
}

/// All findings in one line.
fn findings(change: impl FnOnce(&mut Facts)) -> String {
    let findings = after(change).into_iter().flat_map(|outcome| outcome.findings);
    let findings =
        findings.map(|one| format!("{}:{}[{}]", one.check.name(), one.code, one.subjects.join(",")));
    Vec::from_iter(findings).join(" ")
}

/// The names of the checks with this status.
fn checks(status: CheckStatus, change: impl FnOnce(&mut Facts)) -> String {
    let outcomes = after(change)
        .into_iter()
        .filter(|outcome| outcome.status() == status);
    Vec::from_iter(outcomes.map(|outcome| outcome.check.name())).join(" ")
}

fn forbidden() -> AskError {
    AskError::Refused {
        what: String::new(),
        code: ErrorCode::ClusterAuthorizationFailed,
        message: None,
    }
}

/// Breaks in production: no cluster can pass, so operators ignore the command.
#[test]
fn a_sound_cluster_passes_every_check_that_applies() {
    assert!(
        after(|_| {})
            .iter()
            .all(|outcome| outcome.status() == CheckStatus::Passed)
    );
    let on_etcd_without_bucket = |facts: &mut Facts| {
        (facts.seen.store, facts.seen.voters) = (Some("etcd".to_owned()), Vec::new());
        for broker in 1..=3 {
            setup(facts, broker).local_topics = None;
        }
    };
    assert_eq!(
        checks(CheckStatus::Skipped, on_etcd_without_bucket),
        "quorum backup"
    );
    assert_eq!(checks(CheckStatus::Unknown, on_etcd_without_bucket), "");
}

/// Breaks in production: a topic that can lose acknowledged records passes.
#[test]
fn weak_topics_are_named() {
    let with =
        |replicas: &[i32], guarantees| findings(|facts| add_topic(facts, "weak", replicas, guarantees));
    assert_eq!(
        with(&[2], SAFE),
        "replicas:few_replicas[weak] guarantees:one_copy_acknowledged[weak]"
    );
    assert_eq!(
        with(&[1, 2], SAFE),
        "replicas:few_replicas[weak] guarantees:one_copy_acknowledged[weak]"
    );
    let needs_both = Guarantees {
        min_insync_replicas: MinInsync::Set(2),
        ..SAFE
    };
    assert_eq!(with(&[1, 2], needs_both), "replicas:few_replicas[weak]");
    let weakest = Guarantees {
        min_insync_replicas: MinInsync::Set(1),
        has_unclean_elections: true,
        is_fsynced: false,
    };
    assert_eq!(
        with(&[1, 2, 3], weakest),
        "guarantees:one_copy_acknowledged[weak] guarantees:unclean_elections[weak] guarantees:not_fsynced[weak]"
    );
}

/// Breaks in production: the check names no broker, or passes because the costs are in topics that the user cannot see.
#[test]
fn the_costs_of_stops_are_findings() {
    let stop = |id, partitions: &[&str], unnamed_partitions| {
        let cost = StopCost {
            partitions: partitions.iter().map(|name| (*name).to_owned()).collect(),
            unnamed_partitions,
            ..StopCost::lasting("offline_partitions", "", "")
        };
        StopCheck::new(vec![id], vec![cost])
    };
    let stops = vec![stop(1, &["a-0"], 0), stop(2, &["a-1", "a-2"], 3), stop(3, &[], 2)];
    assert_eq!(
        findings(|facts| facts.stops = Ok(stops)),
        "restarts:offline_partitions[node 1 (a-0),node 2 (a-1 and 4 more),node 3 (2 not listed)]"
    );
}

/// Breaks in production: the report of a large cluster has a finding for each topic.
#[test]
fn many_topics_share_one_finding() {
    let outcomes = after(|facts| {
        for number in 0..10_000 {
            add_topic(facts, &format!("weak-{number}"), &[1], SAFE);
            let unread = facts.guarantees.as_mut().unwrap();
            unread.insert(format!("unread-{number}"), Err(forbidden()));
        }
    });
    assert!(
        outcomes
            .iter()
            .all(|outcome| outcome.findings.len() <= 1 && outcome.unknowns.len() <= 1)
    );
    let replicas = outcomes.iter().find(|outcome| outcome.check == Check::Replicas);
    assert_eq!(replicas.unwrap().findings[0].subjects.len(), 10_000);
}

/// Breaks in production: only the broker that the client happens to reach is checked.
#[test]
fn the_findings_of_all_brokers_are_joined() {
    let found = findings(|facts| {
        let finding = Check::Authorization.finding("no_authorizer", "", "");
        setup(facts, 1).findings.push(finding.clone());
        setup(facts, 3).findings.push(finding);
        setup(facts, 2).open_files_max = Some(1024);
        setup(facts, 2).has_unsafe_kernel = Some(true);
        setup(facts, 3).directories_in_memory.push("/tmp".to_owned());
        for broker in 1..=3 {
            setup(facts, broker).local_topics = Some(vec!["t".to_owned()]);
        }
    });
    assert_eq!(
        found,
        "machines:few_open_files[1024 on broker 2] machines:old_kernel[broker 2] disks:directories_in_memory[/tmp on broker 3] \
         authorization:no_authorizer[broker 1,broker 3] backup:local_topics[t]"
    );
}

/// Breaks in production: a cluster passes although one failure stops it, or although `cluster health` has a note.
#[test]
fn the_problems_of_the_cluster_are_found() {
    let without_racks = |facts: &mut Facts| {
        facts
            .seen
            .brokers
            .iter_mut()
            .for_each(|broker| broker.rack = None)
    };
    assert_eq!(findings(without_racks), "zones:few_racks[]");
    assert_eq!(
        checks(CheckStatus::Failed, |facts| facts.seen.voters = vec![1]),
        "zones quorum"
    );
    assert_eq!(
        findings(|facts| facts.seen.directories[0].space = Some((GB, 100 * GB))),
        "disks:log_dirs_low[/data on broker 1]"
    );
    assert_eq!(
        findings(|facts| facts.seen.clock_skews_ms = vec![(2, 90_000)]),
        "health:clocks_differ[2 (+90 s)]"
    );
    let differing = |facts: &mut Facts| {
        facts
            .settings
            .as_mut()
            .unwrap()
            .differences
            .push(SettingDifference {
                setting: "super.users".to_owned(),
                values: Vec::new(),
            });
    };
    assert_eq!(checks(CheckStatus::Failed, differing), "settings");
}

/// Breaks in production: everybody may read a topic, or a quota for one user passes for a default.
#[test]
fn open_acls_and_a_missing_default_quota_are_found() {
    let found = findings(|facts| {
        let open = DescribeAclsResource::default()
            .with_resource_type(ResourceType::Topic.code())
            .with_pattern_type(PatternType::Prefixed.code())
            .with_resource_name(text("pay"));
        facts.open_acls = Ok(vec![open]);
        facts.quotas.as_mut().unwrap()[0].entity = [("user".to_owned(), Some("alice".to_owned()))].into();
    });
    assert_eq!(
        found,
        "authorization:open_acls[topic pay*] quotas:no_default_quota[]"
    );
}

/// Breaks in production: a check passes although nobody has made it.
#[test]
fn a_check_without_its_facts_is_unknown() {
    let passed = |change: fn(&mut Facts)| checks(CheckStatus::Passed, change);
    let unknown = |change: fn(&mut Facts)| checks(CheckStatus::Unknown, change);
    assert_eq!(
        passed(|facts| facts.setups.retain(|id, _| *id != 2)),
        "quorum quotas"
    );
    assert_eq!(
        passed(|facts| facts.setups.extend([(2, Err(AskError::NotShown("its setup")))])),
        "quorum quotas"
    );
    assert_eq!(
        unknown(|facts| setup(facts, 1).has_hidden_topics = true),
        "health zones replicas guarantees backup"
    );
    assert_eq!(
        unknown(|facts| facts.guarantees = Ok([("t".to_owned(), Err(forbidden()))].into())),
        "health zones guarantees"
    );
    assert_eq!(unknown(|facts| facts.seen.voters.clear()), "zones quorum");
    assert_eq!(unknown(|facts| facts.stops = Err(forbidden())), "restarts");
    assert_eq!(unknown(|facts| facts.settings = Err(forbidden())), "settings");
    assert_eq!(
        unknown(|facts| facts.open_acls = Err(forbidden())),
        "authorization"
    );
    assert_eq!(unknown(|facts| facts.quotas = Err(forbidden())), "quotas");
    assert_eq!(unknown(|facts| setup(facts, 3).open_files_max = None), "machines");
    assert_eq!(unknown(|facts| facts.seen.directories[0].space = None), "disks");
    assert_eq!(
        unknown(|facts| setup(facts, 3).has_unsafe_kernel = None),
        "machines"
    );
}

/// Breaks in production: one question times out, and a cluster with a damaged replica or a failing bucket passes.
#[test]
fn a_failed_question_makes_its_check_unknown() {
    for (fact, check) in [
        (Fact::Bucket, "backup"),
        (Fact::VoterAddresses, "quorum"),
        (Fact::Damage, "health"),
        (Fact::Stalls, "health"),
        (Fact::Clock, "health"),
        (Fact::Mirrors, "health"),
    ] {
        let unknown = checks(CheckStatus::Unknown, |facts| {
            let cause = crate::NoAnswer::Failed("timeout".to_owned());
            facts.seen.unanswered.push(crate::Unanswered {
                broker: 2,
                fact,
                cause,
            })
        });
        assert_eq!(unknown, check, "{fact:?}");
    }
}
