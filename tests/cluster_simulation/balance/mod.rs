//! The balancer: clusters lose, gain and empty brokers while producers write.
//!
//! Read in this order: `scenario` runs a seed, and `story` chooses its cluster and its episodes. `outages`, `decommissions`, `move_faults`
//! and `operator` have the episodes. `stage` lets time pass, and `commands` has the operator's requests. `history` replays the metadata log,
//! `rules` checks each image, and `images` has the questions about one. `move_rate` is a scenario of its own.

mod commands;
mod decommissions;
mod history;
mod images;
mod move_faults;
mod move_rate;
mod operator;
mod outages;
mod rules;
mod scenario;
mod settings;
mod stage;
mod story;

pub use move_rate::MoveRate;
pub use scenario::Balance;
