//! One fetch of a scan. It never waits at the broker, and keeps to the pace of all readers.

use std::time::Duration;

use client::{AskError, Cluster, FetchConfig, FetchedBatches, Isolation, Position, Wanted};
use reactor::Task;

use super::connections::{ANSWER_BYTES_MAX, Connections};
use super::lane::FETCH_BYTES;
use crate::pages::records::turns;

#[derive(Clone)]
pub struct Request {
    pub topic: String,
    pub leader: Option<i32>,
    pub isolation: Isolation,
    /// With the limit of each. Never empty.
    pub positions: Vec<(Position, usize)>,
}

/// A request on its way. Dropping it gives up the answer.
pub struct Fetching {
    pub request: Request,
    pub task: Task<Result<Vec<FetchedBatches>, AskError>>,
}

impl Drop for Fetching {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Request {
    pub fn start(self, connections: &Connections) -> Fetching {
        let (cluster, asked) = (connections.0.clone(), self.clone());
        let task = reactor::spawn(async move { asked.send(&cluster).await });
        Fetching { request: self, task }
    }

    pub async fn send(&self, cluster: &Cluster) -> Result<Vec<FetchedBatches>, AskError> {
        let leader = self.leader.ok_or_else(|| AskError::NoLeader {
            topic: self.topic.clone(),
            partition: self.positions[0].0.partition,
        })?;
        let wanted = self.positions.iter().map(|(position, max_bytes)| Wanted {
            topic: &self.topic,
            position: *position,
            max_bytes: Some(*max_bytes as i32),
        });
        let config = FetchConfig {
            max_wait: Duration::ZERO,
            max_bytes: FETCH_BYTES as i32,
            ..FetchConfig::default()
        };
        turns::pace().await;
        let answer = client::fetch(cluster, leader, &Vec::from_iter(wanted), config, self.isolation).await?;
        let bytes: usize = answer.iter().map(|fetched| fetched.records.len()).sum();
        // One huge batch must not make all other readers pause.
        turns::count_fetched(bytes.min(ANSWER_BYTES_MAX));
        Ok(answer)
    }
}
