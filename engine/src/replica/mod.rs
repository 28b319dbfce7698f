//! Replication rules of a partition. Pure code: no clock, no network, no disk.
//!
//! [`Leader`] tracks the offset of each follower, advances the high watermark and asks for changes of the ISR.
//! [`Follower`] decides where to fetch from, and what to do if its log diverges from the leader's. [`Sending`], [`Announced`] and
//! [`Window`] keep a stream in order. [`Throttle`] limits
//! the bandwidth of moves, [`ThrottleQueue`] shares it between shards, and [`Growth`] exempts what producers write meanwhile.
//!
//! Contract with the shard:
//! - Report each event with a `handle_*` method. Then execute the actions of [`Leader::poll_action`] or [`Follower::poll_action`]
//!   until it returns `None`.
//! - Call [`Leader::handle_timer`] every half of `replica.lag.time.max.ms`, as Kafka does.
//! - A follower fetches from the end of the records on *its* stable storage. The leader may send records that are not yet on its own.
//!   The high watermark counts durable ends only, including the leader's.
//!
//! Timeline of the loss that the last rule prevents: the leader counts records that a follower has only in memory, and
//! acknowledges them. Then all machines lose power at once.

mod follower;
mod growth;
mod leader;
#[cfg(test)]
mod model;
mod stream;
mod throttle;
mod throttle_queue;

pub use follower::{
    Diverging, FetchPosition, FetchedPartition, Follower, FollowerAction, FollowerLog, FollowerState,
    Refusal, Tiered,
};
pub use growth::Growth;
pub use leader::{
    ASK_AGAIN_AFTER, AlterIsr, FollowerFetch, FollowerLag, FollowerView, Leader, LeaderAction, LogEnds,
    PartitionState, Replica,
};
pub use stream::{Announced, Announcement, Sending, Window};
pub use throttle::Throttle;
pub use throttle_queue::ThrottleQueue;
