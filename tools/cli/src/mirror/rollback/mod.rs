//! `ringlog mirror rollback`.
//!
//! [`prepare`] checks the old cluster, [`scope`] makes the topics read-only, [`transfer`] appends their records, and [`groups`]
//! translates the offsets. Each transaction in the old cluster has records and the progress that covers them. A new run fences the
//! earlier one before it reads that progress, so no record is appended twice.

mod command;
mod groups;
mod prepare;
mod scope;
mod transfer;

pub use command::Rollback;

fn rejection(text: String) -> crate::CliError {
    operations::Error::Mirror(text).into()
}
