//! One replica of the quorum, whose events a test gives by hand.

use bytes::Bytes;
use config::Endpoint;
use reactor::Instant;
use types::{BrokerId, ControllerEpoch, DirectoryId, Offset};
use uuid::Uuid;

use crate::quorum::*;

const DIRECTORY: u128 = 1000;

pub(super) fn key(id: i32) -> ReplicaKey {
    ReplicaKey::new(BrokerId(id), DirectoryId(Uuid::from_u128(DIRECTORY + id as u128)))
}

pub(super) fn voters(ids: &[i32]) -> VoterSet {
    VoterSet::new(ids.iter().map(|id| Voter {
        key: key(*id),
        endpoint: Endpoint {
            host: format!("n{id}"),
            port: 9093,
        },
    }))
}

pub(super) fn epoch(number: i32) -> ControllerEpoch {
    ControllerEpoch(number)
}

/// A replica that starts with this log: one record per given epoch.
pub(super) struct Start {
    pub(super) voters: VoterSet,
    pub(super) state: ElectionState,
    pub(super) log: StartingLog,
}

pub(super) fn start(ids: &[i32], epochs: &[i32]) -> Start {
    let mut log = StartingLog {
        end: Offset(epochs.len() as i64),
        ..StartingLog::default()
    };
    for (offset, number) in epochs.iter().enumerate() {
        if log.epochs.last().is_none_or(|(last, _)| last.0 != *number) {
            log.epochs.push((epoch(*number), Offset(offset as i64)));
        }
    }
    Start {
        voters: voters(ids),
        state: ElectionState {
            epoch: epoch(epochs.last().copied().unwrap_or(0)),
            ..ElectionState::default()
        },
        log,
    }
}

pub(super) fn record(offset: i64, at: i32) -> Entry {
    Entry {
        base_offset: Offset(offset),
        last_offset: Offset(offset),
        epoch: epoch(at),
        voters: None,
        body: Body::Batch(Bytes::from_static(b"record")),
    }
}

pub(super) struct Lab {
    pub(super) now: Instant,
    pub(super) core: Core,
}

impl Lab {
    pub(super) fn new(id: i32, start: Start) -> Lab {
        let now = Instant::from_nanos(1_000_000_000);
        let config = CoreConfig {
            node: key(id),
            voters: start.voters,
            has_records: false,
            timers: Timers::default(),
            seed: 7,
        };
        Lab {
            now,
            core: Core::new(now, config, start.state, start.log),
        }
    }

    pub(super) fn step(&mut self, event: Event) -> Vec<Action> {
        self.core.step(self.now, event)
    }

    pub(super) fn ask(&mut self, request: Request) -> Vec<Action> {
        let id = RequestId(1);
        self.step(Event::Asked { id, request })
    }

    /// Advances time until the replica acts.
    pub(super) fn wait(&mut self) -> Vec<Action> {
        for _ in 0..1000 {
            self.now = self.now.max(self.core.next_deadline());
            let actions = self.step(Event::Tick);
            if !actions.is_empty() {
                return actions;
            }
        }
        panic!("it does nothing any more");
    }

    /// Advances time until the replica asks for votes or pre-votes.
    pub(super) fn wait_for_campaign(&mut self, pre_vote: bool) -> Vec<VoteRequest> {
        for _ in 0..100 {
            let found: Vec<VoteRequest> = votes(&self.wait())
                .into_iter()
                .filter(|vote| vote.pre_vote == pre_vote)
                .collect();
            if !found.is_empty() {
                return found;
            }
        }
        panic!("it does not ask for votes");
    }

    pub(super) fn vote(&mut self, from: i32, request: &VoteRequest, granted: bool) -> Vec<Action> {
        let response = Response::Vote(VoteResponse {
            view: LeaderView {
                epoch: request.epoch,
                leader: None,
                endpoint: None,
                log: Holding::Unknown,
            },
            refusal: None,
            granted,
        });
        self.step(Event::Answered {
            from: BrokerId(from),
            request: Request::Vote(request.clone()),
            response,
        })
    }

    /// Makes it the leader, with the vote of one other replica.
    pub(super) fn elect(&mut self, other: i32) {
        let asked = self.wait_for_campaign(true);
        let actions = self.vote(other, &asked[0], true);
        let asked = votes(&actions);
        assert!(!asked[0].pre_vote);
        self.vote(other, &asked[0], true);
        assert!(self.core.is_leader());
    }

    pub(super) fn fetch(&mut self, from: i32, at: i32, offset: i64, last: i32) -> Vec<Action> {
        self.ask(Request::Fetch(FetchRequest {
            last_crc: None,
            epoch: epoch(at),
            replica: key(from),
            offset: Offset(offset),
            last_epoch: epoch(last),
            high_watermark: Offset(0),
            number: 0,
            is_newcomer: false,
        }))
    }

    pub(super) fn written(&mut self) {
        for write in 1..10 {
            self.step(Event::Written { write });
        }
    }

    pub(super) fn follow(&mut self, at: i32, leader: i32) -> FetchRequest {
        let actions = self.ask(Request::BeginQuorumEpoch(BeginQuorumEpoch {
            epoch: epoch(at),
            leader: BrokerId(leader),
            endpoint: None,
            voter: None,
        }));
        fetches(&actions).pop().expect("it fetches")
    }

    pub(super) fn answer_fetch(
        &mut self,
        from: i32,
        request: FetchRequest,
        outcome: FetchOutcome,
    ) -> Vec<Action> {
        let response = Response::Fetch(FetchResponse {
            view: LeaderView {
                epoch: request.epoch,
                leader: Some(BrokerId(from)),
                endpoint: None,
                log: Holding::Unknown,
            },
            high_watermark: Offset(0),
            outcome,
        });
        self.step(Event::Answered {
            from: BrokerId(from),
            request: Request::Fetch(request),
            response,
        })
    }

    pub(super) fn change(&mut self, change: VoterChange) -> Option<Result<(), ChangeError>> {
        let id = RequestId(2);
        let actions = self.step(Event::Change { id, change });
        actions.into_iter().find_map(|action| match action {
            Action::AnswerChange { result, .. } => Some(result),
            _ => None,
        })
    }
}

pub(super) fn votes(actions: &[Action]) -> Vec<VoteRequest> {
    let asks = actions.iter().filter_map(|action| match action {
        Action::Ask {
            request: Request::Vote(vote),
            ..
        } => Some(vote.clone()),
        _ => None,
    });
    asks.collect()
}

pub(super) fn fetches(actions: &[Action]) -> Vec<FetchRequest> {
    let asks = actions.iter().filter_map(|action| match action {
        Action::Ask {
            request: Request::Fetch(fetch),
            ..
        } => Some(fetch.clone()),
        _ => None,
    });
    asks.collect()
}

pub(super) fn granted(actions: &[Action]) -> bool {
    actions
        .iter()
        .any(|action| matches!(action, Action::Answer { response: Response::Vote(vote), .. } if vote.granted))
}

pub(super) fn vote_of(id: i32, at: i32, last: i32, end: i64, pre_vote: bool) -> Request {
    Request::Vote(VoteRequest {
        epoch: epoch(at),
        candidate: key(id),
        voter: None,
        last_epoch: epoch(last),
        end_offset: Offset(end),
        pre_vote,
    })
}
