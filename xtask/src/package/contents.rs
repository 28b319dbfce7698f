//! The contents that all packages share: the program, and the files that it generates, such as shell completions.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};

use super::licenses;
use super::sysroot::Sysroot;
use super::target::Target;
use super::tree::{PLAIN, Tree};
use crate::shell::{self, Done};

/// Each shell, and its file of completions below `/usr`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/ringlog"),
    ("zsh", "share/zsh/vendor-completions/_ringlog"),
    ("fish", "share/fish/vendor_completions.d/ringlog.fish"),
];

pub const DOCUMENTS: &str = "share/doc/ringlog";
/// The example workloads have the same place among the documents as in the sources, so that the manual's links find them.
pub const WORKLOADS: &str = "benches/workloads";

pub struct Contents {
    /// `bin/` and `share/`, as they lie below `/usr`.
    tree: Tree,
    pub version: String,
    /// Empty if the program does not know it.
    pub commit: String,
    pub target: Target,
    sysroot: OnceCell<Done<Sysroot>>,
    sysroot_folder: PathBuf,
    /// The time of all files, in seconds since 1970.
    pub time_seconds: u64,
}

impl Contents {
    pub fn of(binary: &Path, target: Target, staging: &Tree) -> Done<Contents> {
        let tree = Tree::new(staging.path("contents"))?;
        let ringlog = |arguments: &[&str]| shell::output(target.program(binary).args(arguments));
        let said = ringlog(&["--version"])?;
        let (version, commit) = match said.split_whitespace().collect::<Vec<_>>()[..] {
            ["ringlog", version] => (version, ""),
            ["ringlog", version, commit] => (version, commit.trim_matches(['(', ')'])),
            _ => return Err(format!("{} is not ringlog", binary.display())),
        };
        let program = tree.path("bin/ringlog");
        tree.copy(binary, "bin/ringlog")?;
        shell::run(
            shell::program(target.tool("strip"))
                .arg("--remove-section=.comment")
                .arg(program),
        )?;
        for (name, file) in COMPLETIONS {
            tree.write(file, ringlog(&["completion", name])?, PLAIN)?;
        }
        let pages = Tree::new(tree.path("pages"))?;
        shell::run(target.program(binary).arg("manual").arg(pages.path("")))?;
        shell::run(shell::program("gzip").arg("-9nr").arg(pages.path("")))?;
        tree.copy(&pages.path(""), "share/man/man1")?;
        drop(pages);
        for name in [
            "README.md",
            "CHANGELOG.md",
            "CONTRIBUTING.md",
            "SECURITY.md",
            "docs",
            "deploy",
            WORKLOADS,
        ] {
            tree.copy(&shell::root().join(name), format!("{DOCUMENTS}/{name}"))?;
        }
        tree.write(
            format!("{DOCUMENTS}/third-party.txt"),
            licenses::of_crates(target)?,
            PLAIN,
        )?;
        Ok(Contents {
            tree,
            version: version.to_owned(),
            commit: commit.to_owned(),
            target,
            sysroot: OnceCell::new(),
            sysroot_folder: staging.path("sysroot"),
            time_seconds: time_seconds()?,
        })
    }

    /// The first call may download packages, which the tarball does not need.
    pub fn sysroot(&self) -> Done<&Sysroot> {
        let unpack = || Sysroot::of(self.target, self.sysroot_folder.clone());
        self.sysroot.get_or_init(unpack).as_ref().map_err(String::clone)
    }

    /// The empty name is the folder with all files.
    pub fn path(&self, name: &str) -> PathBuf {
        self.tree.path(name)
    }

    /// The time of the files, written by `date` with this option.
    pub fn date(&self, format: &str) -> Done<String> {
        let time = format!("--date=@{}", self.time_seconds);
        let text = shell::output(shell::program("date").args(["--utc", &time, format]))?;
        Ok(text.trim().to_owned())
    }
}

/// `SOURCE_DATE_EPOCH`, or else the time of the last commit, so that a second run writes the same bytes. Sources without git have
/// the time of their changelog.
fn time_seconds() -> Done<u64> {
    let changelog = shell::root().join("CHANGELOG.md");
    let text = std::env::var("SOURCE_DATE_EPOCH")
        .or_else(|_| {
            shell::output(shell::program("git").args(["--git-dir=.git", "log", "-1", "--format=%ct"]))
        })
        .or_else(|_| shell::output(shell::program("stat").arg("--format=%Y").arg(changelog)))?;
    let seconds = text.trim().parse();
    seconds.map_err(|_| format!("SOURCE_DATE_EPOCH={text}: expected seconds since 1970"))
}
