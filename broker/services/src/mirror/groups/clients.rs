//! Several clients of this cluster. A broker answers the commits of one connection one after the other, and each waits for an fsync.

use std::cell::{Cell, RefCell};

use client::{AskError, Cluster, Commits, GroupType};
use kafka_protocol::messages::MetadataRequest;
use reactor::join_all;

/// With 5 ms for a commit, this stores about 3,000 groups in a second. A client connects to a broker when it first needs it.
const CLIENT_COUNT: usize = 16;

pub struct ClientPool(Vec<PooledClient>);

pub struct PooledClient {
    pub cluster: Cluster,
    /// The coordinator that has not answered a commit yet.
    committing_at: Cell<Option<i32>>,
}

impl ClientPool {
    pub fn beside(local: &Cluster) -> ClientPool {
        let clients = (0..CLIENT_COUNT).map(|_| PooledClient {
            cluster: local.beside(local.timeout()),
            committing_at: Cell::new(None),
        });
        ClientPool(clients.collect())
    }

    pub fn first(&self) -> &PooledClient {
        &self.0[0]
    }

    /// Gives each item to the next free client.
    pub async fn for_each<T>(&self, items: Vec<T>, work: impl AsyncFn(&PooledClient, T)) {
        let items = RefCell::new(items.into_iter());
        let next = || items.borrow_mut().next();
        let (next, work) = (&next, &work);
        let clients = self.0.iter().map(|client| async move {
            while let Some(item) = next() {
                work(client, item).await;
            }
        });
        join_all(clients).await;
    }

    /// Waits for the commits of dropped futures. A connection answers in order, so any later response shows that they have ended.
    pub async fn settle(&self) {
        let request = &MetadataRequest::default().with_topics(Some(Vec::new()));
        let clients = self.0.iter().map(|client| async move {
            if let Some(coordinator) = client.committing_at.take() {
                let _broker_may_be_down = client.cluster.ask_broker_briefly(coordinator, request).await;
            }
        });
        join_all(clients).await;
    }
}

impl PooledClient {
    pub async fn commit(
        &self,
        coordinator: i32,
        kind: GroupType,
        group: &str,
        commits: &Commits,
        expected: Option<&Commits>,
    ) -> Result<(), AskError> {
        self.committing_at.set(Some(coordinator));
        let stored = self
            .cluster
            .store_commits(coordinator, kind, group, commits, expected)
            .await;
        self.committing_at.set(None);
        stored
    }
}
