//! The configs of topics, brokers and groups.

mod alter;
mod deletion;
mod describe;

pub use alter::{Set, Unset};
pub use deletion::may_delete_records;
pub use describe::{Describe, table};
