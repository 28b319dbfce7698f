//! Typed configuration of a group: its overrides, then the values of its broker.

use super::read::Reader;

/// Settings of a group of the newer protocols.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    pub consumer_session_timeout_ms: u32,
    pub consumer_heartbeat_interval_ms: u32,
    pub consumer_assignment_interval_ms: u32,
    pub share_session_timeout_ms: u32,
    pub share_heartbeat_interval_ms: u32,
    pub share_assignment_interval_ms: u32,
    /// How long a record is locked for the member that got it.
    pub share_record_lock_ms: u32,
    /// Largest number of deliveries of a record.
    pub share_delivery_count: u32,
    /// Largest number of locked records in a partition.
    pub share_record_locks: u32,
    pub share_offset_reset: OffsetReset,
    /// Whether records of open and aborted transactions are left out.
    pub share_read_committed: bool,
    /// Whether members can lock a record for longer.
    pub share_renewal: bool,
    /// The topic for records that a share group gives up.
    pub dead_letter_topic: Option<String>,
    /// Whether that topic gets the records themselves, not only headers that name them.
    pub dead_letter_copies: bool,
    pub streams_session_timeout_ms: u32,
    pub streams_heartbeat_interval_ms: u32,
    pub streams_assignment_interval_ms: u32,
    pub streams_initial_delay_ms: u32,
    /// Copies of each task's state.
    pub streams_standby_count: u32,
    pub streams_rack_aware_tags: Vec<String>,
    pub streams_task_offset_interval_ms: u32,
    /// Missing records with which a copy of the state counts as complete.
    pub streams_recovery_lag: u64,
}

/// Where a new share group starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    Latest,
    Earliest,
    /// At the first record that is not older.
    ByDuration {
        ms: u64,
    },
}

impl GroupConfig {
    pub(super) fn read(reader: &Reader<'_>) -> GroupConfig {
        GroupConfig {
            consumer_session_timeout_ms: reader.count("consumer.session.timeout.ms"),
            consumer_heartbeat_interval_ms: reader.count("consumer.heartbeat.interval.ms"),
            consumer_assignment_interval_ms: reader.count("consumer.assignment.interval.ms"),
            share_session_timeout_ms: reader.count("share.session.timeout.ms"),
            share_heartbeat_interval_ms: reader.count("share.heartbeat.interval.ms"),
            share_assignment_interval_ms: reader.count("share.assignment.interval.ms"),
            share_record_lock_ms: reader.count("share.record.lock.duration.ms"),
            share_delivery_count: reader.count("share.delivery.count.limit"),
            share_record_locks: reader.count("share.partition.max.record.locks"),
            share_offset_reset: OffsetReset::read(
                &reader.text("share.auto.offset.reset").unwrap_or_default(),
            ),
            share_read_committed: reader.text("share.isolation.level").as_deref() == Some("read_committed"),
            share_renewal: reader.boolean("share.renew.acknowledge.enable"),
            dead_letter_topic: reader
                .text("errors.deadletterqueue.topic.name")
                .filter(|name| !name.is_empty()),
            dead_letter_copies: reader.boolean("errors.deadletterqueue.copy.record.enable"),
            streams_session_timeout_ms: reader.count("streams.session.timeout.ms"),
            streams_heartbeat_interval_ms: reader.count("streams.heartbeat.interval.ms"),
            streams_assignment_interval_ms: reader.count("streams.assignment.interval.ms"),
            streams_initial_delay_ms: reader.count("streams.initial.rebalance.delay.ms"),
            streams_standby_count: reader.count("streams.num.standby.replicas"),
            streams_rack_aware_tags: reader
                .list("streams.rack.aware.assignment.tags")
                .unwrap_or_default(),
            streams_task_offset_interval_ms: reader.count("streams.task.offset.interval.ms"),
            streams_recovery_lag: reader.amount("streams.acceptable.recovery.lag"),
        }
    }
}

impl OffsetReset {
    /// The text has passed the checks of its property.
    fn read(text: &str) -> OffsetReset {
        match text.split_once(':') {
            Some((_, duration)) => OffsetReset::ByDuration {
                ms: crate::iso_duration::parse_ms(duration).unwrap_or_default(),
            },
            None if text == "earliest" => OffsetReset::Earliest,
            None => OffsetReset::Latest,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a share group starts days too early, or skips records.
    #[test]
    fn offset_resets_are_read() {
        assert_eq!(OffsetReset::read("latest"), OffsetReset::Latest);
        assert_eq!(OffsetReset::read("earliest"), OffsetReset::Earliest);
        let ms = |text| match OffsetReset::read(text) {
            OffsetReset::ByDuration { ms } => ms,
            other => panic!("{other:?}"),
        };
        assert_eq!(ms("by_duration:P1DT2H3M4.5S"), 93_784_500);
        assert_eq!(ms("by_duration:PT15M"), 900_000);
    }
}
