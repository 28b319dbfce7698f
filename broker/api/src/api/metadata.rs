//! Metadata: brokers, topics, partitions and their leaders. Creates missing topics if this is allowed.

use std::cell::Cell;
use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{BrokerId, MetadataRequest, MetadataResponse, TopicName};
use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use net::message::EncodeError;
use shard::{Shard, TimeSlice};
use types::PartitionId;
use types::{AclOperation, ErrorCode, ResourceType};
use uuid::Uuid;

use super::Api;
use crate::handling::reachable_brokers::{ReachableBrokers, controller};
use crate::handling::reply::{NO_LEADER, OPERATIONS_NOT_ASKED, broker_ids, text, topic_name};
use crate::handling::{auto_create, cut_off, older_clients};
use crate::request::{Call, EncodedList, Outcome};

pub static API: Api = Api::new(3, "Metadata", (0, 13), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Topic)]);

/// A shard describes so many partitions in about one time slice.
const PARTITIONS_WITHOUT_PAUSE: usize = 256;

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: MetadataRequest = call.decode()?;
    let version = call.version();
    let asked = match &request.topics {
        // Version 0 has no null list: an empty list means all topics.
        None => Asked::All,
        Some(topics) if topics.is_empty() && version == 0 => Asked::All,
        Some(topics) => {
            // Each topic once, as in Kafka. A short request could otherwise repeat a large topic until the memory is full.
            let mut seen = HashSet::new();
            let named = topics.iter().map(|topic| (topic.name.clone(), topic.topic_id));
            Asked::Some(named.filter(|topic| seen.insert(topic.clone())).collect())
        }
    };
    let may_create = version < 4 || request.allow_auto_topic_creation;
    let mut topics = DescribedTopics {
        call: &call,
        has_operations: request.include_topic_authorized_operations,
        list: EncodedList::new(version),
        slice: TimeSlice::begin(),
    };
    let is_cut_off = match asked {
        Asked::All => {
            let image = shard.image();
            let view = View::new(&shard, &image, &call);
            for topic in image.topics() {
                topics.slice.pause_if_over().await;
                if call.context.may_see(ResourceType::Topic, &topic.name) {
                    topics.add(&view, topic).await?;
                }
            }
            view.is_cut_off.get()
        }
        Asked::Some(asked) => {
            let mut refused = denied(&shard.image(), &call, &asked);
            if may_create {
                let mut missing = missing_names(&shard.image(), &asked);
                missing.retain(|name| !refused.contains_key(name));
                refused.extend(auto_create::create(&shard, &call, missing).await);
            }
            let image = shard.image();
            let view = View::new(&shard, &image, &call);
            for (name, id) in asked {
                topics.slice.pause_if_over().await;
                match find_asked(&view, name, id, &refused) {
                    Found::Topic(topic) => topics.add(&view, topic).await?,
                    Found::Error(entry) => topics.list.push(&topics.with_operations(entry))?,
                }
            }
            view.is_cut_off.get()
        }
    };
    if is_cut_off && let Some(close) = cut_off::count_answer(&call.context.connection) {
        return Ok(close);
    }
    let controller = controller(&shard.cluster.endpoints(call.listener()), shard.node.id);
    let brokers = shard.cluster.live_and_recent_endpoints(call.listener());
    let brokers = brokers.into_iter().map(|broker| {
        MetadataResponseBroker::default()
            .with_node_id(BrokerId(broker.id))
            .with_host(text(broker.host))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.map(text))
    });
    let operations = if request.include_cluster_authorized_operations {
        call.context.authorized_cluster_operations()
    } else {
        OPERATIONS_NOT_ASKED
    };
    let response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(text(shard.node.cluster_id.as_str())))
        .with_controller_id(controller)
        .with_cluster_authorized_operations(operations);
    call.reply_with_list(&topics.list, |topics| response.clone().with_topics(topics))
}

/// The topics of a response so far.
struct DescribedTopics<'a> {
    call: &'a Call,
    /// The client has asked for its authorized operations on each topic.
    has_operations: bool,
    list: EncodedList<MetadataResponseTopic>,
    slice: TimeSlice,
}

impl DescribedTopics<'_> {
    async fn add(&mut self, view: &View<'_>, topic: &TopicImage) -> Result<(), EncodeError> {
        let entry = self.with_operations(
            MetadataResponseTopic::default()
                .with_name(Some(topic_name(&topic.name)))
                .with_topic_id(topic.id)
                .with_is_internal(topic.is_internal())
                .with_topic_authorized_operations(OPERATIONS_NOT_ASKED),
        );
        let partitions = topic.partitions.iter();
        let partitions = partitions.map(|(index, partition)| view.partition(*index, partition));
        if topic.partition_count() <= PARTITIONS_WITHOUT_PAUSE {
            return self.list.push(&entry.with_partitions(partitions.collect()));
        }
        let mut list = EncodedList::new(view.version);
        for partition in partitions {
            list.push(&partition)?;
            self.slice.pause_if_over().await;
        }
        self.list
            .push_with_list(&list, |partitions| entry.clone().with_partitions(partitions))
    }

    /// As in Kafka, a name without a topic gets them, too: the client learns whether it may create one.
    fn with_operations(&self, mut entry: MetadataResponseTopic) -> MetadataResponseTopic {
        let is_hidden = [ErrorCode::TopicAuthorizationFailed, ErrorCode::UnknownTopicId]
            .contains(&ErrorCode::from_code(entry.error_code));
        if self.has_operations && !is_hidden {
            let name: &str = entry.name.as_ref().map_or("", |name| &***name);
            entry.topic_authorized_operations =
                self.call.context.authorized_operations(ResourceType::Topic, name);
        }
        entry
    }
}

enum Asked {
    All,
    Some(Vec<(Option<TopicName>, Uuid)>),
}

/// The requested topic names that do not exist, each once.
fn missing_names(image: &ClusterImage, asked: &[(Option<TopicName>, Uuid)]) -> Vec<String> {
    let names = asked
        .iter()
        .filter(|(_, id)| id.is_nil())
        .filter_map(|(name, _)| name.as_ref());
    let missing: HashSet<&str> = names
        .map(|name| &***name)
        .filter(|name| image.topic_by_name(name).is_none())
        .collect();
    missing.into_iter().map(str::to_owned).collect()
}

/// The requested names that the client may not describe, whether they exist or not.
fn denied(
    image: &ClusterImage,
    call: &Call,
    asked: &[(Option<TopicName>, Uuid)],
) -> HashMap<String, ErrorCode> {
    let names = asked.iter().filter_map(|(name, id)| match id.is_nil() {
        true => name.as_ref().map(|name| &***name),
        false => image.topic(*id).map(|topic| &*topic.name),
    });
    let denied = names.filter_map(|name| {
        let code = call.context.authorize(ResourceType::Topic, name).err()?;
        Some((name.to_owned(), code))
    });
    denied.collect()
}

enum Found<'a> {
    Topic(&'a TopicImage),
    Error(MetadataResponseTopic),
}

fn find_asked<'a>(
    view: &View<'a>,
    name: Option<TopicName>,
    id: Uuid,
    refused: &HashMap<String, ErrorCode>,
) -> Found<'a> {
    if !id.is_nil() {
        let code = match view.image.topic(id) {
            // The name stays hidden.
            Some(topic) if refused.contains_key(&*topic.name) => ErrorCode::TopicAuthorizationFailed,
            Some(topic) => return Found::Topic(topic),
            None => ErrorCode::UnknownTopicId,
        };
        let name = (view.version < NULL_NAME_SINCE).then(TopicName::default);
        return Found::Error(unknown(None, id, code).with_name(name));
    }
    let Some(name) = name else {
        return Found::Error(unknown(None, id, ErrorCode::InvalidTopicException));
    };
    let refused = refused.get(&**name);
    match view.image.topic_by_name(&name) {
        Some(topic) if refused != Some(&ErrorCode::TopicAuthorizationFailed) => Found::Topic(topic),
        _ => {
            let code = match refused {
                Some(code) => *code,
                None if metadata::controller::validate_topic_name(&name).is_err() => {
                    ErrorCode::InvalidTopicException
                }
                None => ErrorCode::UnknownTopicOrPartition,
            };
            Found::Error(unknown(Some(name), id, code))
        }
    }
}

fn unknown(name: Option<TopicName>, id: Uuid, code: ErrorCode) -> MetadataResponseTopic {
    // Before version 12 the name cannot be null.
    let name = Some(name.unwrap_or_default());
    MetadataResponseTopic::default()
        .with_error_code(code.code())
        .with_name(name)
        .with_topic_id(id)
        .with_topic_authorized_operations(OPERATIONS_NOT_ASKED)
}

/// The cluster image as one client's listener and API version show it.
struct View<'a> {
    image: &'a ClusterImage,
    reach: ReachableBrokers<'a>,
    version: i16,
    /// Whether a described partition has no leader because this broker is cut off.
    is_cut_off: Cell<bool>,
}

const NULL_NAME_SINCE: i16 = 12;
/// Version 0 omits replicas that are gone, and reports an error instead.
const ALL_REPLICAS_SINCE: i16 = 1;

impl<'a> View<'a> {
    fn new(shard: &Shard, image: &'a ClusterImage, call: &Call) -> View<'a> {
        View {
            image,
            reach: ReachableBrokers::new(shard, image, call.listener()),
            version: call.version(),
            is_cut_off: Cell::new(false),
        }
    }

    fn partition(&self, index: PartitionId, partition: &PartitionImage) -> MetadataResponsePartition {
        let (replicas, isr) = if self.version < ALL_REPLICAS_SINCE {
            (self.live(&partition.replicas), self.live(&partition.isr))
        } else {
            (broker_ids(&partition.replicas), broker_ids(&partition.isr))
        };
        if self.reach.is_cut_off(partition) {
            self.is_cut_off.set(true);
        }
        let are_missing = replicas.len() < partition.replicas.len() || isr.len() < partition.isr.len();
        let (leader, code) = match self.reach.leader(partition) {
            Ok(leader) if are_missing => (leader.0, ErrorCode::ReplicaNotAvailable),
            Ok(leader) => (leader.0, ErrorCode::None),
            Err(code) => (NO_LEADER, older_clients::translate(API.key, self.version, code)),
        };
        MetadataResponsePartition::default()
            .with_error_code(code.code())
            .with_partition_index(index.0)
            .with_leader_id(BrokerId(leader))
            .with_leader_epoch(partition.leader_epoch.0)
            .with_replica_nodes(replicas)
            .with_isr_nodes(isr)
            .with_offline_replicas(broker_ids(&self.reach.offline(partition)))
    }

    fn live(&self, replicas: &[types::BrokerId]) -> Vec<BrokerId> {
        let live = replicas.iter().filter(|replica| self.reach.is_live(**replica));
        live.map(|replica| BrokerId(replica.0)).collect()
    }
}
