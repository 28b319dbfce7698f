//! The changes of the cluster in the audit trail: which ones a request has made, and how the log and the audit topic name them.
//! The events then wait in the queue of `node::audit`.

mod asked;
mod change;
mod registry_requester;
mod report;

pub use asked::Asked;
pub use change::Change;
pub use registry_requester::RegistryRequester;
pub use report::{changed, committed_without_member, may_have_changed};
