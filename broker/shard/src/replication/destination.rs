//! Records that this broker itself produces: appends them on whichever broker leads their partition.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{ProduceRequest, TopicName};
use metadata::controller::{ApiError, InternalTopic, Request, Response};
use metadata::image::ClusterImage;
use net::text;
use node::audit::{self, Audit};
use node::cluster::connection_pool::Purpose;
use types::{BrokerId, ErrorCode, TopicIdPartition};

use crate::partition::Origin;
use crate::partition::append_checks::check_replicas;
use crate::shard::{RemoteLeader, Shard, scatter, topic_config};

/// Kafka's default of `request.timeout.ms`.
const TIMEOUT: Duration = Duration::from_secs(30);
const ACKS_ALL: i16 = -1;

/// A partition, and the broker that leads it.
#[derive(Clone, Debug)]
pub struct Destination {
    pub topic: Arc<str>,
    pub partition: TopicIdPartition,
    pub leader: BrokerId,
}

impl Destination {
    /// Appends one batch. Resolves when all in-sync replicas have it.
    pub async fn append(
        &self,
        shard: &Rc<Shard>,
        purpose: Purpose,
        records: BytesMut,
    ) -> Result<(), ErrorCode> {
        if self.leader != shard.node.id {
            return self.append_there(shard, purpose, records).await;
        }
        let appended = scatter(shard, vec![(self.partition, records)], append_here);
        let appended = reactor::timeout(TIMEOUT, appended).await;
        let appended = appended.map_err(|_| ErrorCode::RequestTimedOut)?;
        let appended = appended.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        appended
            .into_iter()
            .next()
            .unwrap_or(Err(ErrorCode::NotLeaderOrFollower))
    }

    async fn append_there(
        &self,
        shard: &Rc<Shard>,
        purpose: Purpose,
        records: BytesMut,
    ) -> Result<(), ErrorCode> {
        let partition = PartitionProduceData::default()
            .with_index(self.partition.partition.0)
            .with_records(Some(records.freeze()));
        let topic = TopicProduceData::default()
            .with_name(TopicName(text(&*self.topic)))
            .with_topic_id(self.partition.topic_id)
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(ACKS_ALL)
            .with_timeout_ms(i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX))
            .with_topic_data(vec![topic]);
        let leader = RemoteLeader::new(self.leader, std::slice::from_ref(&self.partition));
        let answer = leader.ask(shard, purpose, &request).await;
        let answer = answer.ok_or(ErrorCode::NetworkException)?;
        let mut partitions = answer
            .responses
            .iter()
            .flat_map(|topic| &topic.partition_responses);
        let code = partitions
            .next()
            .map_or(ErrorCode::UnknownServerError.code(), |found| found.error_code);
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(()),
            code => Err(code),
        }
    }
}

/// Runs on the shard that owns the partition.
async fn append_here(shard: Rc<Shard>, key: TopicIdPartition, records: BytesMut) -> Result<(), ErrorCode> {
    let partition = shard.led_partition_to_write(&key).await?;
    check_replicas(&shard, &partition).map_err(|error| error.code())?;
    if shard.node.log_dirs.get(partition.dir()).is_full() {
        return Err(ErrorCode::KafkaStorageError);
    }
    let appended = partition.append(records, Origin::Client);
    let appended = appended.inspect_err(|_| shard.disk_failed(&partition));
    let end = appended.map_err(|error| error.code())?.commit_offset();
    shard.replicated(&partition, end).await
}

impl audit::Broker for Shard {
    fn id(&self) -> BrokerId {
        self.node.id
    }

    fn audit(&self) -> &Audit {
        &self.authorization.audit
    }

    fn image(&self) -> Arc<ClusterImage> {
        Shard::image(self)
    }

    fn max_message_bytes(&self, image: &ClusterImage) -> usize {
        topic_config::resolve(self, image, InternalTopic::AUDIT).max_message_bytes as usize
    }

    async fn call_controller(&self, request: Request) -> Result<Response, ApiError> {
        Shard::call_controller(self, request).await
    }

    async fn append(
        self: &Rc<Self>,
        partition: TopicIdPartition,
        leader: BrokerId,
        records: BytesMut,
    ) -> Result<(), ErrorCode> {
        let topic = InternalTopic::AUDIT.into();
        let destination = Destination {
            topic,
            partition,
            leader,
        };
        destination.append(self, Purpose::Audit, records).await
    }
}
