//! The quotas of users, client ids and addresses.

mod alter;
mod entity;
mod list;

pub use alter::{Remove, Set, alter, parse_quota, quota_names};
pub use entity::{CLIENT_ID, Entity, IP, PARTS, USER};
pub use list::{List, Quota, number, table};
