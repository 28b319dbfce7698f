//! Requests about brokers and the cluster.

use kafka_protocol::protocol::StrBytes;

use super::row::apis;

apis! {
    18, 0..=5, flexible 3: declared ApiVersionsRequest => wrapped ApiVersionsResponse;
    34, 1..=2, flexible 2: library AlterReplicaLogDirsRequest {
        Dirs: [{ Path: String, Topics: [{ Name: String, Partitions: [I32] }] }],
    } => library AlterReplicaLogDirsResponse;
    35, 1..=5, flexible 2: wrapped DescribeLogDirsRequest {
        Topics: [{ Topic: String, Partitions: [I32] }] [null],
    } => declared DescribeLogDirsResponse;
    43, 0..=2, flexible 2: library ElectLeadersRequest {
        ElectionType: I8 [since 1],
        TopicPartitions: [{ Topic: String, Partitions: [I32] }] [null],
        TimeoutMs: I32,
    } => library ElectLeadersResponse;
    45, 0..=1, flexible 0: library AlterPartitionReassignmentsRequest {
        TimeoutMs: I32,
        AllowReplicationFactorChange: I8 [since 1],
        Topics: [{ Name: String, Partitions: [{ PartitionIndex: I32, Replicas: [I32] [null] }] }],
    } => library AlterPartitionReassignmentsResponse;
    46, 0..=0, flexible 0: library ListPartitionReassignmentsRequest {
        TimeoutMs: I32,
        Topics: [{ Name: String, PartitionIndexes: [I32] }] [null],
    } => library ListPartitionReassignmentsResponse;
    57, 0..=2, flexible 0: library UpdateFeaturesRequest {
        TimeoutMs: I32,
        FeatureUpdates: [{
            Feature: String,
            MaxVersionLevel: I16,
            AllowDowngrade: I8 [until 0],
            UpgradeType: I8 [since 1],
        }],
        ValidateOnly: I8 [since 1],
    } => library UpdateFeaturesResponse;
    60, 0..=2, flexible 0: library DescribeClusterRequest {
        IncludeClusterAuthorizedOperations: I8,
        EndpointType: I8 [since 1],
        IncludeFencedBrokers: I8 [since 2],
    } => library DescribeClusterResponse;
    64, 0..=0, flexible 0: library UnregisterBrokerRequest { BrokerId: I32 }
        => library UnregisterBrokerResponse;
    94, 0..=0, flexible 0: declared UnregisterControllerRequest => declared UnregisterControllerResponse;
}

crate::structures! {
    /// The client's software, and the broker that it expects (KIP-1242).
    pub struct ApiVersionsRequest {
        client_software_name: StrBytes [since 3],
        client_software_version: StrBytes [since 3],
        /// The cluster that the client expects; null = any.
        cluster_id: Option<StrBytes> [since 5],
        /// The broker that the client expects; -1 = any.
        node_id: i32 [since 5] = -1,
    }

    pub struct UnregisterControllerRequest {
        controller_id: i32,
    }

    pub struct UnregisterControllerResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<StrBytes>,
    }

    pub struct DescribeLogDirsResponse {
        throttle_time_ms: i32,
        error_code: i16 [since 3],
        results: Vec<DescribeLogDirsResult>,
    }

    pub struct DescribeLogDirsResult {
        error_code: i16,
        log_dir: StrBytes,
        topics: Vec<DescribeLogDirsTopic>,
        /// Size of the volume; -1 = unknown.
        total_bytes: i64 [since 4] = -1,
        usable_bytes: i64 [since 4] = -1,
        /// The directory gets no new partitions (KIP-1066).
        is_cordoned: bool [since 5],
    }

    pub struct DescribeLogDirsTopic {
        name: StrBytes,
        partitions: Vec<DescribeLogDirsPartition>,
    }

    #[derive(Copy)]
    pub struct DescribeLogDirsPartition {
        partition_index: i32,
        partition_size_bytes: i64,
        offset_lag: i64,
        is_future: bool,
    }
}
