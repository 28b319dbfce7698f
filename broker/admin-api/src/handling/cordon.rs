//! Changes of `cordoned.log.dirs`.

use config::{CORDONED_LOG_DIRS, ConfigView, Overrides, Resource, Write, adds_to_cordon};
use metadata::controller::ApiError;
use metadata::image::ClusterImage;
use node::log_dirs::supports_cordon;
use shard::Shard;
use types::ErrorCode;

/// The new value, if the writes cordon something. Only the broker itself can [`check`] it.
pub fn extended<'a>(current: &Overrides, writes: &'a [Write]) -> Option<&'a str> {
    let before = current.get(CORDONED_LOG_DIRS).map_or("", String::as_str);
    let write = writes.iter().find(|write| write.name == CORDONED_LOG_DIRS)?;
    write
        .value
        .as_deref()
        .filter(|after| adds_to_cordon(before, after))
}

pub fn check(view: &ConfigView<'_>, image: &ClusterImage, value: &str) -> Result<(), ApiError> {
    let checked = view.check_cordon(value);
    checked.map_err(|error| ApiError::config(&error, Resource::Broker))?;
    if supports_cordon(image) {
        return Ok(());
    }
    let text = format!("{CORDONED_LOG_DIRS} cannot be set until metadata.version is at least 4.3-IV0.");
    Err(ApiError::new(ErrorCode::InvalidConfig, text))
}

/// Tells the controller of a changed cordon before the client gets its response, so that the client's next topic respects it.
pub async fn report(shard: &Shard) {
    let node = &shard.node;
    if let Some(request) = node.log_dirs.cordon_report(node.id, node.session.broker_epoch()) {
        let _the_main_thread_repeats_it = shard.call_controller(request).await;
    }
}
