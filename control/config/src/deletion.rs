//! The topic settings that affect the deletion of a topic or of its records.

use super::remote_topic::Restored;
use super::topic::CleanupPolicy;

pub const DELETE_PROTECTION: &str = "ringlog.delete.protection";

/// Separate from the other settings, because the controller reads only those that all brokers register.
#[derive(Clone, Debug, PartialEq)]
pub struct DeletionConfig {
    /// Whether no request may delete the topic or its records.
    pub is_protected: bool,
    pub cleanup_policy: CleanupPolicy,
    /// `None`: no limit.
    pub retention_ms: Option<u64>,
    /// `None`: no limit.
    pub retention_bytes: Option<u64>,
    pub is_tiered: bool,
    /// Whether the topic is tiered or has a backup, if the brokers have a bucket.
    pub is_uploaded: bool,
    pub restored: Option<Restored>,
}

impl DeletionConfig {
    /// Whether these settings delete records that those of `before` keep.
    pub fn deletes_more_than(&self, before: &DeletionConfig) -> bool {
        let limits = |config: &DeletionConfig| {
            let limits = [config.retention_ms, config.retention_bytes];
            limits.map(|limit| limit.filter(|_| config.cleanup_policy.delete).unwrap_or(u64::MAX))
        };
        limits(self)
            .into_iter()
            .zip(limits(before))
            .any(|(new, old)| new < old)
            || (self.cleanup_policy.compact && !before.cleanup_policy.compact)
            || (before.is_tiered && !self.is_tiered)
    }
}
