//! The handlers of the administrative APIs, and the recent metrics that they report.

mod api;
mod client_metrics;
mod handling;
mod history;

pub use self::api::{OWN_ROWS, ROWS};
pub use self::client_metrics::ClientMetrics;
pub use self::handling::activity::keep_history;
pub use self::handling::client_list::SoftwareCounts;
pub use self::handling::group_explanation;
pub use self::history::History;
