//! `ringlog transaction abort`.

use serde_json::json;
use types::printable;

use crate::{Answer, Context, Error, OPERAND, request};

request! {
    #[derive(Default)]
    pub struct Abort: "transaction abort" -> String {
        id: Option<String> => OPERAND,
        topic: Option<String> => "topic",
        partition: Option<i32> => "partition",
        start_offset: Option<i64> => "start-offset",
    }
}

impl Abort {
    /// Returns a sentence about the result.
    async fn ask(&self, cluster: &Context<'_>) -> Result<Answer<String>, Error> {
        match (&self.id, &self.topic, self.partition, self.start_offset) {
            (Some(id), ..) => Abort::coordinated(cluster, id).await,
            (None, Some(topic), Some(partition), Some(offset)) => {
                Abort::hanging(cluster, topic, partition, offset).await
            }
            _ => Err(Error::Usage(
                "name a transactional id, or --topic, --partition and --start-offset".to_owned(),
            )),
        }
    }

    async fn coordinated(cluster: &Context<'_>, id: &str) -> Result<Answer<String>, Error> {
        let transaction = cluster.transaction(id).await?;
        if !transaction.is_ongoing() {
            let text = format!("{id} has no open transaction: its state is {}", transaction.state);
            return Err(Error::Usage(text));
        }
        (cluster.confirm)(&format!("Abort the transaction of {id}, and fence its producer"))?;
        cluster.fence_producer(&transaction).await?;
        Ok(Answer::new(
            json!({"transactional_id": id, "producer_id": transaction.producer_id}),
            // The producer may have committed at the last moment.
            format!(
                "fenced the producer of {}; what it had not committed is aborted",
                printable::line(id)
            ),
        ))
    }

    async fn hanging(
        cluster: &Context<'_>,
        topic: &str,
        partition: i32,
        offset: i64,
    ) -> Result<Answer<String>, Error> {
        let place = format!("offset {offset} of {topic}-{partition}");
        let not_open = || Error::Usage(format!("no open transaction starts at {place}"));
        let mut producers = cluster.producers(Some(topic), Some(&[partition])).await?;
        producers.retain(|producer| producer.start_offset == Some(offset));
        let producer = producers.first().ok_or_else(not_open)?;
        let coordinated = cluster.coordinated_transactions(&producers).await?;
        // Timeline of the loss otherwise: this partition aborts, the producer commits, and consumers read half a transaction.
        if let Some(owner) = coordinated
            .iter()
            .find(|transaction| transaction.covers(producer))
        {
            return Err(Error::Usage(format!(
                "the transaction at {place} does not hang: its coordinator will end it. To abort it in all its partitions, name \
                 its transactional id: {}",
                owner.transactional_id
            )));
        }
        (cluster.confirm)(&format!("Abort the transaction at {place}"))?;
        if !cluster.abort_in_partition(producer).await? {
            return Err(not_open());
        }
        Ok(Answer::new(
            json!({"topic": topic, "partition": partition, "start_offset": offset, "producer_id": producer.producer_id}),
            format!("aborted the transaction at {place}"),
        ))
    }
}
