//! The configs of topics, brokers and groups.

mod alter;
mod describe;

pub use alter::{Set, Unset};
pub use describe::{Describe, table};
