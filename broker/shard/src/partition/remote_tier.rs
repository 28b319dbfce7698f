//! The state of a partition's records in the bucket, as the leader and its followers know it.

use std::rc::Rc;

use bytes::Bytes;
use engine::format::RemotePart;
use engine::log::DiskFault;
use types::Offset;

use super::partition::Partition;

/// The tiered storage state that a leader sends to its followers in each answer, so that they need not ask the bucket.
///
/// The form is the local log start (i64), then [`RemotePart::encode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteTier {
    pub local_start: Offset,
    pub part: RemotePart,
}

impl RemoteTier {
    pub fn encode(&self) -> Bytes {
        [&self.local_start.0.to_be_bytes()[..], &self.part.encode()[..]]
            .concat()
            .into()
    }

    pub fn parse(bytes: &[u8]) -> Option<RemoteTier> {
        let (local_start, part) = bytes.split_first_chunk()?;
        Some(RemoteTier {
            local_start: Offset(i64::from_be_bytes(*local_start)),
            part: RemotePart::parse(part)?,
        })
    }

    /// The bucket has all records below this offset. The local log start counts too, because the leader may have lost its file.
    pub fn tiered_end(&self) -> Offset {
        self.part.end.max(self.local_start)
    }

    /// Whether the part has all records that the leader's disk lacks. Otherwise the leader has lost its file, and its followers know more.
    pub fn is_complete(&self, log_start: Offset) -> bool {
        self.part.end.max(log_start) >= self.local_start
    }

    /// Whether a follower that knows `known` must record this. Without objects on both sides, there is nothing to record.
    pub fn is_news_to(&self, known: Option<RemotePart>) -> bool {
        let has_objects = |part: RemotePart| part.segment_count > 0 || part.cleanup_at.is_some();
        (has_objects(self.part) || known.is_some_and(has_objects)) && known != Some(self.part)
    }
}

impl Partition {
    /// `None` if the topic is not tiered.
    pub fn remote_tier(&self) -> Option<RemoteTier> {
        self.config.borrow().remote.is_tiered.then(|| RemoteTier {
            local_start: self.log.local_start_offset(),
            part: self.log.remote_part().unwrap_or(RemotePart::empty(Offset::ZERO)),
        })
    }

    /// Records what a manifest has confirmed ([`engine::log::Log::confirm_remote`]), and tells the followers.
    pub async fn confirm_remote(&self, part: RemotePart) -> Result<(), DiskFault> {
        self.log.confirm_remote(part).await?;
        self.announce_remote_part();
        Ok(())
    }

    /// Makes the next responses to the followers carry the remote part, unless they know it.
    pub fn announce_remote_part(&self) {
        if self.log.remote_part().is_some() {
            for follower in &*self.followers.borrow() {
                follower.watermarks_changed(&self.id);
            }
        }
    }

    /// Records the leader's remote part, in a task that no fetch waits for.
    ///
    /// A lower tiered end replaces a higher one too. Timeline of the loss otherwise: tiered storage is switched off and on while this
    /// broker is down. It then deletes segments below the old tiered end, which the bucket no longer has.
    pub fn follow_remote_tier(self: &Rc<Partition>, tier: RemoteTier) {
        let is_running = self.unrecorded_part.get().is_some();
        if self.leads() || !self.config.borrow().remote.is_tiered {
            return;
        }
        if is_running || tier.is_news_to(self.log.remote_part()) {
            self.unrecorded_part.set(Some(tier.part));
        }
        if !is_running && self.unrecorded_part.get().is_some() {
            reactor::spawn(self.clone().record_remote_parts()).detach();
        }
    }

    /// Runs until the newest part is recorded. After a failure, the leader's next answer begins another attempt.
    async fn record_remote_parts(self: Rc<Partition>) {
        while let Some(part) = self.unrecorded_part.get() {
            // The replica may lead by now, and have a newer part from the manifest.
            if !self.leads()
                && let Err(error) = self.confirm_remote(part).await
            {
                tracing::debug!(topic = %self.topic, partition = self.id.partition.0, %error, "cannot record the leader's tiered end");
            }
            if self.unrecorded_part.get() == Some(part) {
                self.unrecorded_part.set(None);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tier(segment_count: u64, end: i64) -> RemoteTier {
        RemoteTier {
            local_start: Offset(3),
            part: RemotePart {
                segment_count,
                ..RemotePart::empty(Offset(end))
            },
        }
    }

    /// Breaks in production: a follower deletes its segments below an offset that the leader never sent.
    #[test]
    fn only_a_whole_field_counts() {
        let bytes = tier(2, 40).encode();
        assert_eq!(RemoteTier::parse(&bytes), Some(tier(2, 40)));
        assert!((0..bytes.len()).all(|cut| RemoteTier::parse(&bytes[..cut]).is_none()));
    }

    /// Breaks in production: a leader that has lost its file erases those of its followers, or they miss that tiered storage began again.
    #[test]
    fn a_part_counts_only_if_it_reaches_the_leaders_disk() {
        assert!(!tier(0, 0).is_complete(Offset(0)));
        assert!(tier(0, 0).is_complete(Offset(3)));
        assert!(tier(1, 3).is_complete(Offset(0)));
    }

    /// Breaks in production: each empty partition of a tiered topic opens its log and writes a file on every follower.
    #[test]
    fn a_bucket_without_segments_is_news_only_if_it_had_some() {
        assert!(!tier(0, 0).is_news_to(None));
        assert!(!tier(0, 9).is_news_to(Some(tier(0, 0).part)));
        assert!(!tier(2, 40).is_news_to(Some(tier(2, 40).part)));
        assert!(tier(2, 40).is_news_to(None));
        assert!(tier(0, 0).is_news_to(Some(tier(2, 40).part)));
    }
}
