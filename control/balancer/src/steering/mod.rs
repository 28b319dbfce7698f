//! Steers a cluster towards the goals of the planner: decides when to plan, and which steps start and end.
//!
//! The caller passes on the brokers' reports, and calls [`Balancer::turn`] after each round of them and after each change of the
//! metadata. Whatever must survive a change of the controller is in the metadata. A new balancer only waits longer, and forgets cooldowns.
//!
//! W is `ringlog.balance.window.ms`. The property tests check these invariants at each step, and each has a planted bug.
//!
//! - **COPIES.** A step needs a leader to copy from, and never lowers the number of replicas. A new leader is in sync.
//! - **RACKS.** Only healing and a decommission may lower a partition's number of racks, or take its leader to a worse rack.
//! - **ROOM.** A move names its log directory, whose file system stays within `disk.percent` with all that is on its way there. A move is
//!   cancelled if that file system would pass halfway from there to 100 %.
//! - **CORDON.** A broker or log directory that is cordoned, decommissioned or down gets no replica.
//! - **FEW.** At most 2 large moves run into a broker, 4 out of it and 1 inside it. With the small ones, at most 64, and 512 in all.
//! - **ENDS.** A move finishes, or is cancelled with a reason. A goal that is out of reach is an obstacle, and causes no loop.
//! - **OPERATOR.** The balancer cancels only its own moves. A partition that an operator has assigned or excluded moves only for healing or
//!   a decommission.
//! - **STABLE.** Racks, leaders and load wait until all brokers have been up for W. The other goals never wait for that.
//! - **OUTAGE.** A replica is replaced only after `dead.ms`, and not while more than a third of the brokers or a whole rack is down. A new
//!   balancer counts from its own start.
//! - **FRESH.** Running moves count as done. A broker without a recent report gets no replica, and one that lags gets no more load.
//! - **COOLDOWN.** Rebalancing begins when a load has been 20 % from its share for W, and ends within 10 %. It copies no partition that
//!   has moved in the last 36 W.

mod action;
mod balancer;
mod cluster_state;
mod description;
mod disk_usage;
mod history;
mod key;
mod liveness;
mod meters;
mod orders;
mod planning;
mod queue;
mod rejections;
mod replica_summary;
mod running;
mod scheduler;
mod slots;
mod timing;
mod triggers;
mod view;
mod votes;

pub use self::balancer::Balancer;
pub use action::{Action, Orders, Step, VoteHandover};
