//! The feature by which brokers announce the balancer. No cluster finalizes a level of it.

use types::{BrokerId, ErrorCode};

use crate::controller::error::ApiError;
use crate::image::{BrokerImage, ClusterImage};

pub const BALANCE_VERSION_FEATURE: &str = "ringlog.balance.version";
pub(in crate::controller) const BALANCE_VERSION: i16 = 1;

pub fn knows_balancer(broker: &BrokerImage) -> bool {
    let mut features = broker.features.iter();
    features.any(|feature| feature.name == BALANCE_VERSION_FEATURE)
}

/// Fails if a registered broker that stays has an earlier release. It would ignore the rate of moves, and as the controller it would
/// neither continue them nor respect a decommission.
pub(super) fn check_support(
    image: &ClusterImage,
    is_leaving: impl Fn(BrokerId) -> bool,
) -> Result<(), ApiError> {
    let brokers = image.nodes().values();
    let older = brokers.filter(|broker| !knows_balancer(broker) && !is_leaving(broker.id));
    let older = Vec::from_iter(older.map(|broker| broker.id.to_string()));
    if older.is_empty() {
        return Ok(());
    }
    let message = format!(
        "These brokers have a version without the balancer: {}. Upgrade or unregister them first.",
        older.join(", ")
    );
    Err(ApiError::new(ErrorCode::UnsupportedVersion, message))
}
