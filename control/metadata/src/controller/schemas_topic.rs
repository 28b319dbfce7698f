//! Guards of the topic `_schemas`. While the schema registry is off, it is an ordinary topic, and may belong to another registry.

use config::{Overrides, Write};
use types::{ErrorCode, LeanCollect};

use super::decider::Controller;
use super::error::ApiError;
use super::internal_topics::InternalTopic;
use crate::image::ClusterImage;

impl Controller {
    pub(super) fn is_schemas_topic(&self, name: &str, image: &ClusterImage) -> bool {
        name == InternalTopic::SCHEMAS && self.settings(image).config.has_registry
    }

    /// Records of several partitions have no order, and ids need one.
    pub(super) fn check_schemas_partitions(
        &self,
        name: &str,
        count: usize,
        image: &ClusterImage,
    ) -> Result<(), ApiError> {
        if !self.is_schemas_topic(name, image) || count <= 1 {
            return Ok(());
        }
        let why = format!(
            "The topic {name} holds the state of the schema registry, and must have exactly one partition."
        );
        Err(ApiError::new(ErrorCode::InvalidPartitions, why))
    }

    /// Retention would delete schemas that records still name.
    pub(super) fn check_schemas_configs(
        &self,
        name: &str,
        configs: &Overrides,
        image: &ClusterImage,
    ) -> Result<(), ApiError> {
        let deletes = || self.with_config_view(image, |view| view.deletion(configs).cleanup_policy.delete);
        if !self.is_schemas_topic(name, image) || !deletes() {
            return Ok(());
        }
        let why = format!(
            "The topic {name} holds the state of the schema registry, and needs cleanup.policy=compact."
        );
        Err(ApiError::new(ErrorCode::InvalidConfig, why))
    }

    /// Checks only a change of the policy, so that the other configs of a topic that came with retention can be changed.
    pub(super) fn check_schemas_writes(
        &self,
        name: &str,
        writes: &[Write],
        image: &ClusterImage,
    ) -> Result<(), ApiError> {
        let Some(write) = writes.iter().find(|write| write.name == "cleanup.policy") else {
            return Ok(());
        };
        let policy = write.value.clone().map(|value| (write.name.clone(), value));
        self.check_schemas_configs(name, &policy.into_iter().lean_collect(), image)
    }
}
