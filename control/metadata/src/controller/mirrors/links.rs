//! Creates, changes and deletes links.

use config::MirrorLink;
use types::ErrorCode;

use super::draft::{Draft, invalid};
use super::feature;
use super::state::{self, ADOPTS_SETTINGS, LINKS, mirror_link, mirror_topics};
use crate::controller::decider::Context;
use crate::controller::error::ApiError;
use crate::image::ClusterImage;
use crate::record::Record;

/// A guess. Each link has tasks and connections on every shard.
const LINKS_MAX: usize = 100;

pub(super) fn create_link(
    context: &mut Context<'_>,
    name: &str,
    link: MirrorLink,
    image: &ClusterImage,
) -> Result<Vec<Record>, ApiError> {
    link.validate().map_err(invalid)?;
    if link.name != name {
        return Err(invalid("The command and its settings name different links."));
    }
    if link.source_cluster_id == image.cluster_id() {
        return Err(invalid("The source is this cluster."));
    }
    if let Some(existing) = mirror_link(image, name) {
        let repeated = MirrorLink {
            id: existing.id,
            is_paused: existing.is_paused,
            // The end of a drill sets it.
            is_failback: link.is_failback || existing.is_failback,
            ..link
        };
        if repeated == existing {
            return Ok(Vec::new());
        }
        let message = match existing.is_closed {
            true => format!("The link {name} exists, and is promoted. Delete it, or choose another name."),
            false => {
                format!("The link {name} exists with other settings. Change it with ringlog mirror alter.")
            }
        };
        return Err(ApiError::new(ErrorCode::DuplicateResource, message));
    }
    if state::entries(image, LINKS).count() >= LINKS_MAX {
        let message = format!("A cluster may have at most {LINKS_MAX} links.");
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    let mut records = feature::raise_level(context, image)?;
    let link = MirrorLink {
        id: context.new_id(),
        ..link
    };
    records.push(state::record(&state::link_entry(name), Some(link.to_json())));
    if link.is_failback {
        records.push(state::record(
            &state::note_entry(name, ADOPTS_SETTINGS),
            Some("true".to_owned()),
        ));
    }
    Ok(records)
}

impl Draft<'_> {
    pub(super) fn alter_link(&mut self, expected: &MirrorLink, link: MirrorLink) -> Result<(), ApiError> {
        let link = MirrorLink {
            name: self.link.name.clone(),
            id: self.link.id,
            source_cluster_id: self.link.source_cluster_id.clone(),
            ..link
        };
        if link == *self.link {
            return Ok(());
        }
        if expected != self.link {
            let message = format!(
                "Another command has changed the link {} meanwhile. Repeat this one.",
                link.name
            );
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        link.validate().map_err(invalid)?;
        self.set_link(&link);
        Ok(())
    }

    /// The marks of promoted topics stay, and so do the copied ACLs.
    pub(super) fn delete_link(&mut self) -> Result<(), ApiError> {
        let link = self.link;
        let mut read_only =
            mirror_topics(self.image, &link.name).filter(|(_, mark)| mark.phase.is_read_only());
        if let Some((first, _)) = read_only.next() {
            let message = format!(
                "The link {} has {} read-only topic(s), such as {}. Promote them, fail them over or delete them first.",
                link.name,
                1 + read_only.count(),
                first.name
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        if let Some((topic, _)) = mirror_topics(self.image, &link.name).find(|(_, mark)| mark.is_in_rollback)
        {
            let message = format!(
                "Topic {} is read-only since a rollback. Delete it, or run `ringlog mirror rollback {} --cancel` first.",
                topic.name, link.name
            );
            return Err(ApiError::new(ErrorCode::PolicyViolation, message));
        }
        self.lift_fences();
        self.remove_notes("");
        self.records
            .push(state::record(&state::link_entry(&link.name), None));
        Ok(())
    }
}
