//! A quorum of one, and of three over an in-memory network. Failures and restarts of replicas have their own
//! tests beside the code.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::quorum::{Timers, VoterSet};
use metadata::store::StoreConfig;
use metadata::store::kraft::{Cut, LocalNetwork, QuorumConfig, QuorumMetaLog};
use tempfile::TempDir;

use crate::contention::duel;
use crate::suite;
use crate::test_store::{Election, TestStore, member, run};

fn port(id: i32) -> u16 {
    9000 + u16::try_from(id).expect("an id")
}

/// Voters, each with its own directory.
struct Voters {
    dirs: Vec<TempDir>,
    voters: VoterSet,
    cut: Cut,
    timers: Timers,
    /// The last voter, unless a test has opened it: with one of three silent, the other two need it to elect
    /// a leader.
    witness: RefCell<Option<QuorumMetaLog>>,
}

impl Voters {
    fn new(count: i32, cut: Cut) -> Voters {
        LocalNetwork::forget();
        let names: Vec<String> = (1..=count)
            .map(|id| format!("{id}@localhost:{}", port(id)))
            .collect();
        Voters {
            dirs: names.iter().map(|_| tempfile::tempdir().expect("dir")).collect(),
            voters: VoterSet::parse(&names.join(",")).expect("voters"),
            cut,
            timers: Timers::default(),
            witness: RefCell::new(None),
        }
    }

    /// The leader stays although the machine hangs for a while. A test that needs a new leader waits that
    /// much longer.
    fn with_long_fetch_timeout(mut self) -> Voters {
        self.timers.fetch = Duration::from_secs(3);
        self
    }

    fn config(&self, id: i32) -> QuorumConfig {
        QuorumConfig {
            dir: self.dirs[id as usize - 1].path().to_owned(),
            voters: self.voters.clone(),
            has_records: false,
            timers: self.timers.clone(),
            network: Arc::new(LocalNetwork::at(port(id))),
        }
    }

    fn test_store(self) -> TestStore {
        let own = Rc::new(self);
        let voters = Rc::clone(&own);
        let test_store = TestStore::new(own.dirs.len(), move |id| StoreConfig::Quorum(voters.config(id)));
        if own.dirs.len() > 1 {
            test_store.elected(own)
        } else {
            test_store
        }
    }
}

impl Election for Voters {
    fn prepare(&self, id: i32) {
        let last = self.dirs.len() as i32;
        let mut witness = self.witness.borrow_mut();
        if id == last {
            *witness = None;
        } else if witness.is_none() {
            let opened = QuorumMetaLog::open(&self.config(last), &member(last, 0));
            *witness = Some(opened.expect("opens").0);
        }
    }

    fn silence(&self, id: Option<i32>) {
        LocalNetwork::cut(id.map(|id| (port(id), self.cut)));
    }
}

#[test]
fn a_quorum_of_one_keeps_the_contract() {
    run(suite::one_member(&Voters::new(1, Cut::Refused).test_store()));
}

#[test]
fn a_quorum_of_three_keeps_the_contract() {
    // A refused connection proves that a member is dead. A silent member may return at any moment, and
    // believe that it leads.
    for cut in [Cut::Refused, Cut::Silent] {
        run(suite::two_members(
            &Voters::new(3, cut).with_long_fetch_timeout().test_store(),
        ));
    }
}

#[test]
fn answers_of_contending_quorum_leaders_are_true() {
    // An isolated leader appends to its own log for a while. None of these records may be acknowledged, or
    // appear later.
    for (cut, with_snapshots) in [(Cut::Refused, false), (Cut::Silent, true)] {
        run(duel(&Voters::new(3, cut).test_store(), 3, 60, with_snapshots));
    }
}
