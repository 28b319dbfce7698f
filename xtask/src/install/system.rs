//! The programs and rights that only the machine's administrator can provide.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::shell::{self, Done};

pub struct Requirement {
    pub name: &'static str,
    /// Gets the name.
    pub is_met: fn(&str) -> bool,
    pub remedy: Remedy,
}

pub enum Remedy {
    /// Names of Debian's packages, separated by spaces.
    Packages(&'static str),
    Advice(&'static str),
}

impl PartialEq for Requirement {
    fn eq(&self, other: &Requirement) -> bool {
        self.name == other.name
    }
}

/// A program in PATH.
pub const fn program(name: &'static str, package: &'static str) -> Requirement {
    Requirement {
        name,
        is_met: shell::have,
        remedy: Remedy::Packages(package),
    }
}

pub const fn file(path: &'static str, package: &'static str) -> Requirement {
    Requirement {
        is_met: |path| Path::new(path).exists(),
        ..program(path, package)
    }
}

pub fn is_root() -> bool {
    std::fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
}

/// Returns the requirements that are not met. As root or with `CI=true`, it installs their packages first.
pub fn provide<'a>(wanted: impl Iterator<Item = &'a Requirement>) -> Vec<&'a Requirement> {
    let mut missing: Vec<&Requirement> = wanted.collect();
    missing.sort_by_key(|wanted| wanted.name);
    missing.dedup();
    let is_missing = |wanted: &&Requirement| !(wanted.is_met)(wanted.name);
    missing.retain(is_missing);
    let packages = packages(&missing);
    if !packages.is_empty() && may_install() {
        if let Err(why) = update_lists().and_then(|()| install(&packages)) {
            eprintln!("{why}");
        }
        missing.retain(is_missing);
    }
    missing
}

/// Lines that name what is missing, and how to get it.
pub fn advice(missing: &[&Requirement]) -> String {
    let line = |wanted: &&Requirement| match wanted.remedy {
        Remedy::Packages(packages) => format!("missing: {} (Debian: {packages})\n", wanted.name),
        Remedy::Advice(advice) => format!("missing: {} ({advice})\n", wanted.name),
    };
    let lines: String = missing.iter().map(line).collect();
    match packages(missing).join(" ").as_str() {
        "" => lines,
        all => format!("{lines}to install the packages on Debian: sudo apt-get install {all}\n"),
    }
}

fn packages(missing: &[&Requirement]) -> Vec<&'static str> {
    let of = |wanted: &&Requirement| match wanted.remedy {
        Remedy::Packages(packages) => packages,
        Remedy::Advice(_) => "",
    };
    missing.iter().map(of).flat_map(str::split_whitespace).collect()
}

fn may_install() -> bool {
    (is_root() || shell::is_ci()) && shell::have("apt-get")
}

/// Updates apt's lists of packages, which may be missing or old.
pub fn update_lists() -> Done {
    match may_install() {
        true => apt(&["update"]),
        false => Err("apt's lists of packages may be old: run `sudo apt-get update`".to_owned()),
    }
}

fn install(packages: &[&str]) -> Done {
    shell::step(&format!("apt-get install {}", packages.join(" ")));
    let install =
        |packages: &[&str]| apt(&[&["install", "-y", "--no-install-recommends"], packages].concat());
    // apt installs nothing if the distribution lacks one of the packages.
    install(packages).or_else(|_| shell::all_of(packages.chunks(1).map(install)))
}

fn apt(arguments: &[&str]) -> Done {
    let mut apt = shell::program("apt-get");
    apt.env("DEBIAN_FRONTEND", "noninteractive")
        .arg("-qq")
        .args(arguments);
    if !is_root() {
        apt = shell::wrapped(&["sudo", "-n"], &apt);
    }
    shell::run(&mut apt)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a user learns of one missing program in each run, or not how to get it.
    #[test]
    fn everything_that_is_missing_is_named_once_with_its_remedy() {
        let absent = Requirement {
            name: "Go",
            is_met: |_| false,
            remedy: Remedy::Advice("download it"),
        };
        let (present, maven) = (file("/", "base-files"), program("mvn", "maven"));
        let mut missing = provide([&absent, &present, &absent].into_iter());
        assert_eq!(advice(&missing), "missing: Go (download it)\n");
        missing.push(&maven);
        let end =
            "missing: mvn (Debian: maven)\nto install the packages on Debian: sudo apt-get install maven\n";
        assert!(advice(&missing).ends_with(end));
        assert_eq!(advice(&[]), "");
    }
}
