//! Several clients of this cluster. A broker answers the commits of one connection one after the other, and each waits for an fsync.

use std::cell::{Cell, RefCell};

use client::{AskError, Cluster, Commits, GroupType};
use kafka_protocol::messages::MetadataRequest;
use net::client::ClientOptions;
use reactor::join_all;

/// With 5 ms for a commit, this stores about 3,000 groups in a second. A lane connects to a broker when it first needs it.
const LANE_COUNT: usize = 16;

pub struct Lanes(Vec<Lane>);

pub struct Lane {
    pub cluster: Cluster,
    /// The coordinator that has not answered a commit yet.
    committing_at: Cell<Option<i32>>,
}

impl Lanes {
    pub fn beside(local: &Cluster) -> Lanes {
        let lanes = (0..LANE_COUNT).map(|_| Lane {
            cluster: local.beside(local.timeout(), ClientOptions::default().answer_bytes_max),
            committing_at: Cell::new(None),
        });
        Lanes(lanes.collect())
    }

    pub fn first(&self) -> &Lane {
        &self.0[0]
    }

    /// Gives each item to the next free lane.
    pub async fn for_each<T>(&self, items: Vec<T>, work: impl AsyncFn(&Lane, T)) {
        let items = RefCell::new(items.into_iter());
        let next = || items.borrow_mut().next();
        let (next, work) = (&next, &work);
        let lanes = self.0.iter().map(|lane| async move {
            while let Some(item) = next() {
                work(lane, item).await;
            }
        });
        join_all(lanes).await;
    }

    /// Waits for the commits of dropped futures. A connection answers in order, so any later response shows that they have ended.
    pub async fn settle(&self) {
        let request = &MetadataRequest::default().with_topics(Some(Vec::new()));
        let lanes = self.0.iter().map(|lane| async move {
            if let Some(coordinator) = lane.committing_at.take() {
                let _broker_may_be_down = lane.cluster.ask_broker_briefly(coordinator, request).await;
            }
        });
        join_all(lanes).await;
    }
}

impl Lane {
    pub async fn commit(
        &self,
        coordinator: i32,
        kind: GroupType,
        group: &str,
        commits: &Commits,
    ) -> Result<(), AskError> {
        self.committing_at.set(Some(coordinator));
        let stored = self
            .cluster
            .store_commits(coordinator, kind, group, commits)
            .await;
        self.committing_at.set(None);
        stored
    }
}
