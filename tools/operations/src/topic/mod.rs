//! Topics and their partitions.

mod add_partitions;
mod create;
mod delete;
mod delete_records;
pub mod describe;
mod list;

pub use add_partitions::AddPartitions;
pub use create::Create;
pub use delete::Delete;
pub use delete_records::DeleteRecords;
pub use describe::Describe;
pub use list::{List, Listing, Sort};
