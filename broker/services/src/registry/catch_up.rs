//! Shows that the copy has every record that was committed before a request arrived.
//!
//! Timeline otherwise: a producer registers a schema at one broker and sends a record. A consumer asks another broker for the id a
//! millisecond later, gets 404, and stops.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use net::registry::{LogMark, ReadRequest};
use reactor::sync::Budget;

use super::error::RegistryError;
use super::host::Host;
use super::link::Link;

/// After this time the leader is asked again: another one may have a shorter log.
const COPY_TIMEOUT: Duration = Duration::from_secs(1);

/// Questions for the end of the log. One is in flight at a time, and its answer serves all requests that arrived before it was sent.
pub struct Probes {
    turn: Budget,
    link: Link,
    sent_count: Cell<u64>,
    /// The number of the last answered probe, and its answer.
    last: RefCell<(u64, Result<LogMark, RegistryError>)>,
}

impl Default for Probes {
    fn default() -> Probes {
        Probes {
            turn: Budget::new(1),
            link: Link::default(),
            sent_count: Cell::new(0),
            last: RefCell::new((0, Err(RegistryError::Behind))),
        }
    }
}

impl Host {
    /// One attempt: see [`Host::persist`].
    pub async fn catch_up(&self) -> Result<(), RegistryError> {
        let end = self.committed_end().await?;
        self.reach(end).await
    }

    /// Waits a moment for the copy to reach `mark`.
    pub async fn reach(&self, mark: LogMark) -> Result<(), RegistryError> {
        // The mark of a topic that does not exist has no id. Any later state will do.
        let has_reached =
            || self.copy.borrow().has_reached(mark) || (mark.topic_id.is_nil() && self.is_copy_usable());
        match self.wait_until(COPY_TIMEOUT, has_reached).await {
            true => Ok(()),
            false => Err(self
                .follow_error
                .borrow()
                .clone()
                .unwrap_or(RegistryError::Behind)),
        }
    }

    async fn committed_end(&self) -> Result<LogMark, RegistryError> {
        let probes = &self.probes;
        let sent_before = probes.sent_count.get();
        let _turn = probes.turn.reserve(1).await;
        if probes.last.borrow().0 <= sent_before {
            let number = probes.sent_count.get() + 1;
            probes.sent_count.set(number);
            let end = Box::pin(self.probe()).await;
            *probes.last.borrow_mut() = (number, end);
        }
        probes.last.borrow().1.clone()
    }

    async fn probe(&self) -> Result<LogMark, RegistryError> {
        if self.topic_id().is_none() && self.is_topic_absent().await? {
            return Ok(LogMark::default());
        }
        let leader = self.leader()?;
        let position = self.copy.borrow().position();
        if position.next.topic_id != leader.topic_id {
            return Err(RegistryError::Behind);
        }
        let request = ReadRequest {
            position,
            is_loaded: false,
            wants_records: false,
            wait_ms: 0,
        };
        let chunk = self.read_at(leader, &self.probes.link, request).await?;
        if chunk.restarts {
            return Err(RegistryError::Behind);
        }
        Ok(LogMark {
            topic_id: leader.topic_id,
            offset: chunk.stable_end.ok_or(RegistryError::Unsettled)?,
        })
    }
}
