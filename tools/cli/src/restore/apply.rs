//! Carries out a plan.

use client::{AskError, Cluster, OffsetSpec, Offsets, retry};
use config::Restored;
use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::Bucket;

use super::plan::{Action, Mode, Plan, PlannedTopic};
use super::settings::Settings;
use super::topic::TOPICS_AT_ONCE;
use super::{deleted, fence};
use crate::CliError;

/// Clients of the old cluster remember leader epochs, and elections after the last upload are unknown. A guess.
const LEADER_EPOCH_MARGIN: i32 = 10_000;
/// More producer ids than a cluster gives out after its last backup. It leaves room for millions of restores.
const PRODUCER_ID_MARGIN: i64 = 1 << 40;

#[derive(Default)]
pub struct Outcome {
    pub restored_count: usize,
    pub empty_count: usize,
    pub kept_count: usize,
    /// Why some leaders do not serve yet.
    pub not_ready: Option<String>,
    pub settings: Settings,
    /// Why a drill has not brought back all that the bucket should have.
    pub drill_failures: Vec<String>,
}

pub async fn restore(
    cluster: &Cluster,
    bucket: &Bucket,
    plan: &Plan,
    own_id: &str,
) -> Result<Outcome, CliError> {
    let count = |is: fn(&Action) -> bool| plan.topics.iter().filter(|topic| is(&topic.action)).count();
    let mut outcome = Outcome {
        restored_count: count(|action| *action == Action::Restore),
        empty_count: count(|action| *action == Action::CreateEmpty),
        kept_count: count(|action| matches!(action, Action::Keep(_))),
        ..Outcome::default()
    };
    let metadata = &plan.source.metadata;
    if let Some(whole) = &plan.cluster {
        // With `allow.everyone.if.no.acl.found` or a wide ALLOW, a topic would be open until its ACLs arrive.
        if !whole.is_without_acls {
            outcome
                .settings
                .acls_of_resources(cluster, &metadata.acls)
                .await?;
        }
        if plan.mode == Mode::Real {
            fence::cluster(bucket, &plan.source.cluster_id, own_id).await?;
        }
        // Topics inherit from these.
        outcome.settings.configs(cluster, &metadata.configs).await?;
    }
    let producer_id = metadata.next_producer_id.saturating_add(PRODUCER_ID_MARGIN);
    let creations = stream::iter(&plan.topics).map(|topic| create(cluster, bucket, plan, topic, producer_id));
    creations.buffered(TOPICS_AT_ONCE).try_collect::<()>().await?;
    if let Some(whole) = &plan.cluster {
        outcome.settings.offsets(cluster, plan, &whole.offsets).await?;
    }
    let ends = await_leaders(cluster, plan).await;
    outcome.not_ready = ends.as_ref().err().map(ToString::to_string);
    if plan.mode == Mode::Drill {
        outcome.drill_failures = drill_failures(plan, ends.ok().as_ref());
    }
    if let Some(whole) = &plan.cluster {
        outcome.settings.quotas(cluster, &metadata.quotas).await?;
        // These ACLs may deny every further change to the user who runs this command.
        if !whole.is_without_acls {
            outcome.settings.acls_of_cluster(cluster, &metadata.acls).await?;
        }
    }
    Ok(outcome)
}

/// The manifests are fenced first. Otherwise the old cluster could upload records at offsets that the new one has used.
async fn create(
    cluster: &Cluster,
    bucket: &Bucket,
    plan: &Plan,
    topic: &PlannedTopic,
    producer_id: i64,
) -> Result<(), CliError> {
    let restored = match topic.action {
        Action::Keep(_) => return Ok(()),
        Action::CreateEmpty => None,
        Action::Restore => {
            let old = &topic.old;
            let without_fence = match plan.mode {
                Mode::Drill => Some(0),
                Mode::Real if plan.source.is_destination => deleted::generation(old),
                Mode::Real => None,
            };
            let (generation, latest_epoch) = match without_fence {
                Some(generation) => (generation, old.latest_epoch(&old.uploaded)),
                None => {
                    let (generation, partitions) = fence::topic(bucket, old).await?;
                    (generation, old.latest_epoch(&partitions))
                }
            };
            Some(Restored {
                generation,
                leader_epoch: latest_epoch.0.saturating_add(LEADER_EPOCH_MARGIN),
                producer_id,
                prefix: topic.old.saved.folder.clone(),
            })
        }
    };
    Ok(cluster
        .create_topic(topic.request(&topic.all_configs(restored.as_ref())))
        .await?)
}

/// Waits until every leader serves clients, and returns the ends of the logs. A large download takes longer, and continues without this command.
async fn await_leaders(cluster: &Cluster, plan: &Plan) -> Result<Offsets, AskError> {
    let names: Vec<&str> = plan
        .topics
        .iter()
        .map(|topic| topic.old.saved.name.as_str())
        .collect();
    let asked = retry(cluster.timeout(), async || {
        let topics = cluster.topics(Some(&names)).await?;
        cluster
            .offsets_now(&topics, |_, _| true, OffsetSpec::Latest)
            .await
    });
    asked.await
}

/// `ends` is `None` if the leaders did not serve in time.
fn drill_failures(plan: &Plan, ends: Option<&Offsets>) -> Vec<String> {
    let damaged = plan.damaged.iter().map(|topic| &topic.saved.name);
    let mut failures: Vec<String> = damaged
        .map(|name| format!("topic {name}, which needs a repair"))
        .collect();
    if ends.is_none() {
        failures.push(
            "the logs that are still loading, which the drill could not check: raise --timeout-ms".to_owned(),
        );
    }
    for topic in plan.topics.iter().filter(|topic| topic.action == Action::Restore) {
        let name = &topic.old.saved.name;
        failures.extend(
            topic
                .gone
                .iter()
                .map(|index| format!("{name}-{index}, whose folder is gone")),
        );
        for planned in &topic.old.uploaded {
            let (index, expected) = (planned.index, planned.end.0);
            let end = ends.and_then(|ends| ends.get(&(name.clone(), index)));
            if let Some(end) = end.filter(|end| **end < expected) {
                failures.push(format!(
                    "{name}-{index}, which ends at offset {end}, expected {expected}: the brokers may read another bucket"
                ));
            }
        }
    }
    failures
}
