//! Simulates the quorum with a seeded network, disks that lose unsynced data, and operators who change the
//! voters. [`reactor::sim::seeds`] lists the variables that select seeds.

mod check;
mod founding;
mod lab;
mod node;
mod regressions;
mod returned_voter;
mod seeds;
mod world;
