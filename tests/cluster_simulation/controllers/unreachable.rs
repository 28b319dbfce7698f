//! An active controller that no broker reaches hands over. Brokers that are down, or that lose only other controllers, depose none.

use std::time::Duration;

use reactor::sim::seeds::Violation;

use super::scenario::Controllers;
use super::stage::{BROKERS, CONTROLLERS, Stage};
use super::voters;
use crate::cluster::Cluster;
use crate::invariants::{NO_HARM, WRITES_RESUME};
use crate::plan::Plan;
use crate::reader::Reader;
use crate::scenario::Scenario;
use crate::steps;

/// Several times as long as a controller takes to resign.
const A_WHILE: Duration = Duration::from_secs(6);
/// Invariant 25.
const RESUME_MAX: Duration = Duration::from_secs(15);

/// In odd seeds, the brokers also lose the controller that would campaign first.
pub struct UnreachableController;

impl Scenario for UnreachableController {
    const SEEDS: u64 = 10;
    const NAME: &'static str = "unreachable-controller";

    fn plan(seed: u64) -> Plan {
        Controllers::plan(seed)
    }

    fn live(seed: u64, cluster: &mut Cluster) -> Result<(), Violation> {
        let mut stage = Stage::new(seed, cluster);
        for nodes in [&CONTROLLERS[..], &BROKERS] {
            stage.configure(nodes, &CONTROLLERS);
            stage.start(nodes);
            steps::step(stage.cluster, A_WHILE)?;
        }
        steps::make_topic(stage.cluster)?;
        steps::check_writes(stage.cluster)?;
        let (active, epoch) = voters::leader(&mut stage)?;
        let followers = Vec::from_iter(CONTROLLERS.into_iter().filter(|id| *id != active));

        stage.crash(&BROKERS);
        steps::step(stage.cluster, A_WHILE)?;
        stage.start(&BROKERS);
        steps::check_writes(stage.cluster)?;
        stage.cut_from_brokers(followers[0]);
        steps::step(stage.cluster, A_WHILE)?;
        if voters::leader(&mut stage)? != (active, epoch) {
            return Err(Violation {
                invariant: NO_HARM,
                text: format!("controller {active} was replaced, although every running broker reached it"),
            });
        }

        stage.cluster.reunite();
        stage.cut_from_brokers(active);
        if seed % 2 == 1 {
            stage.cut_from_brokers(followers[1]);
        }
        let began = stage.cluster.world.now();
        steps::step(stage.cluster, A_WHILE)?;
        steps::check_writes(stage.cluster)?;
        steps::run(stage.cluster, "all records are read", async |access| {
            Reader::new(0, access).read_all().await
        })?;
        match stage.cluster.world.now() <= began + RESUME_MAX {
            true => Ok(()),
            false => Err(Violation {
                invariant: WRITES_RESUME,
                text: format!("clients waited for more than {RESUME_MAX:?} without controller {active}"),
            }),
        }
    }
}
