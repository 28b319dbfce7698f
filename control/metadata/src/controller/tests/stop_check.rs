//! The cost of a stop.

use types::{ErrorCode, StopCheck, StopQuestion};

use super::*;

const ALL: &[i32] = &[1, 2, 3];

/// Three brokers with `min.insync.replicas=2`, and one partition on these replicas.
fn cluster_with(replicas: &[i32]) -> Cluster {
    let mut cluster = Cluster::new(3, "min.insync.replicas=2");
    cluster
        .create_one(by_hand("t", &[(0, replicas)]))
        .expect("created");
    cluster
}

fn confirmed_by(nodes: &[i32]) -> WriteProof {
    WriteProof::Confirmed(nodes.iter().map(|id| (BrokerId(*id), Ballot::Counts)).collect())
}

fn ask(cluster: &Cluster, question: &StopQuestion, proof: &WriteProof) -> Result<Vec<StopCheck>, ApiError> {
    cluster
        .controller
        .check_stops(question, &cluster.image, &cluster.voters(), proof)
}

/// The costs of one stop in one line.
fn costs(cluster: &Cluster, nodes: &[i32], proof: &WriteProof) -> String {
    let checks = ask(cluster, &StopQuestion::Together(nodes.to_vec()), proof).expect("known nodes");
    assert_eq!(checks[0].may_stop(), checks[0].costs().is_empty());
    let costs = checks[0].costs().iter().map(|cost| match cost.is_temporary {
        true => format!("{} (temporary)", cost.code),
        false => cost.code.clone(),
    });
    Vec::from_iter(costs).join(", ")
}

/// Breaks in production: a check before a restart passes, and the stop makes partitions unavailable.
#[test]
fn a_stop_costs_the_partitions_that_need_the_broker() {
    let of = |replicas: &[i32], isr: &[i32]| {
        let mut cluster = cluster_with(replicas);
        if isr != replicas {
            cluster.set_isr("t", 0, isr);
        }
        costs(&cluster, &[1], &confirmed_by(ALL))
    };
    assert_eq!(of(ALL, ALL), "");
    assert_eq!(of(ALL, &[1, 2]), "under_min_isr (temporary)");
    assert_eq!(of(ALL, &[1]), "offline_partitions (temporary)");
    assert_eq!(of(&[1, 2], &[1, 2]), "under_min_isr");
    assert_eq!(of(&[1], &[1]), "offline_partitions");
    assert_eq!(
        of(&[2, 1, 3], &[2]),
        "",
        "the broker that needs a restart could never stop"
    );
    assert_eq!(
        costs(&cluster_with(ALL), &[1, 2], &confirmed_by(ALL)),
        "under_min_isr"
    );
}

/// Breaks in production: a broker has just died or lost the store, is still in the ISR, and the next one stops.
#[test]
fn only_nodes_that_have_read_the_write_remain() {
    let cluster = cluster_with(ALL);
    assert_eq!(
        costs(&cluster, &[1], &confirmed_by(&[1, 2])),
        "under_min_isr (temporary)"
    );
    assert_eq!(costs(&cluster, &[3], &confirmed_by(&[1, 2])), "");
    let without_topics = Cluster::new(3, "");
    assert_eq!(
        costs(&without_topics, &[1], &confirmed_by(&[1])),
        "no_controller (temporary)"
    );
    assert_eq!(costs(&without_topics, ALL, &confirmed_by(&[1])), "");
}

/// Breaks in production: a broker stops while etcd is down. No ISR can shrink, so acks=all ends.
#[test]
fn no_node_may_stop_without_a_write() {
    let failed = WriteProof::Failed("no answer".to_owned());
    assert_eq!(
        costs(&cluster_with(ALL), &[3], &failed),
        "metadata_log (temporary)"
    );
}

/// Breaks in production: the second voter stops while the first has no vote, and no controller is left.
#[test]
fn a_stop_costs_the_quorum_without_another_majority() {
    let mut cluster = Cluster::new(4, "");
    cluster.voter_count = 3;
    assert_eq!(costs(&cluster, &[1], &confirmed_by(ALL)), "");
    assert_eq!(costs(&cluster, &[1, 2], &confirmed_by(ALL)), "quorum");
    assert_eq!(
        costs(&cluster, &[1], &confirmed_by(&[1, 2, 4])),
        "quorum (temporary)"
    );
    assert_eq!(costs(&cluster, &[3], &confirmed_by(&[1, 2])), "");
    assert_eq!(costs(&cluster, &[4], &confirmed_by(&[1, 2])), "");
    let with_new_disk = [(BrokerId(2), Ballot::Counts), (BrokerId(3), Ballot::Void)];
    assert_eq!(
        costs(&cluster, &[1], &WriteProof::Confirmed(with_new_disk.into())),
        "quorum (temporary)"
    );
    cluster.kill(3);
    assert_eq!(costs(&cluster, &[1], &confirmed_by(ALL)), "quorum (temporary)");
    cluster.voter_count = 1;
    assert_eq!(costs(&cluster, &[1], &confirmed_by(ALL)), "quorum");
}

/// Breaks in production: a pod waits for a move of hours, although the move's end would be the only help.
#[test]
fn the_added_replica_of_a_move_counts_only_in_sync() {
    let mut cluster = cluster_with(&[1]);
    let request = AlterPartitionReassignments {
        topics: vec![TopicReassignments {
            name: "t".to_owned(),
            partitions: vec![(PartitionId(0), Some(ids(ALL)))],
        }],
        allow_replication_factor_change: true,
    };
    cluster
        .call(Request::AlterPartitionReassignments(request))
        .expect("accepted");
    assert_eq!(costs(&cluster, &[1], &confirmed_by(ALL)), "offline_partitions");
    cluster.set_isr("t", 0, &[1, 2]);
    assert_eq!(costs(&cluster, &[1], &confirmed_by(ALL)), "");
}

/// Breaks in production: a mistyped id may stop, or `cluster check` names the wrong broker.
#[test]
fn each_stop_has_its_own_answer_and_an_unknown_node_has_none() {
    let (cluster, proof) = (cluster_with(&[2]), confirmed_by(ALL));
    let checks = ask(&cluster, &StopQuestion::EachAlone, &proof).expect("known nodes");
    let answers = Vec::from_iter(checks.iter().map(|check| (check.nodes[0], check.may_stop())));
    assert_eq!(answers, [(1, true), (2, false), (3, true)]);
    assert_eq!(checks[1].costs()[0].partitions, ["t-0"]);
    let refusal = ask(&cluster, &StopQuestion::Together(vec![1, 9]), &proof).expect_err("no node 9");
    assert_eq!(refusal.code, ErrorCode::BrokerIdNotRegistered);
}
