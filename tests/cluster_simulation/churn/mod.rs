//! Topics, groups, producers and connections come and go, and the brokers' memory levels off.
//!
//! `scenario` states the rule, `application` is the load, and `heap` counts the memory.

mod application;
mod heap;
mod scenario;

pub use scenario::Churn;
