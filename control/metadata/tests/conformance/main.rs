//! Tests of the `MetaLog` contract that run on every backend: the embedded log, the in-memory store (with and
//! without faults), and real servers.
//!
//! `RINGLOG_TEST_ETCD` is the path of the program `etcd`. `RINGLOG_TEST_ZOOKEEPER` is the class path of
//! ZooKeeper's server (Debian: /usr/share/java/zookeeper.jar). `cargo test` ignores the tests with real servers.
//! The suite `tests/conformance` sets both variables, and runs them.
//!
//! A new backend needs a [`test_store::TestStore`], and a file beside these with one line per test.

mod contention;
mod embedded;
#[cfg(feature = "etcd")]
mod etcd;
mod memory;
mod quorum;
mod server;
mod suite;
mod test_store;
#[cfg(feature = "zookeeper")]
mod zookeeper;
