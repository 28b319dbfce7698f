//! Topics and their partitions.

mod add_partitions;
mod create;
mod deletable;
mod delete;
mod delete_records;
mod deleted;
pub mod describe;
mod list;

pub use add_partitions::AddPartitions;
pub use create::Create;
pub use delete::{Delete, what_stays};
pub use delete_records::{DeleteRecords, Deletions};
pub use deleted::{ListDeleted, Purge};
pub use describe::Describe;
pub use list::{List, Listing, Sort};
