//! Copies the configs of the groups that have not moved, in the steps of [`SettingsPlan`]. A value that an operator has set here stays.

use std::collections::{BTreeMap, BTreeSet};

use client::{AskError, Cluster, GroupListing, refused, text};
use config::{MirrorSelection, Owner};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::{DescribeConfigsRequest, ListConfigResourcesRequest};
use metadata::controller::{
    ApiError, IncrementalAlterConfigs, IncrementalAlterConfigsResource, IncrementalOperation, Request,
    Response, mirror_notes,
};
use metadata::image::{ClusterImage, ResourceKind};
use mirror::Omission;
use mirror::access::{SettingId, SettingsPlan};
use types::LeanCollect;

use super::outcome::{OMISSIONS_MAX, local_problem};
use super::round::Round;
use crate::mirror::local;

/// Configs follow every 30 s, and offsets every 3 s.
const ROUNDS_PER_COPY: u32 = 10;
/// A response lists all configs of each group, with the defaults: about 300 KB.
const GROUPS_PER_REQUEST: usize = 200;
/// The version of ListConfigResources that lists groups (KIP-1142).
const LISTS_GROUPS_SINCE: i16 = 1;
/// `DYNAMIC_GROUP_CONFIG` in DescribeConfigs.
const SET_ON_GROUP: i8 = 8;
/// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
/// The prefix of the notes, and the entity type in their keys. Both are a data format.
const NOTES: &str = "config.";
const GROUP: &str = "group";

#[derive(Default)]
pub struct ConfigCopier {
    rounds_to_skip: u32,
    /// The sum over the marks at the last copy. It changes when a promotion begins.
    generations: u64,
    omissions: Vec<Omission>,
}

type Configs = BTreeMap<SettingId, String>;

impl ConfigCopier {
    pub async fn copy_if_due(
        &mut self,
        round: &Round<'_>,
        source: &Cluster,
        listing: &GroupListing,
        moved: &BTreeSet<String>,
    ) {
        let marks = || round.targets.values().map(|target| &target.mark);
        if !marks().any(|mark| mark.phase.is_read_only()) {
            return;
        }
        let generations = marks().fold(0, |sum: u64, mark| sum.wrapping_add(mark.generation));
        if self.rounds_to_skip > 0 && generations == self.generations {
            self.rounds_to_skip -= 1;
        } else {
            let mut omissions = Vec::new();
            let has_ended = copy(round, source, listing, moved, &mut omissions).await;
            omissions.truncate(OMISSIONS_MAX);
            self.rounds_to_skip = if has_ended { ROUNDS_PER_COPY - 1 } else { 0 };
            (self.generations, self.omissions) = (generations, omissions);
        }
        for omission in &self.omissions {
            round.outcome().omit(omission.clone());
        }
    }
}

/// Returns false if the next round must try again.
async fn copy(
    round: &Round<'_>,
    source: &Cluster,
    listing: &GroupListing,
    moved: &BTreeSet<String>,
    omissions: &mut Vec<Omission>,
) -> bool {
    let notes = mirror_notes(&round.image, &round.link.name, NOTES);
    let mut noted: Configs = notes
        .filter_map(|(key, value)| Some((SettingId::from_note(key)?, value.to_owned())))
        .lean_collect();
    let mut groups: BTreeSet<String> = noted.keys().map(|id| group_of(id).to_owned()).lean_collect();
    groups.extend(configured(source, listing).await);
    groups.retain(|group| round.selection.has_group(group) && !moved.contains(group));
    let (mut wanted, mut described) = (Configs::new(), BTreeSet::new());
    for groups in Vec::from_iter(groups).chunks(GROUPS_PER_REQUEST) {
        match read(source, groups, &mut wanted, omissions).await {
            Ok(groups) => described.extend(groups),
            Err(error) => {
                round.outcome().fail_at_source(&error);
                return false;
            }
        }
    }
    noted.retain(|id, _| described.contains(group_of(id)));
    let applied = apply(
        round,
        SettingsPlan::new(&wanted, &present(&round.image), &noted),
        omissions,
    )
    .await;
    applied
        .inspect_err(|error| round.outcome().delay(local_problem(error)))
        .is_ok()
}

async fn apply(
    round: &Round<'_>,
    mut plan: SettingsPlan<String>,
    omissions: &mut Vec<Omission>,
) -> Result<(), ApiError> {
    let notes = |notes: Vec<(SettingId, Option<String>)>| {
        Vec::from_iter(notes.into_iter().map(|(id, value)| (id.to_note(NOTES), value)))
    };
    local::set_notes(round.main, round.link, &notes(plan.claims)).await?;
    // The controller rejects all changes of a group together, so each config gets its own request.
    plan.changes.sort_by(|one, other| one.0.key.cmp(&other.0.key));
    let by_name = plan.changes.chunk_by(|one, next| one.0.key == next.0.key);
    for changes in by_name.flat_map(|changes| changes.chunks(GROUPS_PER_REQUEST)) {
        let Response::IncrementalAlterConfigs(results) = local::control(round.main, request(changes)).await?
        else {
            return Err(crate::local::other_response());
        };
        for altered in results {
            if let Err(error) = altered.result {
                let (name, reason) = (
                    &changes[0].0.key,
                    error.message.unwrap_or_else(|| error.code.to_string()),
                );
                omissions.push(Omission::of_group(&altered.name, name, reason));
                plan.notes
                    .retain(|(id, _)| id.key != *name || group_of(id) != altered.name);
            }
        }
    }
    local::set_notes(round.main, round.link, &notes(plan.notes)).await
}

/// The notes with which the present configs of the selected groups follow the source.
pub fn adoption_notes(image: &ClusterImage, selection: &MirrorSelection) -> Vec<(String, Option<String>)> {
    let selected = present(image)
        .into_iter()
        .filter(|(id, _)| selection.has_group(group_of(id)));
    selected
        .map(|(id, value)| (id.to_note(NOTES), Some(value)))
        .collect()
}

fn present(image: &ClusterImage) -> Configs {
    let groups = image
        .configs()
        .filter(|(resource, _)| resource.kind == ResourceKind::Group);
    let configs = groups.flat_map(|(group, configs)| {
        configs
            .iter()
            .map(|(name, value)| (id_of(&group.name, name), value.clone()))
    });
    configs.lean_collect()
}

fn id_of(group: &str, name: &str) -> SettingId {
    SettingId {
        entity: BTreeMap::from([(GROUP.to_owned(), Some(group.to_owned()))]),
        key: name.to_owned(),
    }
}

fn group_of(id: &SettingId) -> &str {
    id.entity
        .get(GROUP)
        .and_then(Option::as_deref)
        .unwrap_or_default()
}

/// The groups that may have configs. A source that cannot list them has none for classic groups.
async fn configured(source: &Cluster, listing: &GroupListing) -> Vec<String> {
    let request = ListConfigResourcesRequest::default().with_resource_types(vec![ResourceKind::Group.id()]);
    if let Ok(client) = source.any().await
        && client
            .version_of::<ListConfigResourcesRequest>()
            .is_ok_and(|version| version >= LISTS_GROUPS_SINCE)
        && let Ok(answer) = source.ask_any(&request).await
        && answer.error_code == 0
    {
        let resources = answer.config_resources.iter();
        return resources
            .map(|resource| resource.resource_name.to_string())
            .collect();
    }
    let groups = listing.groups.values();
    let modern = groups.filter(|group| !group.kind.is_empty() && !group.kind.eq_ignore_ascii_case("classic"));
    modern.map(|group| group.id.clone()).collect()
}

/// Returns the groups that the source has described.
async fn read(
    source: &Cluster,
    groups: &[String],
    wanted: &mut Configs,
    omissions: &mut Vec<Omission>,
) -> Result<Vec<String>, AskError> {
    let resources = groups.iter().map(|group| {
        DescribeConfigsResource::default()
            .with_resource_type(ResourceKind::Group.id())
            .with_resource_name(text(group))
            .with_configuration_keys(None)
    });
    let request = DescribeConfigsRequest::default().with_resources(resources.collect());
    let mut described = Vec::new();
    for result in source.ask_any(&request).await?.results {
        let group = result.resource_name.to_string();
        if let Err(error) = refused(
            "DescribeConfigs",
            result.error_code,
            result.error_message.as_ref(),
        ) {
            omissions.push(Omission::of_group(
                &group,
                "the configs",
                format!("The source rejects {error}."),
            ));
            continue;
        }
        for entry in result
            .configs
            .iter()
            .filter(|entry| entry.config_source == SET_ON_GROUP)
        {
            let name = entry.name.to_string();
            if config::find(Owner::Group, &name).is_none() {
                omissions.push(Omission::of_group(&group, &name, "ringlog has no such config."));
            } else if let Some(value) = &entry.value {
                wanted.insert(id_of(&group, &name), value.to_string());
            }
        }
        described.push(group);
    }
    Ok(described)
}

fn request(changes: &[(SettingId, Option<String>)]) -> Request {
    let resources = changes.iter().map(|(id, value)| IncrementalAlterConfigsResource {
        resource_type: ResourceKind::Group.id(),
        name: group_of(id).to_owned(),
        operations: vec![IncrementalOperation {
            name: id.key.clone(),
            operation: if value.is_some() { SET } else { DELETE },
            value: value.clone(),
        }],
    });
    Request::IncrementalAlterConfigs(IncrementalAlterConfigs {
        resources: resources.collect(),
        validate_only: false,
    })
}
