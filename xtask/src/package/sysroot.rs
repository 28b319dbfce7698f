//! The Debian system that provides the libraries and the shell of a target: this machine, or packages that are unpacked in a folder.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::target::Target;
use super::tree::Tree;
use crate::shell::{self, Done};

/// The packages that the image takes files from. The C library is among their dependencies.
const PACKAGES: [&str; 4] = ["bash", "busybox-static", "libgcc-s1", "libgssapi-krb5-2"];

pub enum Sysroot {
    Native,
    Unpacked(Target, Tree),
}

impl Sysroot {
    /// Downloads the packages of a foreign target into a temporary folder. A cache would keep security updates out of the image.
    pub fn of(target: Target, folder: PathBuf) -> Done<Sysroot> {
        if target.is_native() {
            return Ok(Sysroot::Native);
        }
        let (tree, architecture) = (Tree::new(folder)?, target.architecture);
        shell::step(&format!("downloading libraries for {architecture}"));
        let script = shell::root().join("xtask/src/package/unpack-debian.sh");
        let mut unpack = shell::program("sh");
        unpack.current_dir(tree.path("")).arg(script).arg(architecture);
        shell::output(unpack.args(PACKAGES)).map_err(|why| {
            format!("{why}\nthe kinds deb and image need apt sources with packages for {architecture}")
        })?;
        Ok(Sysroot::Unpacked(target, tree))
    }

    /// The place of one of the system's files on this machine.
    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        match self {
            Sysroot::Native => name.as_ref().to_owned(),
            Sysroot::Unpacked(_, tree) => tree.path(name),
        }
    }

    pub fn program(&self, name: &str) -> Command {
        match self {
            Sysroot::Native => shell::program(name),
            Sysroot::Unpacked(target, tree) => target.emulated(&tree.path(""), &tree.path(name)),
        }
    }

    /// The libraries that a program loads, with its loader and with the library `opened`, by their names within the system.
    pub fn libraries(&self, program: &Path, opened: &Path) -> Done<Vec<PathBuf>> {
        let mut list;
        match self {
            Sysroot::Native => {
                list = shell::program("ldd");
                list.env("LD_PRELOAD", opened).arg(program);
                list.env("LD_LIBRARY_PATH", debian_libraries());
            }
            Sysroot::Unpacked(target, tree) => {
                list = target.emulated(&tree.path(""), program);
                let variables = format!("LD_TRACE_LOADED_OBJECTS=1,LD_PRELOAD={}", opened.display());
                list.env("QEMU_SET_ENV", variables).env_remove("LD_LIBRARY_PATH");
            }
        }
        let listed = shell::output(&mut list)?;
        let indented = listed
            .lines()
            .filter(|line| line.starts_with('\t') && line.contains(" (0x"));
        let words = indented.flat_map(str::split_whitespace);
        Ok(words
            .filter(|word| word.starts_with('/'))
            .map(PathBuf::from)
            .collect())
    }

    pub fn dpkg_query(&self) -> Command {
        let mut query = shell::program("dpkg-query");
        query.arg("--admindir").arg(self.path("/var/lib/dpkg"));
        query
    }

    pub fn dpkg_shlibdeps(&self) -> Command {
        let mut search = shell::program("dpkg-shlibdeps");
        match self {
            Sysroot::Native => search.arg(format!("-l{}", debian_libraries())),
            Sysroot::Unpacked(target, tree) => {
                search.env("DEB_HOST_ARCH", target.architecture);
                search.arg(format!("-S{}", tree.path("").display()))
            }
        };
        search
    }
}

/// The folder to search first. A compiler that is installed beside Debian's puts its own libgcc ahead, which belongs to no package.
fn debian_libraries() -> String {
    format!("/lib/{}-linux-gnu", std::env::consts::ARCH)
}
