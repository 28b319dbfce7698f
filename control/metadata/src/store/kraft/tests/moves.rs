//! Voters that change their addresses.

use super::*;

fn list(ports: [u16; 3]) -> String {
    let voters = (1..)
        .zip(ports)
        .map(|(id, port)| format!("{id}@localhost:{port}"));
    Vec::from_iter(voters).join(",")
}

/// Starts voter `id` at `port`. Its configuration has the ports `listed`.
fn open_at(cluster: &Cluster, id: u16, port: u16, listed: [u16; 3]) -> QuorumMetaLog {
    let config = QuorumConfig {
        dir: cluster.dir(id).to_owned(),
        voters: VoterSet::parse(&list(listed)).expect("voters"),
        has_records: false,
        timers: timers(),
        network: Arc::new(LocalNetwork::at(port)),
    };
    let mut member = Cluster::member(id);
    member.endpoint.port = port;
    QuorumMetaLog::open(&config, &member).expect("opens").0
}

async fn founded(cluster: &Cluster) -> Vec<QuorumMetaLog> {
    let logs = Vec::from_iter((1..=3).map(|id| cluster.open(id)));
    let (first, epoch) = leader(&logs).await;
    logs[first].append(epoch, &[topic(1)]).await.expect("appends");
    for log in &logs {
        until(log, logs[first].end_offset()).await;
    }
    logs
}

async fn until_all_have(logs: &[QuorumMetaLog], ports: [u16; 3]) {
    let has_them = |log: &QuorumMetaLog| log.host().core.borrow().voters().to_string() == list(ports);
    while !logs.iter().all(has_them) {
        reactor::sleep(Duration::from_millis(10)).await;
    }
    assert!(logs.iter().all(|log| log.wrong_address().is_none()));
}

/// Breaks in production: a cluster that has moved to another network elects no leader, also if its machines swap their addresses.
#[test]
fn all_voters_move_at_once() {
    for ports in [[9101, 9102, 9103], [9002, 9003, 9001]] {
        let cluster = Cluster::new(3, 3);
        run(async {
            drop(founded(&cluster).await);
            let logs = Vec::from_iter(
                (1..)
                    .zip(ports)
                    .map(|(id, port)| open_at(&cluster, id, port, ports)),
            );
            until_all_have(&logs, ports).await;
            let (first, epoch) = leader(&logs).await;
            logs[first].append(epoch, &[topic(2)]).await.expect("appends");
            assert_eq!(records(&logs[first]), [topic(1), topic(2)]);
        });
    }
}

/// Breaks in production: an outdated list writes a dead address into the log, or a voter that nobody can reach seems healthy.
#[test]
fn an_address_that_does_not_answer_is_reported_and_never_written() {
    let cluster = Cluster::new(3, 3);
    run(async {
        let mut logs = founded(&cluster).await;
        logs.pop();
        logs.push(open_at(&cluster, 3, 9103, [9001, 9002, 9203]));
        logs[2].caught_up().await.expect("no fault");
        // Time for several attempts.
        reactor::sleep(Duration::from_millis(1500)).await;
        assert_eq!(logs[2].wrong_address(), Some(Cluster::member(3).endpoint));
        logs.pop();
        logs.push(open_at(&cluster, 3, 9103, [9001, 9002, 9103]));
        until_all_have(&logs, [9001, 9002, 9103]).await;
    });
}
