//! Runs the mirrors, whose rules are in the crate `mirror`. A broker without a link has no timer here, and answers only the admin API.
//!
//! | file | where it runs | work |
//! |---|---|---|
//! | `service`, `host` | main thread | starts the tasks, and holds the state that they share |
//! | `requests`, `status`, `truncation`, `rollback`, `refusals` | main thread | the admin API |
//! | `link_task/` | main thread of the controller's broker | for each link, runs `catalog` and `groups`, promotions and failovers |
//! | `catalog/` | main thread | copies topics, configs, ACLs and quotas |
//! | `groups/` | main thread | copies the offsets of groups |
//! | `compaction` | main thread | asks the source before this broker compacts a mirror |
//! | `copy/` | each shard | fetches the records from the source, and appends them |
//! | `source_acls` | | keeps a link from dropping the source's ACLs |
//! | `source`, `source_marks`, `local` | | connections to the source, and to this cluster |

mod catalog;
mod compaction;
mod copy;
mod groups;
mod host;
mod link_task;
mod local;
mod refusals;
mod requests;
mod rollback;
mod service;
mod source;
mod source_acls;
mod source_marks;
mod status;
mod truncation;

pub use service::Mirrors;
