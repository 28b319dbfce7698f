//! The builds of the broker, one for each profile of Cargo.toml.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::shell::{self, Done};

/// Builds a broker, and returns its path.
pub type Broker = fn() -> Done<PathBuf>;

/// `cargo test` for the default members. A single package would have other features, and compile the dependencies again.
pub fn tests() -> Command {
    let mut test = shell::cargo();
    test.args(["test", "--quiet"]);
    test
}

/// Builds one test target, and returns the path of its program.
pub fn test_program(name: &str) -> Done<PathBuf> {
    let format = "--message-format=json-render-diagnostics";
    let messages = shell::output(tests().args(["--no-run", format, "--test", name]))?;
    let messages = messages.lines().flat_map(serde_json::from_str::<Value>);
    let mut of_target = messages.filter(|message| message["target"]["name"] == name);
    let program = of_target.find_map(|message| message["executable"].as_str().map(PathBuf::from));
    program.ok_or_else(|| format!("cargo has built no program for the test {name}"))
}

/// Builds only the broker of the gate, with debug assertions.
pub fn gate_broker() -> Done<PathBuf> {
    // `cargo build` would leave out the features of dev-dependencies. A test of the root package needs the program, and this one is small.
    test_program("watchdog")?;
    Ok(broker_in("debug"))
}

/// Builds the broker that `cargo run --release`, `cargo install` and the packages give a user.
pub fn release_broker() -> Done<PathBuf> {
    shell::step("building the release broker");
    shell::run(shell::cargo().args(RELEASE))?;
    Ok(broker_in("release"))
}

/// The broker that `RINGLOG_TEST_BINARY` names, such as that of a package. Without the variable, it is the one that `build` makes.
pub fn tested_broker(build: Broker) -> Done<PathBuf> {
    std::env::var_os("RINGLOG_TEST_BINARY").map_or_else(build, |file| Ok(file.into()))
}

/// Without this feature, crc32c calls a function for every 8 bytes on ARM64. ARMv8.1 requires the instruction.
const INLINE_CRC: &str = "--config=target.aarch64-unknown-linux-gnu.rustflags=['-Ctarget-feature=+crc']";
const RELEASE: [&str; 5] = ["build", "--release", "--quiet", "--bin=ringlog", INLINE_CRC];

/// The soak sets this variable when it takes its toolchain for ARM64 from conda-forge, which has only an older Rust.
pub const IGNORE_RUST_VERSION: &str = "RINGLOG_TEST_IGNORE_RUST_VERSION";

/// Builds the broker of packages for another architecture.
pub fn cross_broker(triple: &str, linker: &str) -> Done<PathBuf> {
    shell::step(&format!("building the release broker for {triple}"));
    // In .cargo/config.toml, Debian's name of the linker would break native builds on other distributions.
    let variable = format!("CARGO_TARGET_{}_LINKER", triple.to_uppercase().replace('-', "_"));
    let mut cargo = shell::cargo();
    cargo.args(RELEASE).args(["--target", triple]).env(
        &variable,
        std::env::var_os(&variable).unwrap_or_else(|| linker.into()),
    );
    if std::env::var_os(IGNORE_RUST_VERSION).is_some() {
        cargo.arg("--ignore-rust-version");
    }
    shell::run(&mut cargo)?;
    Ok(broker_in(&format!("{triple}/release")))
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
