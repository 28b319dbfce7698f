//! The work for a link that one broker does for the whole cluster: the controller's broker, while its session is live.
//!
//! Each part is a loop with its own connections, so a slow part delays no other one. Nothing here is persistent: a new controller finds
//! the phases in the metadata, and gathers the evidence again.
//!
//! | file | work |
//! |---|---|
//! | `supervisor`, `task` | starts and ends the task of each link; the state that its loops share |
//! | `rounds` | copies topics and configs, ACLs and quotas, and the offsets of groups at their intervals |
//! | `promotions`, `failovers` | gather the evidence for `mirror::promotion` and `mirror::failover`, and complete them |
//! | `strays` | watches the source for writes to promoted topics |
//! | `source_ends` | asks the source for the ends of its logs |
//! | `reports` | what the loops have found, for the status, the metrics and `/health` |

mod failovers;
mod promotions;
mod reports;
mod rounds;
pub(super) mod source_ends;
mod strays;
mod supervisor;
mod task;

pub use reports::LinkReports;
pub use supervisor::supervise;
pub use task::LinkTask;
