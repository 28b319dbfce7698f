//! The table of everything that a suite (`tests/suites.txt`) or a command can ask for.
//!
//! A need has the name of its program, or of its folder in `.cache/`. By those names the harness notices an undeclared use.

use std::path::Path;

use super::libraries::{cargo_fuzz, go_programs, node_modules, old_client, virtual_environment};
use super::system::{Remedy, Requirement, file, is_root, program};
use super::{java, servers, versions};
use crate::shell::{self, Done};
use crate::{dataset, package};

pub struct Need {
    name: &'static str,
    pub system: &'static [Requirement],
    /// Installs the rest. It is fast if nothing is missing.
    pub install: fn() -> Done,
}

pub fn named(name: &str) -> Done<&'static Need> {
    let found = NEEDS.iter().find(|need| need.name == name);
    found.ok_or_else(|| format!("no need is called {name}: see {}", file!()))
}

const fn of_system(name: &'static str, system: &'static [Requirement]) -> Need {
    cached(name, system, || Ok(()))
}

const fn cached(name: &'static str, system: &'static [Requirement], install: fn() -> Done) -> Need {
    Need {
        name,
        system,
        install,
    }
}

#[rustfmt::skip] // a row for each need
const NEEDS: &[Need] = &[
    of_system("harness", &[PYTHON]),
    of_system("root", &[ROOT]),
    of_system("curl", &[program("curl", "curl")]),
    of_system("etcd", &[program("etcd", "etcd-server"), program("etcdctl", "etcd-client")]),
    of_system("fuse", &[program("fuse-overlayfs", "fuse-overlayfs"), program("lowntfs-3g", "ntfs-3g")]),
    of_system("gdb", &[program("gdb", "gdb")]),
    of_system("ip", &[program("ip", "iproute2"), NFTABLES]),
    of_system("kcat", &[program("kcat", "kcat")]),
    of_system("mksquashfs", &[program("mksquashfs", "squashfs-tools")]),
    of_system("openssl", &[program("openssl", "openssl")]),
    of_system("tmux", &[program("tmux", "tmux")]),
    of_system("valgrind", &[program("valgrind", "valgrind")]),
    of_system("zookeeper", &[JDK, file("/usr/share/java/zookeeper.jar", "zookeeper")]),
    of_system("packagers", PACKAGERS),
    of_system("package-checkers", PACKAGE_CHECKERS),
    of_system("cross-arm64", CROSS_ARM64),
    cached("python", &[VENV], || virtual_environment("python", &["tests/clients/confluent", "tests/clients/aiokafka"])),
    cached("python-drills", &[VENV, MICROMAMBA], || old_client("python-drills", &[], &[shell::root().join("tests/cluster/requirements.txt")])),
    cached("registry-python", &[VENV], || virtual_environment("registry-python", &["tests/registry/clients/python"])),
    cached("browser", &[VENV, CHROMIUM], || virtual_environment("browser", &["tests/console"])),
    cached("linters", &[VENV], || virtual_environment("linters", &["xtask"])),
    cached("kafkajs", NODE, || node_modules("kafkajs", "tests/clients/kafkajs")),
    cached("registry-node", NODE, || node_modules("registry-node", "tests/registry/clients/node")),
    cached("azurite", NODE, || node_modules("azurite", "tests/tiered/azurite")),
    cached("go", &[GO], || go_programs("go/", "tests/clients/go")),
    cached("registry-go", &[GO], || go_programs("registry-go/program", "tests/registry/clients/go")),
    cached("kafka", MAVEN, java::tools),
    cached("java", MAVEN, java::clients_and_tools),
    cached("java/streams", MAVEN, || java::application("streams")),
    cached("java/connect", MAVEN, || java::application("connect")),
    cached("java/flink", MAVEN, || java::application("flink")),
    cached("java/kafka-3.9", MAVEN, || java::jars("kafka-3.9", "tests/mirror/kafka", &[])),
    cached("java/kafka-4.4", MAVEN, || java::jars("kafka-4.4", "tests/protocol/oracle", &[])),
    cached("java/mirrormaker", MAVEN, || java::jars("mirrormaker", "tests/mirror/mirrormaker", java::ONLY_LISTED)),
    cached("java/spark", MAVEN, || java::jars("spark", "tests/mirror/spark", &[])),
    cached("java/tiered", MAVEN, || java::jars("tiered", "tests/tiered/kafka", java::ONLY_LISTED)),
    cached("java/testcontainers", MAVEN, || java::jars("testcontainers", "tests/runtimes", &[])),
    cached("versions", &[JDK, MVN, VENV, GO, MICROMAMBA], versions::of_gate),
    cached("versions/all", &[JDK, MVN, VENV, MICROMAMBA], versions::of_soak),
    cached("engines", &[ROOT, MMDEBSTRAP, VENV, program("pgrep", "procps")], || servers::debian_system("engines")),
    cached("guest", &[ROOT, MMDEBSTRAP, program("qemu-system-x86_64", "qemu-system-x86")], || servers::debian_system("guest")),
    cached("kubelet", &[ROOT, MMDEBSTRAP, MICROMAMBA, program("pgrep", "procps")], || servers::debian_system("kubelet")),
    cached("kerberos", &[KERBEROS], servers::kerberos),
    cached("kubernetes", &[MICROMAMBA], servers::kubernetes),
    cached("minio", &[MICROMAMBA], servers::minio),
    cached("prometheus", &[PROMETHEUS], servers::prometheus),
    cached("rust-arm64", &[MICROMAMBA], servers::rust_for_arm64),
    cached("seaweedfs", &[MICROMAMBA_OR_GO], servers::seaweedfs),
    cached("dataset", &[APT], || dataset::run().map(drop)),
    cached("cargo-deny", &[], servers::cargo_deny),
    cached("cargo-fuzz", &[program("c++", "g++")], cargo_fuzz),
];

const JDK: Requirement = Requirement {
    name: "Java 25",
    is_met: |_| succeeds("javac", &["--release", java::JAVA, "--version"]),
    remedy: Remedy::Packages("openjdk-25-jdk-headless"),
};

const MVN: Requirement = program("mvn", "maven");
const MAVEN: &[Requirement] = &[JDK, MVN];
const MMDEBSTRAP: Requirement = program("mmdebstrap", "mmdebstrap");
const NODE: &[Requirement] = &[program("node", "nodejs"), program("npm", "npm")];

const PYTHON: Requirement = Requirement {
    name: "Python 3.15",
    is_met: |_| {
        succeeds(
            "python3",
            &["-c", "import sys; sys.exit(sys.version_info < (3, 15))"],
        )
    },
    remedy: Remedy::Advice("as python3 in PATH; Debian's is too old, conda-forge has it"),
};

/// The PATH of an ordinary user may lack its folder. Only the cases that need root use it.
const NFTABLES: Requirement = Requirement {
    is_met: |name| !is_root() || shell::have(name),
    ..program("nft", "nftables")
};

/// The whole browser renders a toolbar for each window, and takes three times as much CPU time.
const CHROMIUM: Requirement = program("chromium-headless-shell", "chromium-headless-shell");

const PACKAGERS: &[Requirement] = &[
    program("strip", "binutils"),
    program("dpkg-shlibdeps", "dpkg-dev"),
    file(package::BUSYBOX, "busybox-static"),
    file(package::AUTHORITIES, "ca-certificates"),
    Requirement {
        name: "the GSSAPI library",
        is_met: |_| package::kerberos_library().exists(),
        remedy: Remedy::Packages("libgssapi-krb5-2"),
    },
];

const CROSS_ARM64: &[Requirement] = &[
    program("aarch64-linux-gnu-gcc", "gcc-aarch64-linux-gnu"),
    file("/usr/aarch64-linux-gnu/lib/libc.so", "libc6-dev-arm64-cross"),
    program("qemu-aarch64", "qemu-user"),
];

const PACKAGE_CHECKERS: &[Requirement] = &[
    program("lintian", "lintian"),
    program("umoci", "umoci"),
    program("pgrep", "procps"),
    program("systemd-analyze", "systemd"),
];

const ROOT: Requirement = Requirement {
    name: "root",
    is_met: |_| is_root(),
    remedy: Remedy::Advice("for mounts and network namespaces"),
};

const VENV: Requirement = Requirement {
    name: "Python's module venv",
    is_met: |_| succeeds("python3", &["-c", "import ensurepip, venv"]),
    remedy: Remedy::Packages("python3-venv"),
};

const GO: Requirement = Requirement {
    name: "Go",
    is_met: |_| has_go(),
    remedy: Remedy::Advice(
        "tests/clients/go/go.mod names the version; Debian's is too old, conda-forge has it",
    ),
};

const MICROMAMBA: Requirement = Requirement {
    name: "micromamba",
    is_met: shell::have,
    remedy: Remedy::Advice("a single program from conda-forge: put it into PATH"),
};

const MICROMAMBA_OR_GO: Requirement = Requirement {
    name: "micromamba or Go",
    is_met: |_| shell::have(MICROMAMBA.name) || has_go(),
    remedy: Remedy::Advice("either one installs SeaweedFS"),
};

const KERBEROS: Requirement = Requirement {
    name: "a Kerberos KDC",
    is_met: |_| shell::have(MICROMAMBA.name) || Path::new("/usr/sbin/krb5kdc").exists(),
    remedy: Remedy::Packages("krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit"),
};

const PROMETHEUS: Requirement = Requirement {
    name: "Prometheus",
    is_met: |_| shell::have(APT.name) || servers::PROMETHEUS_PROGRAMS.into_iter().all(shell::have),
    remedy: Remedy::Advice("put prometheus and promtool into PATH"),
};

const APT: Requirement = Requirement {
    name: "apt-get",
    is_met: shell::have,
    remedy: Remedy::Advice("the data set is made of Debian's package indexes"),
};

/// A Go that is older than a module demands cannot list it, unless it may download a newer one.
fn has_go() -> bool {
    succeeds("go", &["list", "-C", "tests/clients/go", "-m"])
}

fn succeeds(program: &str, arguments: &[&str]) -> bool {
    shell::output(shell::program(program).args(arguments)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suites::Suite;

    /// Breaks in production: a misspelled need of a long case would show only in the next soak.
    #[test]
    fn every_need_of_a_suite_is_in_the_table() {
        for suite in Suite::all() {
            for name in suite.needs.iter().chain(&suite.thorough_needs) {
                assert_eq!(named(name).err(), None, "{}", suite.name);
            }
        }
        assert!(named("cobol").is_err());
    }
}
