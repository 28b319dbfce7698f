//! Installs servers into `.cache/`, mostly from conda-forge.

use std::fs;

use super::stamp::once;
use super::system;
use crate::shell::{self, Done};

/// SeaweedFS as a package of conda-forge, and as a Go module. Its releases have no versions that Go accepts, so a commit names it.
const SEAWEEDFS_PACKAGE: &str = "seaweedfs=4.18";
const SEAWEEDFS_MODULE: &str = "github.com/seaweedfs/seaweedfs@v0.0.0-20261109003541-7506e5f91cd6";

const MINIO_PACKAGE: &str = "minio-server=2025.01.20.14.49.07";

const RUST_PACKAGES: [&str; 3] = [
    "rust=1.96.0",
    "rust-std-x86_64-unknown-linux-gnu=1.96.0",
    "rust-src=1.96.0",
];

pub const PROMETHEUS_PROGRAMS: [&str; 2] = ["prometheus", "promtool"];

/// A KDC, the commands for its tickets, and the part of librdkafka's authentication that uses them. Without micromamba, the suite takes
/// those of the system.
pub fn kerberos() -> Done {
    if !shell::have("micromamba") {
        return Ok(());
    }
    once(
        "kerberos",
        &[],
        &shell::cache().join("kerberos/sbin/krb5kdc"),
        || conda_forge("kerberos", &["krb5", "cyrus-sasl"]),
    )
}

/// The checkers of the chart. Debian has neither Helm nor the API server of Kubernetes.
pub fn kubernetes() -> Done {
    let wanted = shell::root().join("tests/packages/conda-forge.txt");
    let product = shell::cache().join("kubernetes/bin/helm");
    once("kubernetes", std::slice::from_ref(&wanted), &product, || {
        conda_forge("kubernetes", &["--file", &wanted.to_string_lossy()])
    })
}

/// A Debian system for the suites `runtimes` and `kubernetes`, which the script `make-NAME.sh` installs into `.cache/NAME`. It needs root.
pub fn debian_system(name: &str) -> Done {
    let script = shell::root().join(format!("tests/runtimes/make-{name}.sh"));
    let home = shell::cache().join(name);
    once(name, std::slice::from_ref(&script), &home, || {
        let _may_be_missing = fs::remove_dir_all(&home);
        fs::create_dir(&home).map_err(|why| format!("{}: {why}", home.display()))?;
        shell::run(shell::program("bash").current_dir(&home).arg(&script))
    })
}

/// The S3 server of the tests. Debian has none. Without micromamba, Go builds it, which takes minutes.
pub fn seaweedfs() -> Done {
    let program = shell::cache().join("seaweedfs/bin/weed");
    if program.exists() {
        return Ok(());
    }
    shell::step("installing seaweedfs into .cache");
    if shell::have("micromamba") {
        return conda_forge("seaweedfs", &[SEAWEEDFS_PACKAGE]);
    }
    // `go install` refuses a module that replaces some of its dependencies.
    let build =
        r#"go mod download "$1" && go build -C "$(go env GOMODCACHE)/$1" -buildvcs=false -o "$2" ./weed"#;
    let mut go = shell::program("sh");
    shell::run(go.args(["-c", build, "sh", SEAWEEDFS_MODULE]).arg(program))
}

/// Without micromamba, cargo builds it, which takes minutes.
pub fn cargo_deny() -> Done {
    let home = shell::cache().join("cargo-deny");
    once("cargo-deny", &[], &home.join("bin/cargo-deny"), || {
        if shell::have("micromamba") {
            return conda_forge("cargo-deny", &["cargo-deny"]);
        }
        let mut install = shell::cargo();
        shell::run(
            install
                .args(["install", "cargo-deny", "--locked", "--quiet", "--root"])
                .arg(&home),
        )
    })
}

pub fn minio() -> Done {
    once("minio", &[], &shell::cache().join("minio/bin/minio"), || {
        conda_forge("minio", &[MINIO_PACKAGE])
    })
}

/// A Rust toolchain for machines whose own lacks the target ARM64. Its dependencies would add a second C compiler.
pub fn rust_for_arm64() -> Done {
    once(
        "rust-arm64",
        &[],
        &shell::cache().join("rust-arm64/lib/rustlib/src"),
        || conda_forge("rust-arm64", &[&["--no-deps"], &RUST_PACKAGES[..]].concat()),
    )
}

/// Only unpacks Debian's Prometheus. Its installation would start a service that listens on all interfaces.
pub fn prometheus() -> Done {
    let home = shell::cache().join("prometheus");
    // Debian 12 has both programs in the first package.
    for name in PROMETHEUS_PROGRAMS {
        if shell::have(name) || home.join("usr/bin").join(name).exists() {
            continue;
        }
        shell::step(&format!("unpacking {name} into .cache"));
        fs::create_dir_all(&home).map_err(|why| format!("{}: {why}", home.display()))?;
        let unpack =
            format!("apt-get -qq download {name} && dpkg-deb --extract {name}_*.deb . && rm {name}_*.deb");
        let unpack = || shell::run(shell::program("sh").current_dir(&home).args(["-c", &unpack]));
        if unpack().is_err() {
            system::update_lists().and_then(|()| unpack())?;
        }
    }
    Ok(())
}

/// Creates the environment `.cache/NAME`.
pub fn conda_forge(name: &str, packages: &[&str]) -> Done {
    let mut install = shell::program("micromamba");
    install.args([
        "create",
        "--yes",
        "--quiet",
        "--channel",
        "conda-forge",
        "--prefix",
    ]);
    shell::run(install.arg(shell::cache().join(name)).args(packages))
}
