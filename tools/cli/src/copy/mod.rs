//! `ringlog copy`: copies a topic, partition by partition, with Kafka's public APIs only.
//!
//! [`destination`] prepares the topic, [`resume`] finds where an earlier run has stopped, and [`transfer`] moves the records.
//! [`repack`] turns fetched batches into batches to produce. [`checkpoint`] says why no record is lost or doubled.
//! [`schema_ids`] gives the records the ids of the destination's schema registry.

mod checkpoint;
pub(crate) mod destination;
mod link;
pub(crate) mod repack;
mod resume;
mod schema_ids;
mod transfer;

use std::path::PathBuf;
use std::pin::pin;

use clap::Args;
use client::{Cluster, Isolation, Producer};
use futures_util::future::{Either, select};
use operations::records::{Filter, OffsetTarget, parse_offset_target, parse_start};
use operations::schema::Translation;
use serde_json::json;

use self::link::{Link, Side};
use self::schema_ids::SchemaIds;
use self::transfer::{Copied, Transfer};
use crate::CliError;
use crate::output::{self, number, progress};
use crate::shutdown::{self, Countdown};
use crate::source_topic::{self, IfMissing};
use crate::target::{Target, on_reactor};

/// Copy a topic, within a cluster or to another one. Either may be Apache Kafka.
///
/// Records keep their partition, order, key, headers and timestamp. They get new offsets. Aborted transactions are left out. A missing
/// destination is created with the source's number of partitions and replicas, cleanup policy, retention and size limit.
///
/// To keep the offsets of records and groups, use `ringlog mirror`.
///
/// If both clusters run ringlog's schema registry, the schemas of the records are registered in the destination's, and the records
/// get its ids.
///
/// After a failure, Ctrl-C or kill -9, the same command continues without losing or doubling a record. After a success, it copies
/// the records that have arrived since. The progress is stored in a consumer group of the destination's cluster.
#[derive(Debug, Args)]
pub struct CopyTopic {
    #[arg(value_name = "SOURCE")]
    source: String,
    /// By default the source's name, which needs another cluster.
    #[arg(value_name = "DESTINATION", required_unless_present_any = ["to_bootstrap", "to_profile", "to_command_config"])]
    destination: Option<String>,
    /// Addresses of the destination's brokers. By default, the destination is in the source's cluster.
    #[arg(long, visible_alias = "to-bootstrap-server", value_name = "HOST:PORT")]
    to_bootstrap: Option<String>,
    /// The profile of the destination's cluster.
    #[arg(long, value_name = "NAME|FILE", conflicts_with = "to_command_config")]
    to_profile: Option<String>,
    /// Properties of the connection to the destination's cluster. It never gets the source's credentials.
    #[arg(long, value_name = "FILE")]
    to_command_config: Option<PathBuf>,
    /// Where the first run starts in each partition: earliest (the default), latest, an offset, the last N records (-10), an age
    /// (-1h), or a time (2026-01-31T12:00:00Z).
    #[arg(long, short = 'o', value_name = "WHERE", allow_hyphen_values = true, value_parser = parse_start)]
    from: Option<OffsetTarget>,
    /// Stop before this position, or at the current end if that comes first. It is written as for --from.
    #[arg(long, value_name = "WHERE", default_value = "latest", allow_hyphen_values = true, value_parser = parse_offset_target)]
    until: OffsetTarget,
    /// Copy new records as they arrive, until Ctrl-C.
    #[arg(long, conflicts_with = "until")]
    follow: bool,
    /// Allow a destination that has other records, or other producers.
    #[arg(long)]
    append: bool,
    /// Leave the schema ids in the records as they are, and register nothing: both clusters use the same schemas and ids.
    #[arg(long)]
    keep_schema_ids: bool,
    /// The group that stores the progress. By default `ringlog-copy-`, followed by the source's name and id.
    #[arg(long, short, value_name = "GROUP")]
    group: Option<String>,
    #[command(flatten)]
    target: Target,
}

/// A copy has no transactions, so aborted records would become permanent in it.
const COMMITTED: Filter<'static> = Filter {
    isolation: Isolation::ReadCommitted,
    matcher: None,
    decoder: None,
};

impl CopyTopic {
    pub fn run(self) -> Result<(), CliError> {
        let (address, profile, file) = (&self.to_bootstrap, &self.to_profile, &self.to_command_config);
        let config = self.target.config()?;
        let other = match self.has_other_cluster() {
            true => self
                .target
                .other(address.clone(), profile.clone(), file.clone())
                .config()?,
            false => config.clone(),
        };
        // Own connections also within one cluster: a broker answers no write behind a fetch that waits.
        on_reactor(async {
            self.copy(&Cluster::connect(config).await?, &Cluster::connect(other).await?)
                .await
        })?
    }

    fn has_other_cluster(&self) -> bool {
        self.to_bootstrap.is_some() || self.to_profile.is_some() || self.to_command_config.is_some()
    }

    async fn copy(&self, from: &Cluster, to: &Cluster) -> Result<(), CliError> {
        let topic = source_topic::find(from, &self.source, IfMissing::Fail).await?;
        let source = Side::new(from, topic).await?;
        let name = self.destination.as_ref().unwrap_or(&self.source);
        if !to.has_topic(name).await? {
            resume::check_first_range(&source, self).await?;
        }
        let destination = destination::prepare(&source, to, name).await?;
        let link = Link::new(source, destination, self.group.clone());
        let mut ids = match self.has_other_cluster() && !self.keep_schema_ids {
            true => SchemaIds::of(&link).await?,
            false => SchemaIds::Kept,
        };
        let producer = Producer::idempotent(to, link.destination.topic.clone()).await?;
        let start = resume::start(&link, &producer, self).await?;
        let is_resumed = start.is_resumed;
        let ends = match self.follow {
            true => None,
            false => Some(resume::ends(&link.source, self.until).await?),
        };
        let transfer = Transfer::new(&link, &producer, start.checkpoints, ends, self.append);
        let outcome = self.until_signal(&transfer, &mut ids).await;
        let partitions = transfer.partitions();
        let Copied { records, bytes } = transfer.finish();
        let copied = format!("{} ({})", progress::records(records), number::bytes(bytes));
        outcome.map_err(|cause| CliError::Explained {
            text: format!("{cause}; this run has copied {copied}, and the same command continues it"),
            cause: Box::new(cause),
        })?;
        let schemas = ids.translations();
        if !self.target.json {
            for Translation {
                subject,
                source_id,
                id,
            } in &schemas
            {
                output::note(&format!(
                    "ringlog: schema {source_id} has the id {id} in the destination, in subject {subject}"
                ));
            }
        }
        let to_json = |schema: &Translation| json!({"subject": schema.subject, "source_id": schema.source_id, "id": schema.id});
        let schemas: Vec<_> = schemas.iter().map(to_json).collect();
        output::emit(
            self.target.json,
            || {
                json!({"source": self.source, "destination": name, "group": link.group, "resumed": is_resumed,
                    "records": records, "bytes": bytes, "schemas": schemas, "partitions": partitions})
            },
            || match is_resumed {
                true => format!("continued the copy from {} to {name} with {copied}", self.source),
                false => format!("copied {copied} from {} to {name}", self.source),
            },
        );
        Ok(())
    }

    /// After Ctrl-C, the records that have been read are still written, so that the next run has nothing to search for.
    async fn until_signal(&self, transfer: &Transfer<'_>, ids: &mut SchemaIds<'_>) -> Result<(), CliError> {
        let signal = pin!(reactor::shutdown_signal());
        let running = match select(Box::pin(transfer.run(ids)), signal).await {
            Either::Left((outcome, _)) => return outcome,
            Either::Right((_, running)) => running,
        };
        transfer.stop();
        match shutdown::finish(running, Countdown::Now, reactor::shutdown_signal).await {
            Some(Ok(())) if self.follow => Ok(()),
            Some(Err(error)) => Err(error),
            Some(Ok(())) | None => Err(CliError::Interrupted),
        }
    }
}
