//! `cargo xtask verify`: the checks of the sources that CI requires. Writes only into cargo's target folder and `.cache/`.

use crate::shell::{self, Done};
use crate::stages::Stages;
use crate::{arrows, documents, install, installation, layers, python, unread_settings};

/// With this profile, the checks reuse the build scripts and C libraries that `cargo test` has built.
const PROFILE: &str = "--profile=test";

pub fn run() -> Done {
    let mut stages = Stages::default();
    stages.run("formatting (cargo xtask fix)", || {
        shell::run(shell::cargo().args(["fmt", "--all", "--check"]))
    });
    stages.run("dependency arrows", arrows::check);
    stages.run("layers of the engine", layers::check);
    stages.run("installation", installation::check);
    stages.run("licences, bans and sources of dependencies", deny);
    stages.run("clippy", clippy);
    stages.run("rustdoc", rustdoc);
    stages.run("unread settings", unread_settings::check);
    stages.run("Python", python::check);
    stages.run("documents", documents::check);
    stages.finish()
}

/// The checks of deny.toml that need no database of advisories.
fn deny() -> Done {
    install::require(&["cargo-deny"])?;
    let mut deny = shell::program(shell::cache().join("cargo-deny/bin/cargo-deny"));
    shell::run(deny.args([
        "--locked",
        "--log-level=error",
        "check",
        "licenses",
        "bans",
        "sources",
    ]))
}

fn clippy() -> Done {
    let mut clippy = shell::cargo();
    clippy.args(["clippy", "--quiet", "--workspace", PROFILE, "--all-targets"]);
    shell::run(clippy.args(["--", "-D", "warnings"]))
}

/// Without the simulator and the planted bugs, so that the gate also checks the libraries with the features of a user's build.
fn rustdoc() -> Done {
    let mut doc = shell::cargo();
    doc.args([
        "doc",
        "--quiet",
        "--no-deps",
        "--keep-going",
        "--workspace",
        "--exclude=ringlog-fuzz", // it needs the simulator
        PROFILE,
    ]);
    shell::run(doc.env("RUSTDOCFLAGS", "-D warnings"))
}
