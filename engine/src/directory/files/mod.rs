//! The formats of the files that Kafka also keeps at the top of a log directory.

pub(super) mod clean_shutdown;
pub(super) mod meta_properties;
pub(super) mod offset_checkpoint;
