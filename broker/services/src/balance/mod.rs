//! Runs the balancer, whose rules are in the crate `balancer`. With `ringlog.balance=off`, no state and no topic that can grow, a broker
//! has no timer here, and answers only the admin API.
//!
//! | file | where it runs | work |
//! |---|---|---|
//! | `service`, `host` | main thread | starts a term when one is due, and holds the state that the tasks share |
//! | `requests`, `decommission`, `forwarding` | main thread | the admin API |
//! | `votes` | main thread of the controller's broker | changes the quorum's voters before a decommission |
//! | `report` | main thread and shards | describes this broker's disks and replicas |
//! | `term` | main thread of the controller's broker | decides when rounds and turns take place |
//! | `round`, `actions` | the same | collects the reports of all brokers; sends a turn's actions to the controller |
//! | `metrics`, `progress_log`, `audit_event` | the same | metrics; log lines about finished moves and new obstacles; the audit trail |
//! | `background`, `facts` | helper thread | calls the rules with the facts of an image |

mod actions;
mod audit_event;
mod background;
mod decommission;
mod facts;
mod forwarding;
mod host;
mod metrics;
mod progress_log;
mod report;
mod requests;
mod round;
mod service;
mod term;
mod votes;

pub use service::Balancing;
