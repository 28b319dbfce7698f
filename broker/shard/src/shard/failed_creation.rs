//! Logs topics that could not be created on their first use. Their clients only see an unknown topic or a missing coordinator, and retry.

use metadata::controller::ApiError;
use node::audit::shortened;

use super::Shard;

/// A reason may quote an invalid name of any length.
const REASON_CHARS_MAX: usize = 400;

impl Shard {
    pub fn log_failed_creation(&self, topic: &str, error: &ApiError) {
        let omitted = |attempts| {
            tracing::warn!(
                attempts,
                "more automatic creations of topics failed in the last ten seconds"
            );
        };
        if self.node.failed_creations.admits(omitted) {
            let reason = format!("{:.REASON_CHARS_MAX$}", error.to_string());
            tracing::warn!(
                topic = shortened(topic),
                reason,
                "cannot create a topic automatically"
            );
        }
    }
}
