//! Copies the source's client quotas, in the steps of [`SettingsPlan`].

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use client::Cluster;
use config::MirrorLink;
use metadata::client_quota::{CONNECTION_CREATION_RATE, QuotaKey};
use metadata::controller::{AlterClientQuotas, ApiError, QuotaAlteration, Request, Response, mirror_notes};
use metadata::image::ClusterImage;
use mirror::access::{QUOTA_NOTES, Quotas, SettingId, SettingsPlan};
use mirror::{Omission, listed};
use shard::Router;
use types::{ErrorCode, LeanCollect, LeanSort};

use super::AccessOutcome;
use super::rejection::{reason, rejected};
use crate::mirror::local;

/// Quotas in one request. A guess, far below the controller's limit.
const CHANGES_PER_REQUEST: usize = 1_000;

pub(super) async fn sync(
    main: &Rc<Router>,
    source: &Cluster,
    link: &MirrorLink,
    outcome: &mut AccessOutcome,
) {
    let Some(wanted) = read(source, link, outcome).await else {
        return;
    };
    // The image is read after the wait for the source, so that it has what an operator has set meanwhile.
    let Some(image) = local::image(main).await else {
        outcome.is_complete = false;
        return;
    };
    let plan = plan(&image, link, &wanted, &mut outcome.omissions);
    if let Err(error) = apply(main, link, plan, &mut outcome.omissions).await {
        outcome.fail(rejected("the source's quotas", &error));
    }
}

/// The source's quotas that this cluster knows. `None`: the link's quotas stay as they are.
pub(super) async fn read(source: &Cluster, link: &MirrorLink, outcome: &mut AccessOutcome) -> Option<Quotas> {
    if link.skips_quotas {
        return None;
    }
    let all = match source.quotas(&BTreeMap::new()).await {
        Ok(all) => all,
        // The same right shows the brokers' configs, and hosted services do not grant it. That must not hold up a promotion.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
            let reason = "The link may not list them. On the source, allow its principal DESCRIBE_CONFIGS on the cluster.";
            outcome.omissions.push(Omission::of_link("quotas", reason));
            return None;
        }
        Err(error) => {
            outcome.fail_to_list_quotas(&error);
            return None;
        }
    };
    let (mut known, mut unknown) = (Quotas::new(), Vec::new());
    for quota in all {
        let id = SettingId {
            entity: quota.entity,
            key: quota.key,
        };
        let is_known = id.key == CONNECTION_CREATION_RATE || QuotaKey::parse(&id.key).is_some();
        // The controller accepts all quotas of an entity or none.
        if is_known && quota.value.is_finite() && quota.value > 0.0 {
            known.insert(id, quota.value);
        } else {
            unknown.push(id);
        }
    }
    let reason = "This cluster does not know the key, or the value is not above 0.";
    outcome.omissions.extend(omission(&unknown, reason));
    Some(known)
}

pub(super) fn plan(
    image: &ClusterImage,
    link: &MirrorLink,
    wanted: &Quotas,
    omissions: &mut Vec<Omission>,
) -> SettingsPlan {
    let notes = mirror_notes(image, &link.name, QUOTA_NOTES);
    let noted =
        notes.filter_map(|(key, value)| Some((SettingId::from_note(key)?, value.parse::<f64>().ok()?)));
    let plan = SettingsPlan::new(wanted, &present(image), &noted.lean_collect());
    let reason = "Another value was set here, and the link never overwrites it. After `ringlog quota remove`, the source's value follows.";
    omissions.extend(omission(&plan.conflicts, reason));
    plan
}

pub(super) fn present(image: &ClusterImage) -> Quotas {
    let present = image.client_quota_records().map(|quota| {
        let parts = quota.entity.iter();
        let parts = parts.map(|part| (part.entity_type.clone(), part.entity_name.clone()));
        let id = SettingId {
            entity: parts.lean_collect(),
            key: quota.key.clone(),
        };
        (id, quota.value)
    });
    present.lean_collect()
}

async fn apply(
    main: &Rc<Router>,
    link: &MirrorLink,
    mut plan: SettingsPlan,
    omissions: &mut Vec<Omission>,
) -> Result<(), ApiError> {
    note(main, link, &plan.claims).await?;
    let mut refusals: BTreeMap<String, Vec<SettingId>> = BTreeMap::new();
    // A request may name an entity only once.
    plan.changes.lean_sort_by(|one, other| one.0.cmp(&other.0));
    for changes in plan.changes.chunks(CHANGES_PER_REQUEST) {
        let by_entity = || changes.chunk_by(|one, next| one.0.entity == next.0.entity);
        let entries = by_entity().map(|same| QuotaAlteration {
            entity: same[0].0.entity.clone().into_iter().collect(),
            changes: same.iter().map(|(id, value)| (id.key.clone(), *value)).collect(),
        });
        let request = Request::AlterClientQuotas(AlterClientQuotas {
            entries: entries.collect(),
            validate_only: false,
        });
        let Response::AlterClientQuotas(results) = local::control(main, request).await? else {
            return Err(ApiError::of(ErrorCode::UnknownServerError));
        };
        for (same, result) in by_entity().zip(results) {
            if let Err(error) = result {
                let refused = refusals.entry(reason(&error).to_owned()).or_default();
                refused.extend(same.iter().map(|(id, _)| id.clone()));
            }
        }
    }
    let refused: BTreeSet<&SettingId> = refusals.values().flatten().lean_collect();
    plan.notes.retain(|(id, _)| !refused.contains(id));
    for (why, ids) in &refusals {
        omissions.extend(omission(ids, &format!("This cluster rejects them: {why}.")));
    }
    note(main, link, &plan.notes).await
}

async fn note(
    main: &Rc<Router>,
    link: &MirrorLink,
    notes: &[(SettingId, Option<f64>)],
) -> Result<(), ApiError> {
    let notes = notes
        .iter()
        .map(|(id, value)| (id.to_note(QUOTA_NOTES), value.map(|value| value.to_string())));
    local::set_notes(main, link, &Vec::from_iter(notes)).await
}

fn omission(ids: &[SettingId], reason: &str) -> Option<Omission> {
    (!ids.is_empty()).then(|| Omission::of_link(format!("the quotas {}", listed(ids)), reason))
}
