//! Topics, groups, producers and connections come and go, and the brokers' memory levels off.
//!
//! `scenario` states the rule, and `application` is the load.

mod application;
mod scenario;

pub use scenario::Churn;
