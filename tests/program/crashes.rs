//! Brokers are killed while an idempotent producer writes.

use reactor::BackendChoice;

use crate::broker::Broker;
use crate::commands::Client;
use crate::waiting::within_deadline;

/// Breaks in production: after a crash, acknowledged records are lost or doubled, or a group reads its records again.
#[test]
fn one_broker_keeps_records_and_offsets_across_kill_9() {
    for backend in reactor::backends_to_test() {
        let backend = if backend == BackendChoice::Uring {
            "io_uring"
        } else {
            "epoll"
        };
        let mut brokers = [Broker::spawn(&[
            "--set",
            &format!("ringlog.io.backend={backend}"),
        ])];
        let client = create_topic(&mut brokers);
        let end = client.produce_during(0, || crash(&mut brokers));
        assert_survives_a_crash_of_all(&mut brokers, &client, end);
        brokers[0].stop();
    }
}

/// Breaks in production: a partition stays without a leader, or its next leader lacks acknowledged records.
#[test]
fn three_brokers_keep_records_and_offsets_across_kill_9() {
    let voters = [1, 2, 3].map(|id| format!("{id}@127.0.0.1:{}", reactor::free_port()));
    let store = format!("--store=quorum://{}", voters.join(","));
    let mut brokers = ["1", "2", "3"].map(|id| Broker::spawn(&["--node-id", id, &store]));
    let client = create_topic(&mut brokers);
    let mut end = 0;
    for _ in 0..2 {
        let leader = &mut brokers[leader_with_full_isr(&client) - 1];
        end = client.produce_during(end, || leader.kill());
        client.assert_has(end);
        leader.respawn();
        leader.await_ready();
    }
    leader_with_full_isr(&client);
    assert_survives_a_crash_of_all(&mut brokers, &client, end);
}

fn create_topic(brokers: &mut [Broker]) -> Client {
    brokers.iter_mut().for_each(Broker::await_ready);
    let addresses: Vec<&str> = brokers.iter().map(|broker| broker.address.as_str()).collect();
    let client = Client {
        bootstrap: addresses.join(","),
    };
    client.run(&format!(
        "topic create numbers --partitions=1 --replication-factor={}",
        brokers.len()
    ));
    client
}

fn leader_with_full_isr(client: &Client) -> usize {
    within_deadline("full ISR", || {
        let partition = client.partition();
        let leader = partition["leader"].as_u64()? as usize;
        (partition["isr"].as_array()?.len() == 3).then_some(leader)
    })
}

fn assert_survives_a_crash_of_all(brokers: &mut [Broker], client: &Client, end: u64) {
    let next_of_group = || client.run("consume numbers --group=readers --count=3");
    assert_eq!(next_of_group(), "0\n1\n2\n");
    crash(brokers);
    client.assert_has(end);
    assert_eq!(next_of_group(), "3\n4\n5\n");
}

fn crash(brokers: &mut [Broker]) {
    brokers.iter_mut().for_each(Broker::kill);
    brokers.iter_mut().for_each(Broker::respawn);
    brokers.iter_mut().for_each(Broker::await_ready);
}
