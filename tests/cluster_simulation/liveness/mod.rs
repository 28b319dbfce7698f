//! The faults of a minority stay for good, and the healthy brokers must take writes again.
//!
//! `case` chooses a seed's fault and its victim, `fault` causes it, `stalls` judges the acknowledgements, and `scenario` runs it all.

mod case;
mod fault;
mod scenario;
mod stalls;

pub use scenario::Liveness;
