//! How far a mirror is behind its source. Commands, the console, the health and the metrics all take their numbers from here.

use serde_json::{Value, json};

use crate::{LinkStatus, PartitionProgress, TopicStatus};

/// The lag of a partition, or of several together.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Lag {
    pub records: u64,
    /// The time since the mirror last had everything that the source had.
    pub seconds: f64,
    /// The numbers are lower bounds, because the source or a leader has not reported on some partition.
    pub is_partial: bool,
}

impl Lag {
    pub const UNKNOWN: Lag = Lag {
        records: 0,
        seconds: 0.0,
        is_partial: true,
    };

    /// The lag of the partitions of both.
    pub fn and(self, other: Lag) -> Lag {
        Lag {
            records: self.records.saturating_add(other.records),
            seconds: self.seconds.max(other.seconds),
            is_partial: self.is_partial || other.is_partial,
        }
    }

    /// `None`: unknown. A lower bound of 0 says nothing, and would pass for a mirror that has caught up.
    pub fn known_records(self) -> Option<u64> {
        (self.records > 0 || !self.is_partial).then_some(self.records)
    }

    /// Like [`Lag::known_records`].
    pub fn known_seconds(self) -> Option<f64> {
        (self.seconds > 0.0 || !self.is_partial).then_some(self.seconds)
    }

    /// Sets the keys of a lag in a JSON object for users. An unknown number is null.
    pub fn write_to(self, object: &mut Value) {
        object["lag_records"] = json!(self.known_records());
        object["lag_seconds"] = json!(self.known_seconds());
        object["is_partial"] = json!(self.is_partial);
    }
}

impl PartitionProgress {
    pub fn lag(&self) -> Lag {
        let missing = self.source_end.map(|end| end.0.saturating_sub(self.end.0));
        Lag {
            records: missing.map_or(0, |missing| missing.max(0).unsigned_abs()),
            seconds: self.lag_seconds,
            is_partial: self.is_partial || missing.is_none(),
        }
    }
}

impl TopicStatus {
    pub fn lag(&self) -> Lag {
        Lag {
            records: self.lag_records,
            seconds: self.lag_seconds,
            is_partial: self.is_partial,
        }
    }
}

impl LinkStatus {
    pub fn lag(&self) -> Lag {
        Lag {
            records: self.lag_records,
            seconds: self.lag_seconds,
            is_partial: self.is_partial,
        }
    }

    /// The JSON for users. In the broker's response, each lag is a number.
    pub fn to_json(&self) -> Value {
        let mut json = json!(self);
        self.lag().write_to(&mut json);
        for (at, topic) in self.topics.iter().enumerate() {
            let json = &mut json["topics"][at];
            topic.lag().write_to(json);
            for (at, partition) in topic.partitions.iter().enumerate() {
                partition.lag().write_to(&mut json["partitions"][at]);
            }
        }
        json
    }
}
