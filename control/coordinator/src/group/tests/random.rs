//! Clients that often misbehave, at random but with a fixed seed. The test checks that generations only grow,
//! that a generation has one assignment, that every request gets exactly one response, and that a coordinator
//! loaded from the log has the same state as the one that wrote it.

use std::collections::BTreeMap;
use types::ErrorCode;

use super::TestHost;
use super::host::{Commits, protocol};
use crate::group::record::Record;
use crate::group::*;
use crate::*;

/// xorshift64*: random enough for a test, and the same on every machine.
struct Random(u64);

impl Random {
    fn next(&mut self, below: u64) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        (self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 33) % below
    }
}

#[derive(Clone, Default)]
struct Client {
    member_id: String,
    instance: Option<String>,
    generation: i32,
    is_synced: bool,
    parked: Option<Token>,
    leads: bool,
    members: Vec<String>,
}

struct Simulation {
    host: TestHost,
    random: Random,
    clients: Vec<Client>,
    asked: Vec<Token>,
    /// Assignments that clients have received, by generation and instance id or member id.
    assignments: BTreeMap<(i32, String), String>,
    logged_generation: i32,
    seen_log: usize,
    syncs: u64,
    rebalances: u64,
}

impl Simulation {
    fn new(seed: u64) -> Simulation {
        let mut host = TestHost::with(GroupConfig {
            initial_rebalance_delay_ms: 500,
            max_size: 5,
            ..GroupConfig::default()
        });
        host.commits = Commits::Later;
        let client = |n: usize| Client {
            instance: n.is_multiple_of(3).then(|| format!("i{}", n / 4)),
            ..Client::default()
        };
        Simulation {
            host,
            random: Random(seed | 1),
            clients: (0..7).map(client).collect(),
            asked: Vec::new(),
            assignments: BTreeMap::new(),
            logged_generation: 0,
            seen_log: 0,
            syncs: 0,
            rebalances: 0,
        }
    }

    fn step(&mut self) {
        let n = self.random.next(self.clients.len() as u64) as usize;
        self.read_response(n);
        let client = self.clients[n].clone();
        match self.random.next(60) {
            // mostly like a consumer: join, sync, then heartbeats until an error
            0..=35 if client.parked.is_some() => self.host.commit(),
            0..=35 if client.generation == 0 => self.join(n),
            0..=35 if !client.is_synced => self.sync(n),
            0..=35 => self.heartbeat(n),
            // and sometimes not
            36..=37 if client.parked.is_none() => self.join(n),
            38..=39 if client.parked.is_none() && client.generation > 0 => self.sync(n),
            40..=42 => {
                let offset = self.random.next(1_000) as i64;
                let token = self
                    .host
                    .commit_offset(&client.member_id, client.generation, offset);
                self.asked.push(token);
            }
            43 => {
                let token = self
                    .host
                    .leave(&[(&client.member_id, client.instance.as_deref())]);
                self.asked.push(token);
            }
            44 => {
                // the client process restarts without its state
                let instance = client.instance.clone();
                self.clients[n] = Client {
                    instance,
                    ..Client::default()
                };
            }
            45..=52 => self.host.commit(),
            53 => {
                let fails = self.random.next(2) == 0;
                if self.host.log.len() > self.seen_log && fails {
                    self.host.fail_append(AppendFailure::NotEnoughReplicas);
                }
            }
            54 if self.random.next(5) == 0 => self.move_coordinator(),
            _ => {
                let ms = self.random.next(3_000);
                self.host.advance(ms);
            }
        }
        self.check();
    }

    /// Another broker becomes the leader. Its log may lack uncommitted records.
    fn move_coordinator(&mut self) {
        self.host.coordinator.unload();
        self.host.handle(Event::Tick);
        if self.random.next(2) == 0 {
            self.host.log.truncate(self.host.committed_count);
            self.seen_log = 0;
            self.logged_generation = 0;
        }
        self.rebalances += self.host.coordinator.counters().rebalances_completed;
        self.host.restart();
        self.host.committed_count = self.host.log.len();
    }

    fn heartbeat(&mut self, n: usize) {
        let client = &mut self.clients[n];
        match self
            .host
            .heartbeat_of(&client.member_id, client.generation, client.instance.as_deref())
        {
            ErrorCode::None => {}
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId => {
                client.member_id.clear();
                client.generation = 0;
            }
            _ => client.generation = 0,
        }
    }

    fn join(&mut self, n: usize) {
        let client = self.clients[n].clone();
        let topics = if self.random.next(6) == 0 {
            &["orders", "more"][..]
        } else {
            &["orders"]
        };
        let token = self.host.join_with(&client.member_id, |r| {
            r.group_instance_id = client.instance;
            r.protocols = vec![protocol("range", topics), protocol("sticky", topics)];
        });
        self.asked.push(token);
        self.clients[n].parked = Some(token);
    }

    fn sync(&mut self, n: usize) {
        let client = self.clients[n].clone();
        self.syncs += 1;
        let share = format!("share {}", self.syncs);
        let shares: Vec<(&str, &str)> = if client.leads {
            client
                .members
                .iter()
                .map(|m| (m.as_str(), share.as_str()))
                .collect()
        } else {
            Vec::new()
        };
        let token = self
            .host
            .sync_with(&client.member_id, client.generation, &shares, |r| {
                r.group_instance_id = client.instance.clone();
            });
        self.asked.push(token);
        self.clients[n].parked = Some(token);
    }

    fn read_response(&mut self, n: usize) {
        let Some(token) = self.clients[n].parked else {
            return;
        };
        let Some(answer) = self.host.answer(token).cloned() else {
            return;
        };
        let client = &mut self.clients[n];
        client.parked = None;
        match answer {
            Response::JoinGroup(answer) => match answer.error_code {
                ErrorCode::None => {
                    assert!(answer.generation_id > 0);
                    client.generation = answer.generation_id;
                    client.is_synced = false;
                    client.leads = answer.leader == answer.member_id && !answer.skip_assignment;
                    client.members = answer.members.into_iter().map(|m| m.member_id).collect();
                    client.member_id = answer.member_id;
                }
                ErrorCode::MemberIdRequired => client.member_id = answer.member_id,
                ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId | ErrorCode::GroupMaxSizeReached => {
                    client.member_id.clear();
                    client.generation = 0;
                }
                ErrorCode::RebalanceInProgress
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::NotCoordinator => {}
                other => panic!("{other:?}"),
            },
            Response::SyncGroup(answer) => match answer.error_code {
                ErrorCode::None => {
                    client.is_synced = true;
                    let who = client
                        .instance
                        .clone()
                        .unwrap_or_else(|| client.member_id.clone());
                    let what = String::from_utf8(answer.assignment.to_vec()).unwrap();
                    let before = self
                        .assignments
                        .insert((client.generation, who.clone()), what.clone());
                    let same = before.as_ref().is_none_or(|b| *b == what);
                    assert!(
                        same,
                        "generation {} of {who}: {before:?}, then {what}",
                        client.generation
                    );
                }
                ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId => {
                    client.member_id.clear();
                    client.generation = 0;
                }
                ErrorCode::RebalanceInProgress
                | ErrorCode::IllegalGeneration
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::NotCoordinator => client.generation = 0,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    /// Generations in the log must never decrease.
    fn check(&mut self) {
        for (_, _, records) in self.host.log.iter().skip(self.seen_log) {
            for record in records {
                let record = Record::decode(&record.key, record.value.as_deref()).unwrap();
                if let Record::GroupMetadata {
                    value: Some(value), ..
                } = record
                {
                    assert!(value.generation >= self.logged_generation);
                    self.logged_generation = value.generation;
                }
            }
        }
        self.seen_log = self.host.log.len();
    }

    /// Stops all clients and checks that no request waits for ever.
    fn finish(&mut self) {
        for _ in 0..40 {
            self.host.commit();
            self.host.advance(60_000);
        }
        self.host.commit();
        self.rebalances += self.host.coordinator.counters().rebalances_completed;
        for token in &self.asked {
            assert!(!self.host.is_parked(*token), "{token:?} was never answered");
        }
        let before: Vec<_> = self
            .host
            .coordinator
            .committed_offsets()
            .map(|(g, t, p, o)| (g.to_owned(), t.to_owned(), p, o))
            .collect();
        let counts = self.host.coordinator.group_counts();
        self.host.restart();
        let after: Vec<_> = self
            .host
            .coordinator
            .committed_offsets()
            .map(|(g, t, p, o)| (g.to_owned(), t.to_owned(), p, o))
            .collect();
        assert_eq!(before, after);
        assert_eq!(counts, self.host.coordinator.group_counts());
    }
}

#[test]
fn random_clients_keep_the_invariants() {
    let mut rebalances = 0;
    for seed in 1..=60u64 {
        let mut simulation = Simulation::new(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        for _ in 0..1_200 {
            simulation.step();
        }
        simulation.finish();
        rebalances += simulation.rebalances;
    }
    assert!(
        rebalances > 500,
        "only {rebalances} rebalances: the clients misbehave too often"
    );
}
