//! The flags of a rollback, and the order of its steps.

use clap::Args;
use client::{Cluster, GroupType, TransactionWriter};
use mirror::RollbackStep;
use operations::listed;
use operations::mirror::{Status, still_stopped};
use operations::number::counted;
use serde_json::json;
use types::ErrorCode;

use super::groups::{self, GroupsOutcome};
use super::prepare::{self, TopicPair};
use super::scope::Scope;
use super::transfer::Transfer;
use crate::confirm::Confirm;
use crate::mirror::old_cluster::OldCluster;
use crate::mirror::resume::await_truncations;
use crate::output::progress::{self, Progress};
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Rollback {
    #[arg(value_name = "LINK")]
    link: String,
    /// Only this topic; can be repeated. By default all promoted topics of the link.
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// Also append after a failover, and if the old cluster has got other records since the promotion.
    #[arg(long, group = "mode")]
    append: bool,
    /// Write nothing to the old cluster, and follow it again, as after a drill. The records since the promotion move to files.
    #[arg(long, group = "mode")]
    discard: bool,
    /// Let the topics take writes here again. Records that were appended stay in the old cluster.
    #[arg(long, group = "mode")]
    cancel: bool,
    #[command(flatten)]
    old: OldCluster,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

impl Rollback {
    pub fn run(self) -> Result<(), CliError> {
        self.target.run(async |cluster| {
            let scope = Box::pin(Scope::find(&cluster, &self.link, &self.topics)).await?;
            let promoted = scope.names();
            let mirrors = Vec::from_iter(self.topics.iter().filter(|name| !promoted.contains(name)));
            if self.discard {
                Box::pin(self.follow_again(&scope)).await
            } else if scope.topics.is_empty() {
                Err(super::rejection(format!(
                    "nothing to roll back: these topics of link {} are not promoted",
                    self.link
                )))
            } else if !mirrors.is_empty() {
                Err(super::rejection(format!(
                    "nothing was changed, because link {} has not promoted {}",
                    self.link,
                    listed("topic", &mirrors)
                )))
            } else if self.cancel {
                self.cancel(&scope).await
            } else {
                Box::pin(self.roll_back(&scope)).await
            }
        })
    }

    async fn cancel(&self, scope: &Scope<'_>) -> Result<(), CliError> {
        scope.step(RollbackStep::Cancel).await?;
        let cancelled = scope.topics.iter().filter(|topic| topic.mark.is_in_rollback);
        let cancelled = Vec::from_iter(cancelled.map(|topic| &topic.name));
        output::emit(
            self.target.json,
            || json!({"link": self.link, "topics": scope.names(), "cancelled": cancelled}),
            || match cancelled.is_empty() {
                true => format!("link {} had no rollback to cancel", self.link),
                false => format!(
                    "cancelled the rollback of {}: producers can write here",
                    listed("topic", &cancelled)
                ),
            },
        );
        Ok(())
    }

    async fn roll_back(&self, scope: &Scope<'_>) -> Result<(), CliError> {
        let (old, topics) = (
            self.old.connect(&self.target, &scope.link).await?,
            listed("topic", &scope.names()),
        );
        scope
            .warn_of_local_topics("`ringlog copy` brings a topic to the old cluster")
            .await?;
        self.confirm.ask(
            scope.cluster,
            &format!(
                "Append the new records of {topics} to {}, and reject further writes",
                old.bootstrap()
            ),
        )?;
        let writer = TransactionWriter::take_over(&old, &scope.id()).await?;
        let outcome = match Box::pin(prepare::pairs(scope, &old, &writer, self.append)).await {
            Ok(pairs) => Box::pin(move_back(scope, &old, &writer, pairs)).await.map_err(|cause| match explain_fencing(cause) {
                cause @ CliError::Cancelled(_) => cause,
                cause => CliError::Explained {
                    text: format!("{cause}; the same command continues the rollback, and --cancel makes the topics writable again"),
                    cause: Box::new(cause),
                },
            }),
            Err(cause) => Err(explain_fencing(cause)),
        };
        if outcome.is_err() {
            writer.abort().await;
        }
        let Outcome {
            records,
            deleted_count,
            groups,
        } = outcome?;
        let missing = match deleted_count {
            0 => String::new(),
            count => format!(
                ", without {} that had been deleted here",
                counted(count as usize, "offset")
            ),
        };
        if !groups.unfinished.is_empty() {
            return Err(CliError::Unfinished(format!(
                "the old cluster has the records, but not the offsets of {}; the same command continues the rollback",
                listed("group", &groups.unfinished)
            )));
        }
        output::emit(
            self.target.json,
            || {
                json!({"link": self.link, "topics": scope.names(), "records": records, "deleted_offsets": deleted_count,
                    "groups": groups.translated, "repeating_groups": groups.repeating,
                    "skipping_groups": groups.skipping})
            },
            || {
                format!(
                    "rolled back {topics}{missing}: appended {} and translated the offsets of {}; clients can return to {}",
                    progress::records(records),
                    counted(groups.translated.len(), "group"),
                    old.bootstrap()
                )
            },
        );
        Ok(())
    }

    async fn follow_again(&self, scope: &Scope<'_>) -> Result<(), CliError> {
        if !scope.topics.is_empty() {
            scope.step(RollbackStep::CheckDiscard).await?;
            scope
                .warn_of_local_topics("`ringlog topic delete` removes a topic of a drill")
                .await?;
            let topics = listed("topic", &scope.names());
            self.confirm.ask(
                scope.cluster,
                &format!("Remove all records since the promotion or failover, also those that the source lacks, from {topics}"),
            )?;
            groups::rewind(scope).await?;
        }
        scope.step(RollbackStep::Discard).await?;
        // Also the topics of an interrupted run.
        let topics = Status::of(&self.link, &self.topics)
            .only_link(scope.cluster)
            .await?
            .topics;
        let stopped = await_truncations(
            scope.cluster,
            &self.link,
            topics.into_iter().map(|topic| topic.name).collect(),
        )
        .await;
        if let Some(text) = still_stopped(&self.link, &stopped) {
            return Err(CliError::Unfinished(text));
        }
        if scope.link.is_paused {
            output::warn("the link is paused; continue it with `ringlog mirror resume`");
        }
        output::emit(
            self.target.json,
            || json!({"link": self.link, "topics": scope.names()}),
            || {
                format!(
                    "link {} copies {} again; the leaders have saved removed records in their folders ringlog-truncated",
                    self.link,
                    counted(scope.topics.len(), "topic")
                )
            },
        );
        Ok(())
    }
}

struct Outcome {
    /// The number of records that this run has appended.
    records: u64,
    /// The number of offsets that any run has found deleted.
    deleted_count: u64,
    groups: GroupsOutcome,
}

async fn move_back(
    scope: &Scope<'_>,
    old: &Cluster,
    writer: &TransactionWriter<'_>,
    mut pairs: Vec<TopicPair<'_>>,
) -> Result<Outcome, CliError> {
    scope.step(RollbackStep::Begin).await?;
    let ends = scope.final_ends().await?;
    let local = groups::local(scope).await?;
    let partitions = pairs
        .iter()
        .flat_map(|pair| &pair.progress)
        .zip(ends.iter().flatten());
    let total = partitions
        .map(|(progress, end)| end.abs_diff(progress.next))
        .fold(0, u64::saturating_add);
    let transfer = Transfer {
        scope,
        old,
        writer,
        groups: &local,
        bar: Progress::start(Some(total)),
    };
    let mut records = 0;
    for (pair, ends) in pairs.iter_mut().zip(&ends) {
        let appended = Box::pin(transfer.run(pair, ends)).await;
        records += appended.inspect_err(|_| {
            transfer.bar.note(&format!(
                "ringlog: the rollback has stopped in topic {}",
                pair.here.name
            ))
        })?;
    }
    transfer.bar.clear();
    scope.check_all_unchanged().await?;
    // The next command may be --discard, which reads the progress.
    groups::stable_commits(old, &scope.id(), GroupType::Classic).await?;
    let deleted = pairs
        .iter()
        .flat_map(|pair| &pair.progress)
        .map(|progress| progress.deleted_count);
    Ok(Outcome {
        records,
        deleted_count: deleted.fold(0, u64::saturating_add),
        groups: groups::translate(scope, old, &pairs).await?,
    })
}

fn explain_fencing(error: CliError) -> CliError {
    let text = "a later run has taken over the rollback, or a transaction has timed out; the same command continues it";
    match &error {
        CliError::Ask(cause)
            if matches!(
                cause.code(),
                Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch)
            ) =>
        {
            CliError::Cancelled(text.to_owned())
        }
        _ => error,
    }
}
