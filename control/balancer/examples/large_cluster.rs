//! Measures the balancer's turns for 100,000 partitions on 30 brokers:
//!
//! ```sh
//! cargo run --release -p balancer --example large_cluster
//! ```
//!
//! The times are those of the wall clock, so use an idle machine.

use std::time::{Duration, Instant};

use balancer::{
    Balancer, BrokerFacts, DirectoryReport, Facts, FileSystemReport, PartitionFacts, ReplicaReport, Report,
    TopicFacts, TopicReport,
};
use config::{BalanceMode, Decommission};
use types::{BrokerId, DirectoryId};
use uuid::Uuid;

const BROKER_COUNT: u64 = 30;
const TOPIC_COUNT: u64 = 1000;
const PARTITIONS_PER_TOPIC: u64 = 100;
const SHARD_COUNT: usize = 16;
const DISK_COUNT: u64 = 2;

fn main() {
    println!(
        "{:<28}{:>8}{:>10}{:>12}{:>12}{:>12}",
        "cluster", "steps", "copy", "plan", "next turn", "new reports"
    );
    for (name, filled_count, is_skewed, decommissioned) in [
        ("even", 30, false, None),
        ("skewed", 30, true, None),
        ("24 grow to 30", 24, false, None),
        ("24 grow to 30, skewed", 24, true, None),
        ("15 grow to 30", 15, false, None),
        ("one broker leaves", 30, false, Some(BrokerId(7))),
    ] {
        let (mut facts, mut balancer) = (facts(filled_count), Balancer::default());
        let window = facts.settings.window;
        // A rebalance begins after one window.
        for now in [Duration::ZERO, window / 2, window] {
            send_reports(&mut balancer, now, &facts, is_skewed);
            if now < window {
                balancer.turn(now, &facts);
            }
        }
        facts
            .decommissions
            .extend(decommissioned.map(|broker| Decommission {
                broker,
                directories: Vec::new(),
                is_by_range: false,
            }));
        let (started_count, plan) = turn(&mut balancer, window, &facts);
        let planned = balancer.status(window, &facts).planned;
        let (_, next) = turn(&mut balancer, window + Duration::from_secs(1), &facts);
        send_reports(&mut balancer, window + Duration::from_secs(2), &facts, is_skewed);
        let (_, reported) = turn(&mut balancer, window + Duration::from_secs(2), &facts);
        let (count, gigabytes) = (started_count + planned.count, planned.bytes / 1_000_000_000);
        println!("{name:<28}{count:>8}{gigabytes:>7} GB{plan:>12.2?}{next:>12.1?}{reported:>12.1?}");
    }
}

fn turn(balancer: &mut Balancer, now: Duration, facts: &Facts) -> (usize, Duration) {
    let began = Instant::now();
    (balancer.turn(now, facts).len(), began.elapsed())
}

/// Scatters consecutive numbers.
fn hash(number: u64) -> u64 {
    let mixed = (number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 16
}

fn directory(broker: i32, disk: u64) -> DirectoryId {
    DirectoryId(Uuid::from_u64_pair(broker as u64 + 1, disk))
}

/// Three racks. Each partition has three replicas among the first `filled_count` brokers.
fn facts(filled_count: u64) -> Facts {
    let brokers = (0..BROKER_COUNT as i32).map(|id| BrokerFacts {
        id,
        rack: Some(format!("rack{}", id % 3)),
        knows_balancer: true,
        directories: (0..DISK_COUNT).map(|disk| directory(id, disk)).collect(),
        ..BrokerFacts::default()
    });
    let partition = |topic: u64, index: u64| {
        let replicas: Vec<i32> = (0..3)
            .map(|own| ((hash(topic) + index + own) % filled_count) as i32)
            .collect();
        let disk = hash(topic * PARTITIONS_PER_TOPIC + index) % DISK_COUNT;
        PartitionFacts {
            index: index as i32,
            directories: replicas.iter().map(|id| directory(*id, disk)).collect(),
            isr: replicas.clone(),
            leader: replicas.first().copied(),
            replicas,
            ..PartitionFacts::default()
        }
    };
    let topics = (0..TOPIC_COUNT).map(|topic| TopicFacts {
        name: format!("topic-{topic:04}"),
        id: Uuid::from_u64_pair(hash(topic), hash(topic + TOPIC_COUNT)),
        partitions: (0..PARTITIONS_PER_TOPIC)
            .map(|index| partition(topic, index))
            .collect(),
        ..TopicFacts::default()
    });
    let mut facts = Facts {
        brokers: brokers.collect(),
        topics: topics.collect(),
        changes_leaders: true,
        ..Facts::default()
    };
    facts.settings.mode = BalanceMode::On;
    facts
}

/// Every partition is busy. In a skewed cluster, the largest and the busiest ones have ten thousand times the load of the least.
fn send_reports(balancer: &mut Balancer, now: Duration, facts: &Facts, is_skewed: bool) {
    for broker in &facts.brokers {
        let topics = facts.topics.iter().map(|topic| {
            let own = topic
                .partitions
                .iter()
                .filter(|partition| partition.replicas.contains(&broker.id));
            let replicas = own.map(|partition| {
                let key = topic.id.as_u64_pair().0 + 2 * partition.index as u64;
                let load = |key| {
                    if is_skewed {
                        1_000_000 / (hash(key) % 10_000 + 1)
                    } else {
                        500 + hash(key) % 1000
                    }
                };
                let (bytes, produced) = (load(key) * 300_000, load(key + 1) * 20 * now.as_secs());
                let counted = if partition.leader == Some(broker.id) {
                    produced
                } else {
                    0
                };
                ReplicaReport {
                    partition: partition.index,
                    bytes,
                    bytes_in: counted,
                    bytes_out: counted,
                    ..ReplicaReport::default()
                }
            });
            TopicReport {
                id: topic.id,
                replicas: replicas.collect(),
            }
        });
        let topics: Vec<TopicReport> = topics.collect();
        let bytes: u64 = topics
            .iter()
            .flat_map(|topic| &topic.replicas)
            .map(|replica| replica.bytes)
            .sum();
        let disk = FileSystemReport {
            capacity_bytes: 8_000_000_000_000,
            used_bytes: bytes / DISK_COUNT,
        };
        let directories = broker
            .directories
            .iter()
            .enumerate()
            .map(|(position, id)| DirectoryReport {
                id: Some(*id),
                path: format!("/data/{position}"),
                file_system: Some(position),
            });
        let report = Report {
            shard_count: SHARD_COUNT,
            file_systems: vec![disk; DISK_COUNT as usize],
            directories: directories.collect(),
            topics,
            ..Report::default()
        };
        balancer.handle_report(now, broker.id, report);
    }
}
