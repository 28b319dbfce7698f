//! Checks a producer's batch for a topic that demands known schema ids. Followers never do.

use engine::batch::{self, BatchInfo};
use net::connection::ConnectionId;
use node::schema_ids::{Check, Known, Refused, SchemaIds};
use registry::planted::{self, Bug};
use types::Timestamp;

use super::append::Origin;
use super::partition::Partition;
use super::produce_error::ProduceError;

impl Partition {
    /// Whether batches must pass [`Partition::check_schema_ids`]. After the properties are switched off, they must not
    /// overtake the batches that still wait.
    pub fn checks_schema_ids(&self) -> bool {
        let config = self.config.borrow();
        config.validates_key_schema || config.validates_value_schema || !self.schema_queues.is_empty()
    }

    /// Validates a batch. Resolves at once if all its ids are known and no earlier batch of `client` waits.
    ///
    /// The caller appends the batch, or joins the queue of its transaction, before it waits for anything else.
    /// `ids` is `None` if the registry is off. `catch_up` makes the broker catch up, and returns whether that has worked.
    pub async fn check_schema_ids(
        &self,
        records: &[u8],
        client: ConnectionId,
        ids: Option<&SchemaIds>,
        catch_up: impl AsyncFn() -> bool + 'static,
    ) -> Result<BatchInfo, ProduceError> {
        let Some(ids) = ids else {
            let (info, verdict) = self.inspect(records, None)?;
            return verdict.map(|()| info).map_err(ProduceError::SchemaIds);
        };
        let inspect = || ids.read(|known| self.inspect(records, Some(known)));
        let (info, mut verdict) = inspect()?;
        let is_unsure = verdict.as_ref().is_err_and(Refused::has_unknown_id)
            && !planted::is(Bug::RecordRejectedWithoutCatchingUp);
        if is_unsure || (self.schema_queues.has(client) && !planted::is(Bug::BatchOvertakesLookUp)) {
            let ticket = self.schema_queues.join(client);
            // Before the wait in the queue, so that the batches of a connection share their rounds.
            let is_current = !is_unsure || ids.catch_ups.join(catch_up).await;
            ticket.reached().await;
            if is_unsure {
                (_, verdict) = inspect()?;
            }
            if !is_current && verdict.as_ref().is_err_and(Refused::has_unknown_id) {
                // The log accepts any first sequence of a new producer. Its next batch must not be stored before the retry.
                if let Some(producer) = &info.producer {
                    self.note_rejected(producer);
                }
                return Err(ProduceError::RegistryUnavailable);
            }
        }
        if info
            .producer
            .is_some_and(|producer| self.is_after_rejected(&producer))
        {
            return Err(ProduceError::AfterRejected);
        }
        if let Err(refused) = verdict {
            ids.count_refusal();
            if let Some(producer) = &info.producer {
                self.forget_rejected(producer.id);
            }
            return Err(ProduceError::SchemaIds(refused));
        }
        Ok(info)
    }

    fn inspect(
        &self,
        records: &[u8],
        known: Option<&Known>,
    ) -> Result<(BatchInfo, Result<(), Refused>), ProduceError> {
        let config = self.config();
        let limits = self.limits(&config, Timestamp(reactor::wall_ms()), Origin::Client);
        let mut check = Check::new(self.schema_demand.get(), known);
        let info = batch::validate_with(records, &limits, &mut check)?;
        Ok((info, check.finish()))
    }
}
