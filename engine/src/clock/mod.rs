//! The time of day by which a broker deletes (invariant 23).
//!
//! A broker has three sources for it: its machine's clock, the majority of the brokers' clocks, and the time that it has trusted so
//! far, advanced by the monotonic clock. While they agree, the machine's clock counts. Otherwise data expires by the earliest of
//! them, and gets the latest as its timestamp. So a wrong source can delay a deletion, but cannot cause one.
//!
//! Each source is kept as its *origin*: its time at the monotonic clock's zero. That number changes only when the source jumps or drifts.

mod majority;
mod shared;
mod sources;

pub use majority::{BrokerClocks, MajorityTime};
pub use shared::Clock;
