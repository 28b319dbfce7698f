//! `ringlog reassign --status`: the load of each broker, the progress of the moves, the throttles, and the balancer.

use std::collections::{BTreeMap, BTreeSet};

use balancer::Unevenness;
use client::Cluster;
use config::BalanceGoal;
use futures_util::future::join;
use reactor::join_all;
use serde_json::json;
use types::LeanCollect;

use super::observe::{self, Stored};
use super::ongoing::{self, Key, Ongoing};
use super::{TOLERANCE_DEFAULT, electable, throttle};
use crate::{Answer, Error, Table, balance, number, request};

request! { pub struct Status: "reassign --status" -> Overview {} }

pub struct Overview {
    /// By id.
    pub brokers: Vec<Broker>,
    pub moves: Vec<Progress>,
    pub throttled_topics: Vec<String>,
    /// Partitions whose first replica is the preferred leader, is in sync, and does not lead.
    pub electable_count: usize,
    /// `None`: the cluster has no balancer, or it has not answered.
    pub balancer: Option<balancer::Status>,
    /// The reasons for which a plan without traffic would move replicas. `None` while partitions move or a broker is missing.
    pub uneven: Option<BTreeSet<Unevenness>>,
}

#[derive(Default)]
pub struct Broker {
    pub id: i32,
    pub rack: Option<String>,
    pub is_up: bool,
    pub replica_count: usize,
    pub leader_count: usize,
    /// `None`: the broker has not answered.
    bytes: Option<u64>,
    pub throttle: Option<u64>,
}

pub struct Progress {
    pub topic: String,
    pub partition: i32,
    pub ongoing: Ongoing,
    /// The bytes that the new replicas have. `None`: no broker with an old replica has answered.
    pub copied: Option<u64>,
    /// The bytes that the new replicas need.
    pub copy: Option<u64>,
    /// `None`: an operator's move.
    pub goal: Option<BalanceGoal>,
}

impl Status {
    /// A broker that does not answer soon is listed without its bytes and its throttle.
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Overview>, Error> {
        let moves = ongoing::ongoing(cluster, None).await?;
        let topics = cluster.topics(None).await?;
        let throttled_topics = throttle::throttled_topics(cluster, &topics).await?;
        let up = cluster.metadata(Some(&[])).await?.brokers;
        let asked = up.iter().map(|broker| async move {
            let id = broker.node_id.0;
            let rack = broker.rack.as_ref().map(|rack| rack.to_string());
            (id, Broker::ask(cluster, id, rack).await)
        });
        let (answers, balancer) = join(join_all(asked), balance::glance(cluster)).await;
        let (mut brokers, mut disks) = (BTreeMap::new(), BTreeMap::new());
        for (id, (broker, stored)) in answers {
            brokers.insert(id, broker);
            disks.extend(stored.map(|stored| (id, stored)));
        }
        let mut candidates = Vec::new();
        for topic in &topics {
            for partition in &topic.partitions {
                for id in partition.replicas.iter().copied() {
                    // This also adds the brokers that are down and still have replicas.
                    let broker = brokers.entry(id).or_insert_with(|| Broker {
                        id,
                        ..Broker::default()
                    });
                    broker.replica_count += 1;
                    broker.leader_count += usize::from(partition.leader == id);
                }
                if electable::is_candidate(partition)
                    && !moves.contains_key(&(topic.name.clone(), partition.index))
                {
                    candidates.push((topic.name.as_str(), partition));
                }
            }
        }
        // A broker that has not sent its sizes may hang.
        let demoted = match brokers.values().find(|broker| broker.bytes.is_some()) {
            Some(broker) if !candidates.is_empty() => electable::demoted_brokers(cluster, broker.id).await,
            _ => Vec::new(),
        };
        let racks = brokers
            .values()
            .filter_map(|broker| Some((broker.id, broker.rack.as_deref()?)));
        let electable_count = electable::count(cluster, &candidates, &racks.lean_collect(), &demoted).await?;
        let mut uneven = None;
        if moves.is_empty() && disks.len() == brokers.len() {
            let (sizes, none) = (observe::largest(&disks), balancer::Status::default());
            let layout = observe::at_rest(&up, &topics, &disks, &sizes, balancer.as_ref().unwrap_or(&none));
            let tolerance = f64::from(TOLERANCE_DEFAULT) / 100.0;
            // It may visit every partition, and the console's thread serves other users meanwhile.
            uneven = Some(reactor::background(move || balancer::unevenness(&layout, tolerance)).await);
        }
        let steps = balancer.iter().flat_map(|status| &status.running);
        let goals = BTreeMap::from_iter(steps.map(|step| ((step.topic.clone(), step.partition), step.goal)));
        let moves = moves.into_iter().map(|(key, ongoing)| {
            let goal = goals.get(&key).copied();
            Progress::of(key, ongoing, goal, &disks)
        });
        let status = Overview {
            moves: moves.collect(),
            brokers: brokers.into_values().collect(),
            throttled_topics,
            electable_count,
            balancer,
            uneven,
        };
        let json = json!({
            "brokers": status.brokers_table().to_json(),
            "moves": status.table_of_moves(Some("GOAL")).to_json(),
            "throttled_topics": status.throttled_topics,
            "electable_partitions": electable_count,
            "balancer": status.balancer.as_ref().map(balance::counts),
            "uneven": status.uneven_names(),
        });
        Ok(Answer::new(json, status))
    }
}

impl Overview {
    pub fn uneven_names(&self) -> Option<Vec<&'static str>> {
        Some(self.uneven.as_ref()?.iter().map(|one| one.name()).collect())
    }

    pub fn brokers_table(&self) -> Table {
        let columns = ["BROKER", "RACK", "UP", "BYTES", "REPLICAS", "LEADERS", "THROTTLE"];
        let mut table = Table::new(columns).with_unit(&["BYTES", "THROTTLE"], number::bytes);
        for broker in &self.brokers {
            table.row([
                json!(broker.id),
                json!(broker.rack),
                json!(broker.is_up),
                json!(broker.bytes()),
                json!(broker.replica_count),
                json!(broker.leader_count),
                json!(broker.throttle),
            ]);
        }
        table
    }

    /// The table of moves. It has a column for the goal only while the balancer moves a partition.
    pub fn moves_table(&self) -> Table {
        let has_goals = self.moves.iter().any(|moved| moved.goal.is_some());
        self.table_of_moves(has_goals.then_some("GOAL"))
    }

    fn table_of_moves(&self, goal: Option<&'static str>) -> Table {
        let mut columns = vec![
            "TOPIC",
            "PARTITION",
            "REPLICAS",
            "ADDING",
            "REMOVING",
            "COPIED",
            "COPY",
        ];
        columns.extend(goal);
        let mut table = Table::new(columns).with_unit(&["COPIED", "COPY"], number::bytes);
        for moved in &self.moves {
            table.row([
                json!(moved.topic),
                json!(moved.partition),
                json!(moved.ongoing.replicas),
                json!(moved.ongoing.adding),
                json!(moved.ongoing.removing),
                json!(moved.copied),
                json!(moved.copy),
                json!(moved.goal.map(BalanceGoal::name)),
            ]);
        }
        table
    }
}

impl Progress {
    fn of(key: Key, ongoing: Ongoing, goal: Option<BalanceGoal>, disks: &BTreeMap<i32, Stored>) -> Progress {
        let size_on = |id: &i32| disks.get(id)?.sizes.get(&key).copied();
        let sources = ongoing.replicas.iter().filter(|id| !ongoing.adding.contains(id));
        let size = sources.filter_map(size_on).max();
        // The brokers answer at different moments, so a copy can seem larger than its source.
        let copied = |size: u64| {
            let copies = ongoing.adding.iter().filter_map(size_on);
            copies.map(|copy| copy.min(size)).sum::<u64>()
        };
        Progress {
            copied: size.map(copied),
            copy: size.map(|size| size * ongoing.adding.len() as u64),
            topic: key.0,
            partition: key.1,
            ongoing,
            goal,
        }
    }
}

impl Broker {
    /// `None`: the broker has not answered.
    pub fn bytes(&self) -> Option<u64> {
        self.bytes
    }

    async fn ask(cluster: &Cluster, id: i32, rack: Option<String>) -> (Broker, Option<Stored>) {
        let (stored, throttle) = join(observe::stored_on(cluster, id), throttle::rate(cluster, id)).await;
        let stored = stored.ok();
        let broker = Broker {
            id,
            rack,
            is_up: true,
            bytes: stored.as_ref().map(|stored| stored.sizes.values().sum()),
            throttle: throttle.unwrap_or_default(),
            ..Broker::default()
        };
        (broker, stored)
    }
}
