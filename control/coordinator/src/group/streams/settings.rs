//! Settings of streams groups.

/// The current settings of a streams group (`streams.*`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupSettings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
    pub initial_rebalance_delay_ms: i32,
    pub standby_count: usize,
    /// Client tags that every member must have.
    pub rack_aware_tags: Vec<String>,
    /// How often a member reports how much of its state it has.
    pub task_offset_interval_ms: i32,
    /// With this many missing records, a copy of the state counts as complete.
    pub acceptable_recovery_lag: i64,
}
