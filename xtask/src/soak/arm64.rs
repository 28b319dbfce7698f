//! Builds the packages for ARM64, and runs suites against the tarball's program under QEMU.

use std::path::{Path, PathBuf};

use crate::package::Target;
use crate::shell::{self, Done};
use crate::suites::{Pace, Selection};
use crate::{build, install};

const SUITES: [&str; 3] = ["arm64", "clients/kcat", "released"];

const SCRIPT: &str = r#"#!/bin/sh
exec qemu-aarch64 -L /usr/aarch64-linux-gnu "${0%/*}/bin/ringlog" "$@""#;

/// Packages the program, unpacks the tarball, and writes the script `ringlog`, which runs it.
pub fn prepare() -> Done {
    install::require(&["cross-arm64"])?;
    package()?;
    let unpack =
        r#"tar -xzf ringlog-*.tar.gz --strip-components=1 && echo "$0" > ringlog && chmod +x ringlog"#;
    shell::run(
        shell::program("sh")
            .current_dir(folder())
            .args(["-c", unpack, SCRIPT]),
    )
}

pub fn test() -> Done {
    let selection = Selection::install(&SUITES, Pace::Quick)?;
    let broker: build::Broker = || Ok(folder().join("ringlog"));
    // The user's RINGLOG_TEST_BINARY names a native program for the other parts.
    shell::run(
        selection
            .harness(None, broker)?
            .env("RINGLOG_TEST_BINARY", broker()?),
    )
}

fn package() -> Done {
    let _may_be_missing = std::fs::remove_dir_all(folder());
    let mut package = shell::program(build::xtask());
    if !has_standard_library() {
        install::require(&["rust-arm64"])?;
        let programs = shell::cache().join("rust-arm64/bin");
        package
            // conda-forge's standard library for ARM64 is too old for our dependencies, so cargo compiles one, with an unstable flag.
            .env("RUSTC_BOOTSTRAP", "1")
            .env("CARGO_UNSTABLE_BUILD_STD", "std")
            .env(build::IGNORE_RUST_VERSION, "1")
            .env("CARGO", programs.join("cargo"))
            .env("RUSTC", programs.join("rustc"));
    }
    shell::run(
        package
            .args(["package", "--target", "arm64", "--out"])
            .arg(folder()),
    )
}

fn has_standard_library() -> bool {
    let arguments = ["--print=target-libdir", "--target", &Target::ARM64.triple()];
    shell::output(shell::program("rustc").args(arguments))
        .is_ok_and(|folder| Path::new(folder.trim()).exists())
}

fn folder() -> PathBuf {
    build::target().join("soak-arm64")
}
