//! Requests of streams groups.

use types::ErrorCode;

use super::row::apis;
use crate::shape::Kind;
use crate::{Reader, Value, WireError, Writer};

apis! {
    88, 0..=1, flexible 0: declared StreamsGroupHeartbeatRequest => declared StreamsGroupHeartbeatResponse;
    89, 0..=1, flexible 0: declared StreamsGroupDescribeRequest => declared StreamsGroupDescribeResponse;
}

/// Partitions by subtopology.
pub type TaskIds = Vec<(String, Vec<i32>)>;

/// Subtopology, partition, and the sum of the offsets of its changelogs.
pub type TaskOffset = (String, i32, i64);

crate::structures! {
    /// A field that is `None` has not changed since the last heartbeat.
    pub struct StreamsGroupHeartbeatRequest {
        group_id: String,
        member_id: String,
        /// 0: the client joins. -1: it leaves. -2: a static member leaves for a while.
        member_epoch: i32,
        endpoint_information_epoch: i32,
        instance_id: Option<String>,
        rack_id: Option<String>,
        /// -1: unchanged.
        rebalance_timeout_ms: i32,
        /// Set when the client joins.
        topology: Option<Topology>,
        active_tasks: Option<TaskIds>,
        standby_tasks: Option<TaskIds>,
        warmup_tasks: Option<TaskIds>,
        process_id: Option<String>,
        /// Host and port at which the application answers queries.
        user_endpoint: Option<(String, u16)>,
        client_tags: Option<Vec<(String, String)>>,
        /// How far the member has each state on its disk.
        task_offsets: Option<Vec<TaskOffset>>,
        /// Where the changelogs end.
        task_end_offsets: Option<Vec<TaskOffset>>,
        shutdown_application: bool,
    }

    /// The topics of an application, and how its subtopologies use them. The group's record has the same fields.
    #[derive(Eq)]
    pub struct Topology {
        epoch: i32,
        subtopologies: Vec<Subtopology>,
    }

    #[derive(Eq)]
    pub struct Subtopology {
        id: String,
        source_topics: Vec<String>,
        source_topic_regex: Vec<String>,
        state_changelog_topics: Vec<StreamsTopic>,
        repartition_sink_topics: Vec<String>,
        repartition_source_topics: Vec<StreamsTopic>,
        copartition_groups: Vec<CopartitionGroup>,
    }

    /// A topic that the broker creates for the application.
    #[derive(Eq)]
    pub struct StreamsTopic {
        name: String,
        /// 0: it depends on the other topics.
        partition_count: i32,
        /// 0: the broker's default.
        replication_factor: i16,
        configs: Vec<(String, String)>,
    }

    /// Topics that need the same number of partitions, by their positions in the lists of the subtopology.
    #[derive(Eq)]
    pub struct CopartitionGroup {
        source_topics: Vec<i16>,
        source_topic_regex: Vec<i16>,
        repartition_source_topics: Vec<i16>,
    }

    #[derive(Eq)]
    pub struct StreamsGroupHeartbeatResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        member_id: String,
        member_epoch: i32,
        heartbeat_interval_ms: i32,
        /// Always 0, as from Kafka: clients of version 0 have no warm-up tasks.
        acceptable_recovery_lag_legacy: i32 [until 0],
        task_offset_interval_ms: i32,
        acceptable_recovery_lag: i64 [since 1] = -1,
        status: Option<Vec<(StreamsStatus, String)>> = Some(Vec::new()),
        /// The three lists of tasks are `None` if none has changed.
        active_tasks: Option<TaskIds>,
        standby_tasks: Option<TaskIds>,
        warmup_tasks: Option<TaskIds>,
        topology_description_required: bool [since 1],
        endpoint_information_epoch: i32,
        /// `None`: the client knows them.
        partitions_by_user_endpoint: Option<Vec<EndpointPartitions>>,
    }

    /// Partitions whose records an instance of the application has, for its queries.
    #[derive(Eq)]
    pub struct EndpointPartitions {
        endpoint: (String, u16),
        active: Vec<(String, Vec<i32>)>,
        standby: Vec<(String, Vec<i32>)>,
    }

    pub struct StreamsGroupDescribeRequest {
        group_ids: Vec<String>,
        include_authorized_operations: bool,
        include_topology_description: bool [since 1],
    }

    pub struct StreamsGroupDescribeResponse {
        throttle_time_ms: i32,
        groups: Vec<DescribedStreamsGroup>,
    }

    #[derive(Eq)]
    pub struct DescribedStreamsGroup {
        error_code: ErrorCode,
        error_message: Option<String>,
        group_id: String,
        group_state: String,
        group_epoch: i32,
        assignment_epoch: i32,
        topology: Option<Topology> as Described,
        members: Vec<DescribedStreamsMember>,
        authorized_operations: i32,
        /// The mark of a null struct. Only brokers with a plugin have a description (KIP-1331).
        topology_description: i8 [since 1] = -1,
        /// 0: not asked. 1: not stored.
        topology_description_status: i8 [since 1],
        assignor_name: Option<String> [since 1],
    }

    #[derive(Eq)]
    pub struct DescribedStreamsMember {
        member_id: String,
        member_epoch: i32,
        instance_id: Option<String>,
        rack_id: Option<String>,
        client_id: String,
        client_host: String,
        topology_epoch: i32,
        process_id: String,
        user_endpoint: Option<(String, u16)>,
        client_tags: Vec<(String, String)>,
        task_offsets: Vec<TaskOffset>,
        task_end_offsets: Vec<TaskOffset>,
        assignment: StreamsAssignment,
        target_assignment: StreamsAssignment,
        is_classic: bool,
    }

    #[derive(Eq)]
    pub struct StreamsAssignment {
        active_tasks: TaskIds,
        standby_tasks: TaskIds,
        warmup_tasks: TaskIds,
    }
}

/// The layout of a topology in StreamsGroupDescribe.
struct Described;

/// The layout of described subtopologies. Kafka sends null while it waits for the topics.
struct DescribedOrNull;

crate::layouts! {
    impl<Described> for Topology { epoch, subtopologies as DescribedOrNull }
    impl<Described> for Subtopology {
        id, source_topics, repartition_sink_topics, state_changelog_topics, repartition_source_topics
    }
}

impl Value<DescribedOrNull> for Vec<Subtopology> {
    const KIND: Kind = <Self as Value<Described>>::KIND;
    const IS_NULLABLE: bool = true;

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        <Option<Self> as Value<Described>>::read(reader, version).map(Option::unwrap_or_default)
    }

    fn write(&self, out: &mut Writer, version: i16) {
        Value::<Described>::write(self, out, version);
    }
}

/// A status of the application that the coordinator reports to a client. The number is Kafka's code.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StreamsStatus {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
    /// Known since version 1 of the heartbeat.
    MissingClientTags = 6,
}

impl Value for StreamsStatus {
    const KIND: Kind = Kind::I8;

    fn read(reader: &mut Reader<'_>, _: i16) -> Result<Self, WireError> {
        Ok(match reader.i8()? {
            0 => Self::StaleTopology,
            1 => Self::MissingSourceTopics,
            2 => Self::IncorrectlyPartitionedTopics,
            3 => Self::MissingInternalTopics,
            4 => Self::ShutdownApplication,
            5 => Self::AssignmentDelayed,
            6 => Self::MissingClientTags,
            code => {
                return Err(WireError::Unknown {
                    what: "status",
                    value: code.into(),
                });
            }
        })
    }

    fn write(&self, out: &mut Writer, _: i16) {
        out.i8(*self as i8);
    }
}

impl Topology {
    /// All topics that the application reads or writes.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = subtopology.state_changelog_topics.iter();
            subtopology
                .inputs()
                .chain(changelogs.map(|topic| topic.name.as_str()))
        })
    }

    /// Topics that the broker creates for the application.
    pub fn internal_topics(&self) -> impl Iterator<Item = &StreamsTopic> {
        self.subtopologies.iter().flat_map(|subtopology| {
            let changelogs = &subtopology.state_changelog_topics;
            subtopology.repartition_source_topics.iter().chain(changelogs)
        })
    }
}

impl Subtopology {
    /// Topics whose partitions are the tasks.
    pub fn inputs(&self) -> impl Iterator<Item = &str> {
        let repartitioned = self.repartition_source_topics.iter();
        let sources = self.source_topics.iter().map(String::as_str);
        sources.chain(repartitioned.map(|topic| topic.name.as_str()))
    }
}
