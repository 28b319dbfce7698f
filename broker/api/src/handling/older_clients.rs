//! Error codes that the clients of an API's older versions cannot handle, and the codes that they get instead.
//!
//! Clients fail for good at a code that they do not expect, even if a retry would succeed. The group coordinator's rules have further
//! cases, which depend on the state of a group.

use kafka_protocol::messages::ApiKey;
use types::ErrorCode;

/// A version that no API has reached.
const NEVER: i16 = i16::MAX;

/// The API, the code, the first version whose clients all handle that code, and the code for earlier versions.
#[rustfmt::skip]
const TRANSLATIONS: &[(ApiKey, ErrorCode, i16, ErrorCode)] = {
    use ApiKey::*;
    use ErrorCode::*;
    &[
        // KIP-112
        (Produce, KafkaStorageError, 4, NotLeaderOrFollower),
        (Fetch, KafkaStorageError, 6, NotLeaderOrFollower),
        // KIP-207
        (ListOffsets, OffsetNotAvailable, 5, LeaderNotAvailable),
        // KAFKA-6546
        (Metadata, ListenerNotFound, 6, LeaderNotAvailable),
        // KIP-322
        (DeleteTopics, TopicDeletionDisabled, 3, InvalidRequest),
        // KIP-588
        (InitProducerId, ProducerFenced, 4, InvalidProducerEpoch),
        (AddPartitionsToTxn, ProducerFenced, 2, InvalidProducerEpoch),
        (AddOffsetsToTxn, ProducerFenced, 2, InvalidProducerEpoch),
        (EndTxn, ProducerFenced, 2, InvalidProducerEpoch),
        // KIP-890
        (Produce, TransactionAbortable, 11, InvalidTxnState),
        (TxnOffsetCommit, TransactionAbortable, 4, InvalidTxnState),
        // KAFKA-7296
        (TxnOffsetCommit, CoordinatorLoadInProgress, 2, CoordinatorNotAvailable),
        // Java's consumer throws before 3.9, and some of those releases send version 9.
        (OffsetFetch, CoordinatorNotAvailable, 10, NotCoordinator),
        // A member keeps its assignment while the coordinator loads. One that has none yet joins again.
        (Heartbeat, CoordinatorLoadInProgress, NEVER, None),
        (SyncGroup, CoordinatorLoadInProgress, NEVER, RebalanceInProgress),
    ]
};

/// The code that a client gets for `code` in this version of an API.
pub fn translate(api_key: i16, version: i16, code: ErrorCode) -> ErrorCode {
    if code.is_ok() {
        return code;
    }
    let mut rows = TRANSLATIONS.iter();
    let row = rows.find(|(api, new, since, _)| *api as i16 == api_key && *new == code && version < *since);
    row.map_or(code, |(.., old)| *old)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: consumers throw when they meet a coordinator that loads.
    #[test]
    fn members_never_hear_of_a_loading_coordinator_after_their_join() {
        let sent = |key, version| translate(key, version, ErrorCode::CoordinatorLoadInProgress).code();
        assert_eq!([sent(11, 9), sent(12, 4), sent(14, 5)], [14, 0, 27]);
    }
}
