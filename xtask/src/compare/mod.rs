//! `cargo xtask compare`: measures ringlog beside Apache Kafka, or beside a second ringlog.
//!
//! A single broker is pinned to core 0, the load (`ringlog bench`) to core 1. Three brokers share both cores with the load. Only one
//! contender is under load at a time. Because the speed of a shared machine changes, both are measured in each round, and every other round
//! begins with the second one. Tables show medians.
//!
//! Turns last seconds, so the memory is scaled down with them: ringlog gets a small cache, and each disk a [`dirty_limit`].
//!
//! [`options`] is the command line, [`row`] lists the measurements, a [`suite`] is a set of them, and a [`case`] is a row on one disk at
//! one durability. [`estimate`] adds up their durations, and [`session`] is what they share. [`place`] creates data directories, [`broker`]
//! and [`kafka`] start the brokers of a [`cluster`] there, and [`certificate`] gives them TLS. [`load`] runs the load, and [`series`] reads
//! its intervals.
//!
//! Most rows share their brokers, which [`turns`] starts and [`warm_up`] warms. A [`stage`] is the topic of a row, and a [`turn`] is one
//! measurement on it, with the loads of [`spread`], [`backlog`] and [`rolling`]. [`restart`] starts its own brokers. [`machine`] and
//! [`process`] read the kernel's counters, and [`activity`] samples them.
//!
//! [`figures`] holds the results, [`matrix`] compares them, and [`report`] saves them. [`publish`] writes them into the documents, with
//! [`summary`] and [`chart`]. [`profile`] shows where the broker spends its time. [`scaling`] repeats a session with more and more shards.

mod activity;
mod backlog;
mod broker;
mod case;
mod certificate;
mod chart;
mod cluster;
mod dirty_limit;
mod estimate;
mod figures;
mod kafka;
mod load;
mod machine;
mod matrix;
mod options;
mod place;
mod process;
mod profile;
mod publish;
mod report;
mod restart;
mod rolling;
mod row;
mod scaling;
mod series;
mod session;
mod spread;
mod stage;
mod suite;
mod summary;
mod turn;
mod turns;
mod warm_up;

pub use broker::{Broker, Home, LOAD_CORE};
pub use cluster::Cluster;
pub use place::{Folder, LoopImage, remove_leftovers};
pub use process::is_root;
pub use publish::write_documents;

use crate::shell::Done;

pub fn run(arguments: &[String]) -> Done {
    let options = options::Options::parse(arguments)?;
    match options.suite {
        suite::Suite::Shards => scaling::run(&options),
        _ => session::Session::open(options)?.run(),
    }
}
