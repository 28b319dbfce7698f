//! A coordinator is loaded by its first request. Requests that arrive meanwhile wait for it: librdkafka pauses for three seconds after
//! COORDINATOR_LOAD_IN_PROGRESS, and misses the first generation of its group.

use std::cell::Cell;
use std::rc::Rc;

use reactor::sim::seeds::Violation;

use crate::cluster::Cluster;
use crate::groups::committed_offset;
use crate::invariants::LIVENESS;
use crate::plan::Plan;
use crate::scenario::Scenario;
use crate::steps;

/// Each has its own partition of `__consumer_offsets`.
const GROUPS: [&str; 4] = ["a", "b", "c", "d"];
const CLIENTS: usize = 4;

/// Several clients at once ask about a group whose coordinator nobody has used.
pub struct FirstRequests;

impl Scenario for FirstRequests {
    const SEEDS: u64 = 3;
    const NAME: &'static str = "first-requests";

    fn plan(_: u64) -> Plan {
        Plan::quiet(1, 1)
    }

    fn live(_: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        steps::make_topic(cluster)?;
        let access = steps::access(cluster);
        let first = cluster.start_client("first", async move {
            while committed_offset(&access, "first", 0, false).await.is_none() {}
        });
        steps::wait_for(cluster, first, "the topic of the offsets exists")?;

        let answered = Rc::new(Cell::new(0));
        for group in GROUPS {
            let ask = |number| {
                let (access, answered) = (steps::access(cluster), answered.clone());
                cluster.start_client(&format!("{group}-{number}"), async move {
                    if committed_offset(&access, group, 0, false).await.is_some() {
                        answered.set(answered.get() + 1);
                    }
                })
            };
            for client in Vec::from_iter((0..CLIENTS).map(ask)) {
                steps::wait_for(cluster, client, "a client gets an answer")?;
            }
        }
        match GROUPS.len() * CLIENTS - answered.get() {
            0 => Ok(()),
            refused => Err(Violation {
                invariant: LIVENESS,
                text: format!("{refused} first requests to a coordinator were refused"),
            }),
        }
    }
}
