//! `ringlog.delete.protection`: no request deletes such a topic, or changes configs so that it keeps fewer records. The leaders of its
//! partitions reject DeleteRecords.

use config::{DELETE_PROTECTION, DeletionConfig, Overrides, Write};
use types::ErrorCode;

use super::decider::Controller;
use super::error::ApiError;
use crate::image::{ClusterImage, ConfigResource, ResourceKind};

static NONE: Overrides = Overrides::new();

impl Controller {
    /// The topic of a running schema registry is protected unless it has a value of its own.
    pub(super) fn check_deletion(&self, topic: &str, image: &ClusterImage) -> Result<(), ApiError> {
        let own = configs(image, &ConfigResource::topic(topic));
        let why = if self.is_schemas_topic(topic, image) && !own.contains_key(DELETE_PROTECTION) {
            "The topic holds all schemas of the schema registry"
        } else if self.with_config_view(image, |view| view.deletion(own).is_protected) {
            "The topic is protected"
        } else {
            return Ok(());
        };
        // Many clients show only the name of the code, and this one is the clearest.
        Err(ApiError::new(
            ErrorCode::TopicDeletionDisabled,
            format!("{why}: set its property {DELETE_PROTECTION} to false before you delete it."),
        ))
    }

    /// Checks a change of a topic's configs, or of those that topics inherit.
    ///
    /// The protection before the change counts. AlterConfigs removes all configs that it does not name, and so also the protection.
    pub(super) fn check_kept_records(
        &self,
        resource: &ConfigResource,
        writes: &[Write],
        image: &ClusterImage,
    ) -> Result<(), ApiError> {
        let current = configs(image, resource);
        let mut next = current.clone();
        for Write { name, value } in writes {
            match value {
                Some(value) => next.insert(name.clone(), value.clone()),
                None => next.remove(name),
            };
        }
        if resource.kind == ResourceKind::Topic {
            return self.with_config_view(image, |view| {
                check(&resource.name, &view.deletion(current), &view.deletion(&next))
            });
        }
        if resource.kind != ResourceKind::Broker {
            return Ok(());
        }
        let settings = self.settings(image);
        let all_brokers = configs(image, &ConfigResource::all_brokers());
        let [before, after] = [current, &next].map(|changed| match resource.name.is_empty() {
            true => settings.config.view(changed, &NONE),
            false => settings.config.view(all_brokers, changed),
        });
        if before.deletion(&NONE) == after.deletion(&NONE) {
            return Ok(());
        }
        image.topics().try_for_each(|topic| {
            let own = configs(image, &ConfigResource::topic(&topic.name));
            check(&topic.name, &before.deletion(own), &after.deletion(own))
        })
    }
}

fn configs<'a>(image: &'a ClusterImage, resource: &ConfigResource) -> &'a Overrides {
    image.config(resource).map_or(&NONE, |configs| configs)
}

fn check(topic: &str, before: &DeletionConfig, after: &DeletionConfig) -> Result<(), ApiError> {
    if !before.is_protected || !after.deletes_more_than(before) {
        return Ok(());
    }
    let why = format!(
        "The topic {topic} is protected, and would keep fewer records: set its property {DELETE_PROTECTION} to false first."
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, why))
}
