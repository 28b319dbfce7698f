//! Requests of the quorum that keeps the metadata log (KIP-595, KIP-630, KIP-853, KIP-996).

use super::row::apis;

apis! {
    52, 0..=2, flexible 0: library VoteRequest {
        ClusterId: String [null],
        VoterId: I32 [since 1],
        Topics: [{
            TopicName: String,
            Partitions: [{
                PartitionIndex: I32,
                ReplicaEpoch: I32,
                ReplicaId: I32,
                ReplicaDirectoryId: Uuid [since 1],
                VoterDirectoryId: Uuid [since 1],
                LastOffsetEpoch: I32,
                LastOffset: I64,
                PreVote: I8 [since 2],
            }],
        }],
    } => library VoteResponse, unthrottled;
    53, 0..=1, flexible 1: library BeginQuorumEpochRequest {
        ClusterId: String [null],
        VoterId: I32 [since 1],
        Topics: [{
            TopicName: String,
            Partitions: [{
                PartitionIndex: I32,
                VoterDirectoryId: Uuid [since 1],
                LeaderId: I32,
                LeaderEpoch: I32,
            }],
        }],
        LeaderEndpoints: [{ Name: String, Host: String, Port: I16 }] [since 1],
    } => library BeginQuorumEpochResponse, unthrottled;
    54, 0..=1, flexible 1: library EndQuorumEpochRequest {
        ClusterId: String [null],
        Topics: [{
            TopicName: String,
            Partitions: [{
                PartitionIndex: I32,
                LeaderId: I32,
                LeaderEpoch: I32,
                PreferredSuccessors: [I32] [until 0],
                PreferredCandidates: [{ CandidateId: I32, CandidateDirectoryId: Uuid }] [since 1],
            }],
        }],
        LeaderEndpoints: [{ Name: String, Host: String, Port: I16 }] [since 1],
    } => library EndQuorumEpochResponse, unthrottled;
    55, 0..=2, flexible 0: library DescribeQuorumRequest {
        Topics: [{ TopicName: String, Partitions: [{ PartitionIndex: I32 }] }],
    } => library DescribeQuorumResponse, unthrottled;
    59, 0..=1, flexible 0: library FetchSnapshotRequest {
        ClusterId: String [null, tagged 0],
        ReplicaId: I32,
        MaxBytes: I32,
        Topics: [{
            Name: String,
            Partitions: [{
                Partition: I32,
                CurrentLeaderEpoch: I32,
                SnapshotId: { EndOffset: I64, Epoch: I32 },
                Position: I64,
                ReplicaDirectoryId: Uuid [since 1, tagged 0],
            }],
        }],
    } => library FetchSnapshotResponse;
    80, 0..=0, flexible 0: library AddRaftVoterRequest {
        ClusterId: String [null],
        TimeoutMs: I32,
        VoterId: I32,
        VoterDirectoryId: Uuid,
        Listeners: [{ Name: String, Host: String, Port: I16 }],
    } => library AddRaftVoterResponse;
    81, 0..=0, flexible 0: library RemoveRaftVoterRequest {
        ClusterId: String [null],
        VoterId: I32,
        VoterDirectoryId: Uuid,
    } => library RemoveRaftVoterResponse;
    82, 0..=0, flexible 0: library UpdateRaftVoterRequest {
        ClusterId: String [null],
        CurrentLeaderEpoch: I32,
        VoterId: I32,
        VoterDirectoryId: Uuid,
        Listeners: [{ Name: String, Host: String, Port: I16 }],
        KRaftVersionFeature: { MinSupportedVersion: I16, MaxSupportedVersion: I16 },
    } => library UpdateRaftVoterResponse;
}
