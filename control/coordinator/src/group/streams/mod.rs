//! Groups of Kafka Streams applications (KIP-1071): the coordinator assigns tasks instead of partitions.
//!
//! A member brings the topology of its application. The coordinator finds out how many partitions each topic needs
//! ([`topology`]), lets the broker create what is missing, and spreads the tasks ([`assignor`]). Members move to their
//! targets as those of consumer groups do ([`super::consumer`]), with other rules about who has to wait ([`task`]).

mod assignor;
mod describe;
mod endpoints;
mod heartbeat;
pub(super) mod offsets;
mod progress;
mod settings;
pub(super) mod task;
pub(super) mod topology;

use std::sync::Arc;

use types::Backoff;

use crate::MonotonicMs;
use crate::group::consumer::subscription::TopicsVersion;
use crate::group::record::Topology;

pub use settings::StreamsGroupSettings;

pub(super) use describe::{describe, state_name};
pub(super) use heartbeat::heartbeat;

/// State of a streams group that the coordinator keeps in memory only.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory {
    /// The first assignment waits for more members.
    first_assignment_at: Option<MonotonicMs>,
    /// A member that wants to end the application.
    shutdown_by: Option<String>,
    topics: TopicCreation,
    progress: progress::Progress,
    /// The group's topology with its plan, which all heartbeats share.
    planned: Option<(TopicsVersion, Arc<(Topology, topology::Plan)>)>,
    endpoints: endpoints::Endpoints,
}

impl Memory {
    pub(super) fn forget_member(&mut self, id: &str) {
        self.progress.forget(id);
    }
}

/// When the broker tried to create topics of the application.
#[derive(Clone, Debug, Default)]
struct TopicCreation {
    tries: u32,
    next_at: Option<MonotonicMs>,
}

impl TopicCreation {
    /// A first failure is often over soon. Later ones have another reason, such as missing rights.
    const BACKOFF: Backoff = Backoff::from_millis(1_000, 64_000);

    /// Whether to try now.
    fn begin(&mut self, now: MonotonicMs) -> bool {
        if self.next_at.is_some_and(|at| now < at) {
            return false;
        }
        self.next_at = Some(now.after_ms(Self::BACKOFF.delay_at(self.tries).as_millis() as i64));
        self.tries += 1;
        true
    }

    /// Whether the topics may be there at the next heartbeat.
    fn is_new(&self) -> bool {
        self.tries <= 2
    }
}
