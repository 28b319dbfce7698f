//! The feature `share.version`, whose level 0 turns off all APIs that clients use for share groups.

use metadata::controller::serves_share_groups;
use shard::Shard;
use types::ErrorCode;

pub const DISABLED: &str =
    "The cluster does not serve share groups: the level of its feature share.version is 0.";

/// # Errors
/// UNSUPPORTED_VERSION, as in Kafka, if the cluster does not serve share groups.
pub fn check(shard: &Shard) -> Result<(), ErrorCode> {
    match serves_share_groups(&shard.image()) {
        true => Ok(()),
        false => Err(ErrorCode::UnsupportedVersion),
    }
}
