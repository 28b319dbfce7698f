//! Carries out a plan.

use client::{Cluster, OffsetSpec, retry};
use config::Restored;
use futures_util::{StreamExt, TryStreamExt, stream};
use tiered::bucket::Bucket;

use super::fence;
use super::plan::{Action, Plan, PlannedTopic};
use super::settings::Settings;
use super::topic::TOPICS_AT_ONCE;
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
    if plan.cluster.is_some() {
        fence::cluster(bucket, &plan.source.cluster_id, own_id).await?;
        // Topics inherit from these.
        outcome.settings.configs(cluster, &metadata.configs).await?;
    }
    let producer_id = metadata.next_producer_id.saturating_add(PRODUCER_ID_MARGIN);
    let creations = stream::iter(&plan.topics).map(|topic| create(cluster, bucket, topic, producer_id));
    creations.buffered(TOPICS_AT_ONCE).try_collect::<()>().await?;
    if let Some(whole) = &plan.cluster {
        outcome.settings.offsets(cluster, plan, &whole.offsets).await?;
    }
    outcome.not_ready = await_leaders(cluster, plan).await;
    if let Some(whole) = &plan.cluster {
        outcome.settings.quotas(cluster, &metadata.quotas).await?;
        // The ACLs may deny everything to the user who runs this command.
        if !whole.is_without_acls {
            outcome.settings.acls(cluster, &metadata.acls).await?;
        }
    }
    Ok(outcome)
}

/// The manifests are fenced first. Otherwise the old cluster could upload records at offsets that the new one has used.
async fn create(
    cluster: &Cluster,
    bucket: &Bucket,
    topic: &PlannedTopic,
    producer_id: i64,
) -> Result<(), CliError> {
    let restored = match topic.action {
        Action::Keep(_) => return Ok(()),
        Action::CreateEmpty => None,
        Action::Restore => {
            let latest = fence::topic(bucket, &topic.old).await?;
            Some(Restored {
                generation: latest.generation,
                leader_epoch: latest.leader_epoch.0.saturating_add(LEADER_EPOCH_MARGIN),
                producer_id,
                prefix: topic.old.saved.folder.clone(),
            })
        }
    };
    Ok(cluster
        .create_topic(topic.request(&topic.all_configs(restored.as_ref())))
        .await?)
}

/// Waits until every leader serves clients. A large download takes longer, and continues without this command.
async fn await_leaders(cluster: &Cluster, plan: &Plan) -> Option<String> {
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
    asked.await.err().map(|error| error.to_string())
}
