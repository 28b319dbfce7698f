//! The handlers of Kafka's APIs. [`dispatch`] authenticates a connection and finds the handler of each request in the table of `api`.

mod api;
pub mod dispatch;
mod handling;
mod request;

pub use handling::activity::keep_history;
pub use handling::group_explanation;
