//! Compares a client's leader epoch with the partition's.

use types::ErrorCode;

/// Checks the leader epoch that a client knows (KIP-320). -1: it knows none.
pub fn check_leader_epoch(known: i32, ours: i32) -> Result<(), ErrorCode> {
    match known {
        -1 => Ok(()),
        known if known < ours => Err(ErrorCode::FencedLeaderEpoch),
        known if known > ours => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}
