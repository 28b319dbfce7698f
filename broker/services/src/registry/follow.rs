//! The task that feeds the copy from the leader of `_schemas-0`, whether this broker has a replica or not.

use std::rc::Rc;
use std::time::Duration;

use net::registry::ReadRequest;
use reactor::Instant;
use registry::TOPIC;
use shard::schemas_log::WAIT_MAX;
use types::Backoff;

use super::copy::LogCopy;
use super::error::RegistryError;
use super::host::Host;
use super::link::Link;

/// Pause after a failed read. A new leader ends it.
const BACKOFF: Backoff = Backoff::from_millis(10, 500);
/// An image wakes the task. This is for the wake-up that a full mailbox has dropped.
const IMAGE_POLL: Duration = Duration::from_secs(1);
/// A shorter outage belongs to any election, and gets no line in the log.
const QUIET_TIME: Duration = Duration::from_secs(10);

pub async fn run(host: Rc<Host>) {
    let link = Link::default();
    let (mut backoff, mut outage) = (BACKOFF, Outage::default());
    host.publish();
    loop {
        let leader = host.leader().ok();
        let error = step(&host, &link).await.err();
        host.follow_error.replace(error.clone());
        let Some(error) = error else {
            (backoff, outage) = (BACKOFF, Outage::default());
            continue;
        };
        outage.report(&error);
        host.wait_until(backoff.next_delay(), || host.leader().ok() != leader)
            .await;
    }
}

async fn step(host: &Host, link: &Link) -> Result<(), RegistryError> {
    let topic_id = host.topic_id();
    host.note_link();
    if host.copy.borrow().position().next.topic_id != topic_id.unwrap_or_default() {
        host.copy
            .replace(topic_id.map_or_else(LogCopy::default, LogCopy::empty));
        host.publish();
    }
    if topic_id.is_none() {
        host.wait_until(IMAGE_POLL, || host.topic_id().is_some()).await;
        return Ok(());
    }
    let leader = host.leader()?;
    let (position, was_loaded) = {
        let copy = host.copy.borrow();
        (copy.position(), copy.is_loaded())
    };
    // Shard 0 may have replaced the image since the comparison above.
    if position.next.topic_id != leader.topic_id {
        return Ok(());
    }
    let request = ReadRequest {
        position,
        is_loaded: was_loaded,
        wants_records: true,
        wait_ms: if was_loaded {
            WAIT_MAX.as_millis() as i32
        } else {
            0
        },
    };
    let chunk = match host.read_at(leader, link, request).await {
        Err(RegistryError::Damaged) if !was_loaded => {
            host.copy.borrow_mut().end_load();
            host.publish();
            return Err(RegistryError::Damaged);
        }
        chunk => chunk?,
    };
    if chunk.restarts {
        let offset = position.next.offset.0;
        tracing::warn!(
            topic = TOPIC,
            offset,
            "the log was truncated or compacted past the copy: loading the schemas again"
        );
    }
    host.copy.borrow_mut().apply(&chunk);
    if chunk.restarts || chunk.position != position || !was_loaded {
        host.publish();
    }
    let status = host.copy.borrow().status();
    if status.is_loaded && (chunk.restarts || !was_loaded) {
        let counts = status.counts;
        tracing::info!(
            subjects = counts.subjects,
            versions = counts.versions,
            skipped = counts.unreadable_records,
            "schemas loaded"
        );
        if let Err(error) = host.check_retention() {
            tracing::error!(reason = %error, "the schema registry accepts no changes");
        }
    }
    Ok(())
}

impl Host {
    /// Passes a change of the copy on. The shards get the ids before any request that waits for them is answered.
    fn publish(&self) {
        let copy = self.copy.borrow();
        if copy.is_loaded() {
            self.handle.ids().publish(copy.known());
        }
        self.handle.set_status(copy.status());
        self.changed.notify_waiters();
    }
}

/// A run of failed reads. It gets one line in the log.
#[derive(Default)]
struct Outage {
    since: Option<Instant>,
    is_reported: bool,
}

impl Outage {
    fn report(&mut self, error: &RegistryError) {
        let now = reactor::now();
        let is_long = now.saturating_since(*self.since.get_or_insert(now)) >= QUIET_TIME;
        if !self.is_reported && (is_long || !error.may_pass()) {
            self.is_reported = true;
            tracing::warn!(reason = %error, "the schema registry cannot read its topic");
        }
    }
}
