//! The architectures that have packages. Debian's cross compiler builds for another architecture than this machine's, and QEMU runs
//! the result.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build;
use crate::shell::{self, Done};

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Target {
    /// The architecture's name in Rust, GCC and QEMU.
    pub cpu: &'static str,
    /// The architecture's name in Debian and OCI.
    pub architecture: &'static str,
}

impl Target {
    const AMD64: Target = Target {
        cpu: "x86_64",
        architecture: "amd64",
    };
    pub const ARM64: Target = Target {
        cpu: "aarch64",
        architecture: "arm64",
    };

    pub fn native() -> Done<Target> {
        Target::named(std::env::consts::ARCH)
    }

    /// Accepts Debian's name, the name that `uname -m` prints, and Rust's target triple.
    pub fn named(name: &str) -> Done<Target> {
        let is_named = |target: &Target| [target.architecture, target.cpu, &target.triple()].contains(&name);
        let found = [Target::AMD64, Target::ARM64].into_iter().find(is_named);
        found.ok_or_else(|| format!("no packages for the target {name}: expected amd64 or arm64"))
    }

    pub fn triple(self) -> String {
        format!("{}-unknown-linux-gnu", self.cpu)
    }

    pub fn is_native(self) -> bool {
        self.cpu == std::env::consts::ARCH
    }

    /// The name of GCC or of one of the binutils for this target.
    pub fn tool(self, name: &str) -> String {
        match self.is_native() {
            true => name.to_owned(),
            false => format!("{}-linux-gnu-{name}", self.cpu),
        }
    }

    /// Fails before a build of many minutes if a later step would lack its tool.
    pub fn check_tools(self) -> Done {
        let has_programs = shell::have(&self.tool("gcc")) && shell::have(&self.emulator());
        if self.is_native() || (has_programs && self.cross_root().join("lib/libc.so").exists()) {
            return Ok(());
        }
        let (cpu, architecture) = (self.cpu.replace('_', "-"), self.architecture);
        Err(format!(
            "packages for {architecture} need a cross compiler and QEMU: \
             sudo apt-get install gcc-{cpu}-linux-gnu libc6-dev-{architecture}-cross qemu-user"
        ))
    }

    pub fn build_broker(self) -> Done<PathBuf> {
        match self.is_native() {
            true => build::release_broker(),
            false => build::cross_broker(&self.triple(), &self.tool("gcc")),
        }
    }

    /// Runs a program of this target that needs only the C library.
    pub fn program(self, file: &Path) -> Command {
        match self.is_native() {
            true => shell::program(file),
            false => self.emulated(&self.cross_root(), file),
        }
    }

    /// Runs a program under QEMU, with the libraries below `root`.
    pub fn emulated(self, root: &Path, file: &Path) -> Command {
        let mut qemu = shell::program(self.emulator());
        qemu.arg("-L").arg(root).arg(file);
        qemu
    }

    fn emulator(self) -> String {
        format!("qemu-{}", self.cpu)
    }

    /// The folder of the cross compiler's C library.
    fn cross_root(self) -> PathBuf {
        format!("/usr/{}-linux-gnu", self.cpu).into()
    }
}
