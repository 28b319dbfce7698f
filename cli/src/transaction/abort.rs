//! `ringlog transaction abort`.

use clap::Args;
use client::Cluster;
use serde_json::{Value, json};
use types::printable;

use crate::confirm::Confirm;
use crate::invocation::Answer;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Abort {
    /// Abort the open transaction of this id in all its partitions. Its producer is fenced, and must start again.
    #[arg(
        value_name = "TRANSACTIONAL_ID",
        required_unless_present = "topic",
        conflicts_with = "topic"
    )]
    id: Option<String>,
    /// The topic of a hanging transaction, as `find-hanging` shows it.
    #[arg(long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// The partition of the hanging transaction.
    #[arg(long, conflicts_with = "id")]
    partition: Option<i32>,
    /// The first offset of the hanging transaction.
    #[arg(long, value_name = "OFFSET", conflicts_with = "id")]
    start_offset: Option<i64>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

/// The result as JSON and as text.
type Aborted = (Value, String);

/// Gets the description of the change, and may decline it.
type Consent<'a> = &'a dyn Fn(&str) -> Result<(), CliError>;

impl Answer for Abort {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        Ok(self.abort(cluster, &|_| Ok(())).await?.0)
    }
}

impl Abort {
    pub fn run(self) -> Result<(), CliError> {
        let (json, text) = self.target.run(async |cluster| {
            self.abort(&cluster, &|change| self.confirm.ask(&cluster, change))
                .await
        })?;
        output::emit(self.target.json, || json, || text);
        Ok(())
    }

    async fn abort(&self, cluster: &Cluster, consent: Consent<'_>) -> Result<Aborted, CliError> {
        match (&self.id, &self.topic, self.partition, self.start_offset) {
            (Some(id), ..) => Abort::coordinated(cluster, id, consent).await,
            (None, Some(topic), Some(partition), Some(offset)) => {
                Abort::hanging(cluster, topic, partition, offset, consent).await
            }
            _ => Err(CliError::Usage(
                "name a transactional id, or --topic, --partition and --start-offset".to_owned(),
            )),
        }
    }

    async fn coordinated(cluster: &Cluster, id: &str, consent: Consent<'_>) -> Result<Aborted, CliError> {
        let transaction = cluster.transaction(id).await?;
        if !transaction.is_ongoing() {
            let text = format!("{id} has no open transaction: its state is {}", transaction.state);
            return Err(CliError::Usage(text));
        }
        consent(&format!("Abort the transaction of {id}, and fence its producer"))?;
        cluster.fence_producer(&transaction).await?;
        Ok((
            json!({"transactional_id": id, "producer_id": transaction.producer_id}),
            // The producer may have committed at the last moment.
            format!(
                "fenced the producer of {}; what it had not committed is aborted",
                printable::line(id)
            ),
        ))
    }

    async fn hanging(
        cluster: &Cluster,
        topic: &str,
        partition: i32,
        offset: i64,
        consent: Consent<'_>,
    ) -> Result<Aborted, CliError> {
        let place = format!("offset {offset} of {topic}-{partition}");
        let not_open = || CliError::Usage(format!("no open transaction starts at {place}"));
        let mut producers = cluster.producers(Some(topic), Some(&[partition])).await?;
        producers.retain(|producer| producer.start_offset == Some(offset));
        let producer = producers.first().ok_or_else(not_open)?;
        let coordinated = cluster.coordinated_transactions(&producers).await?;
        // Timeline of the loss otherwise: this partition aborts, the producer commits, and consumers read half a transaction.
        if let Some(owner) = coordinated
            .iter()
            .find(|transaction| transaction.covers(producer))
        {
            return Err(CliError::Usage(format!(
                "the transaction at {place} does not hang: its coordinator will end it. To abort it in all its partitions, name \
                 its transactional id: {}",
                owner.transactional_id
            )));
        }
        consent(&format!("Abort the transaction at {place}"))?;
        if !cluster.abort_in_partition(producer).await? {
            return Err(not_open());
        }
        Ok((
            json!({"topic": topic, "partition": partition, "start_offset": offset, "producer_id": producer.producer_id}),
            format!("aborted the transaction at {place}"),
        ))
    }
}
