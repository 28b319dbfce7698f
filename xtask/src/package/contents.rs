//! The contents that all packages share: the program, and the files that it generates, such as shell completions.

use std::path::{Path, PathBuf};

use super::licenses;
use super::tree::{PLAIN, Tree};
use crate::shell::{self, Done};

/// Each shell, and its file of completions below `/usr`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "share/bash-completion/completions/ringlog"),
    ("zsh", "share/zsh/vendor-completions/_ringlog"),
    ("fish", "share/fish/vendor_completions.d/ringlog.fish"),
];

pub const DOCUMENTS: &str = "share/doc/ringlog";

pub struct Contents {
    /// `bin/` and `share/`, as they lie below `/usr`.
    tree: Tree,
    pub version: String,
    /// Empty if the program does not know it.
    pub commit: String,
    /// As Debian and OCI call it.
    pub architecture: &'static str,
    /// The time of all files, in seconds since 1970.
    pub time_seconds: u64,
}

impl Contents {
    pub fn of(binary: &Path, tree: Tree) -> Done<Contents> {
        let ringlog = |arguments: &[&str]| shell::output(shell::program(binary).args(arguments));
        let said = ringlog(&["--version"])?;
        let (version, commit) = match said.split_whitespace().collect::<Vec<_>>()[..] {
            ["ringlog", version] => (version, ""),
            ["ringlog", version, commit] => (version, commit.trim_matches(['(', ')'])),
            _ => return Err(format!("{} is not ringlog", binary.display())),
        };
        let program = tree.path("bin/ringlog");
        tree.copy(binary, "bin/ringlog")?;
        shell::run(
            shell::program("strip")
                .arg("--remove-section=.comment")
                .arg(program),
        )?;
        for (name, file) in COMPLETIONS {
            tree.write(file, ringlog(&["completion", name])?, PLAIN)?;
        }
        let pages = Tree::new(tree.path("pages"))?;
        shell::run(shell::program(binary).arg("manual").arg(pages.path("")))?;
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
        ] {
            tree.copy(&shell::root().join(name), format!("{DOCUMENTS}/{name}"))?;
        }
        tree.write(
            format!("{DOCUMENTS}/third-party.txt"),
            licenses::of_crates()?,
            PLAIN,
        )?;
        Ok(Contents {
            tree,
            version: version.to_owned(),
            commit: commit.to_owned(),
            architecture: match std::env::consts::ARCH {
                "x86_64" => "amd64",
                "aarch64" => "arm64",
                other => return Err(format!("no packages for the architecture {other}")),
            },
            time_seconds: time_seconds()?,
        })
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
