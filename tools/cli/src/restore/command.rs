//! The flags of the two commands, and the order of their steps.

use std::io::IsTerminal;
use std::time::Duration;

use clap::Args;
use client::{ClientConfig, Cluster, Security};
use tiered::bucket::Bucket;

use super::destination::Destination;
use super::plan::{Mode, Order, Plan, Scope};
use super::source::Source;
use super::{apply, deleted, report};
use crate::bucket::BucketFlags;
use crate::confirm::Confirm;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct RestoreCluster {
    #[command(flatten)]
    restore: Restore,
    /// Leave out this topic, for example until its lost objects are back. Can be repeated. `ringlog topic restore` can add it later.
    #[arg(long, value_name = "TOPIC")]
    without_topic: Vec<String>,
    /// Give groups their newest saved offsets. They then skip input whose results are lost [default: offsets from a time up to which
    /// all restored topics are whole].
    #[arg(long)]
    newest_offsets: bool,
}

#[derive(Debug, Args)]
pub struct RestoreTopic {
    #[command(flatten)]
    restore: Restore,
    /// The name of a topic that this cluster has deleted, or of one in another cluster. This cluster must not have a topic of that name.
    #[arg(value_name = "TOPIC")]
    topic: String,
}

#[derive(Debug, Args)]
struct Restore {
    /// The ringlog.remote.url under which the records were uploaded. The brokers that get them must have the same.
    #[arg(value_name = "URL")]
    url: String,
    /// The id of the old cluster, if the bucket has several.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    from_cluster: Option<String>,
    /// The id of the topic to restore, if several topics of one name have records in the bucket. Can be repeated.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    topic_id: Vec<String>,
    /// Restore into a test cluster whose brokers have ringlog.remote.read.only=true. The bucket is only read, and the old cluster goes on.
    #[arg(long)]
    drill: bool,
    /// Replicas of each partition [default: as before, or the cluster's default if that is higher; a smaller cluster adds them later].
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Restore the records without their ACLs. Required if the new cluster has no authorizer for them, if it lacks the ACLs of a single
    /// topic that is restored, or if no backup of the metadata can be read.
    #[arg(long)]
    without_acls: bool,
    /// Show what would be restored and what may be lost, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    bucket: BucketFlags,
    #[command(flatten)]
    target: Target,
}

impl RestoreCluster {
    pub fn run(self) -> Result<(), CliError> {
        self.restore.run(self.scope())
    }

    /// Restores on the caller's reactor and without authentication. It neither prints the plan nor asks. The simulation of clusters calls
    /// this.
    pub async fn run_unattended(
        &self,
        bootstrap: String,
        timeout: Duration,
        bucket: &Bucket,
    ) -> Result<(), CliError> {
        client::wait_silently();
        let config = ClientConfig {
            bootstrap,
            timeout,
            retry_timeout: timeout,
            security: Security::default(),
        };
        let cluster = Cluster::connect(config).await?;
        let (plan, destination) = self.restore.plan(&cluster, bucket, self.scope()).await?;
        exit_of(&apply::restore(&cluster, bucket, &plan, &destination.cluster_id).await?)
    }

    fn scope(&self) -> Scope<'_> {
        Scope::Cluster {
            left_out: &self.without_topic,
            wants_newest_offsets: self.newest_offsets,
        }
    }
}

impl RestoreTopic {
    pub fn run(self) -> Result<(), CliError> {
        self.restore.run(Scope::Topic(&self.topic))
    }
}

impl Restore {
    fn run(&self, scope: Scope<'_>) -> Result<(), CliError> {
        let bucket = self.bucket.open(&self.url)?;
        self.target
            .run(async |cluster| self.restore(&cluster, &bucket, scope).await)
    }

    async fn plan(
        &self,
        cluster: &Cluster,
        bucket: &Bucket,
        scope: Scope<'_>,
    ) -> Result<(Plan, Destination), CliError> {
        let order = Order {
            scope,
            mode: if self.drill { Mode::Drill } else { Mode::Real },
            replication_factor: self.replication_factor,
            topic_ids: &self.topic_id,
            is_without_acls: self.without_acls,
        };
        let destination = Destination::check(cluster, bucket, &self.url, order.mode, scope.topic()).await?;
        let source = Source::choose(bucket, self.from_cluster.as_deref(), &destination, &order).await?;
        let plan = Plan::make(cluster, bucket, &destination, source, &order).await?;
        if plan.source.is_destination && self.from_cluster.is_none() {
            for topic in &plan.topics {
                deleted::check_not_taken(&topic.old, &destination.cluster_id)?;
            }
        }
        Ok((plan, destination))
    }

    async fn restore(&self, cluster: &Cluster, bucket: &Bucket, scope: Scope<'_>) -> Result<(), CliError> {
        let (plan, destination) = self.plan(cluster, bucket, scope).await?;
        let is_json = self.target.json;
        if !is_json {
            // A restore must not begin if nobody can read what it loses.
            output::try_lines(&report::plan_text(&plan))?;
        } else if !self.dry_run && std::io::stderr().is_terminal() {
            report::plan_text(&plan).lines().for_each(output::note);
        }
        if self.dry_run {
            let text = || "dry run: nothing was changed".to_owned();
            output::emit(is_json, || report::json(&plan, None), text);
            return Ok(());
        }
        let change = match scope.topic() {
            Some(topic) if plan.source.is_destination => format!("Restore the deleted topic {topic}"),
            Some(topic) => format!("Restore topic {topic} of cluster {}", plan.source.cluster_id),
            None => format!("Restore cluster {}", plan.source.cluster_id),
        };
        let change = match plan.recent_write_s() {
            Some(age_s) => format!(
                "The old cluster wrote {age_s} s ago, and may still run. This fences it for good. {change}"
            ),
            None => change,
        };
        self.confirm.ask(cluster, &change)?;
        for topic in plan.topics.iter().filter(|_| plan.source.is_destination) {
            deleted::check_still_kept(cluster, &destination, &topic.old).await?;
        }
        let outcome = apply::restore(cluster, bucket, &plan, &destination.cluster_id).await;
        let outcome = outcome.map_err(|error| CliError::Explained {
            text: format!("{error}; the restore is incomplete, and the same command continues it"),
            cause: Box::new(error),
        })?;
        output::emit(
            is_json,
            || report::json(&plan, Some(&outcome)),
            || report::outcome_text(&outcome),
        );
        exit_of(&outcome)
    }
}

fn exit_of(outcome: &apply::Outcome) -> Result<(), CliError> {
    if !outcome.drill_failures.is_empty() {
        return Err(CliError::Restore(
            "the drill has not restored all records".to_owned(),
        ));
    }
    match outcome.settings.failures.len() {
        0 => Ok(()),
        failed => Err(CliError::Some {
            failed,
            total: outcome.settings.change_count,
            what: "changes of configs, offsets, quotas and ACLs",
        }),
    }
}
