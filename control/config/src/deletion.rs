//! The topic settings that affect the deletion of a topic or of its records.

use super::remote_topic::Restored;
use super::topic::CleanupPolicy;

/// Separate from the other settings, because the controller reads only those that all brokers register.
#[derive(Clone, Debug, PartialEq)]
pub struct DeletionConfig {
    /// Whether the topic cannot be deleted.
    pub is_protected: bool,
    pub cleanup_policy: CleanupPolicy,
    pub restored: Option<Restored>,
}
