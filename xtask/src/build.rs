//! The builds of the broker, one for each profile of Cargo.toml.

use std::path::PathBuf;
use std::process::Command;

use crate::shell::{self, Done};

/// Selects the same features in every command of the gate. Other features, or a single package, would compile the dependencies again.
/// The planted bugs are compiled in and switched off.
pub const WORKSPACE: [&str; 3] = ["--workspace", "--features", "planted-bugs"];

/// `cargo test` in the gate's build.
pub fn tests() -> Command {
    let mut test = shell::cargo();
    test.args(["test", "--quiet"]).args(WORKSPACE);
    // a developer's own wrapper, such as a cache, has priority
    if std::env::var_os("RUSTC_WRAPPER").is_none() {
        test.env("RUSTC_WRAPPER", shell::root().join("xtask/gate-rustc.sh"));
    }
    test
}

/// Compiles the tests of the libraries and all test targets. The pattern includes the simulation of clusters, whose own build would use
/// only one core. `--bins` would also link each fuzz target.
pub fn test_programs() -> Command {
    let mut test = tests();
    test.args(["--no-run", "--lib", "--test", "*"]);
    test
}

/// One test target of the gate's build, with the arguments of its program.
pub fn test_target(name: &str, arguments: &[&str]) -> Command {
    let mut test = tests();
    test.args(["--test", name, "--"]).args(arguments);
    test
}

/// Builds only the broker of the gate, with debug assertions.
pub fn gate_broker() -> Done<PathBuf> {
    // `cargo build` would leave out the features of dev-dependencies. A test of the root package needs the program, and this one is small.
    shell::run(tests().args(["--no-run", "--test", "watchdog_end"]))?;
    Ok(broker_in("debug"))
}

/// Builds the broker that `cargo run --release` and `cargo install` give a user.
pub fn release_broker() -> Done<PathBuf> {
    broker_of("release")
}

/// The broker that `RINGLOG_TEST_BINARY` names, such as that of a package. Without the variable, this makes the release build.
pub fn tested_broker() -> Done<PathBuf> {
    std::env::var_os("RINGLOG_TEST_BINARY").map_or_else(release_broker, |file| Ok(file.into()))
}

/// Builds the broker of packages and measurements.
pub fn dist_broker() -> Done<PathBuf> {
    broker_of("dist")
}

fn broker_of(profile: &str) -> Done<PathBuf> {
    shell::step(&format!("building the broker with the profile {profile}"));
    shell::run(shell::cargo().args(["build", "--profile", profile, "--quiet", "--bin", "ringlog"]))?;
    Ok(broker_in(profile))
}

fn broker_in(folder: &str) -> PathBuf {
    target().join(folder).join("ringlog")
}

/// This program, as `cargo xtask` has built it.
pub fn xtask() -> PathBuf {
    target().join("debug/xtask")
}

/// The folder of cargo's results.
pub fn target() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| PathBuf::from("target"), PathBuf::from);
    shell::root().join(target)
}
