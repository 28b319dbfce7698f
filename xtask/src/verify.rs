//! `cargo xtask verify`: the checks of the sources that CI requires. Writes only into cargo's target folder and `.cache/`.

use crate::shell::{self, Done};
use crate::stages::Stages;
use crate::{arrows, build, documents, installation, python, unread_settings};

pub fn run() -> Done {
    let mut stages = Stages::default();
    stages.run("formatting (cargo xtask fix)", || {
        shell::run(shell::cargo().args(["fmt", "--all", "--check"]))
    });
    stages.run("dependency arrows", arrows::check);
    stages.run("installation", installation::check);
    // `test = false` excludes the simulation of clusters from all targets; the second command checks nothing else again
    stages.run("clippy", || {
        clippy(&["--all-targets"]).and_then(|()| clippy(&["--test", "cluster_simulation"]))
    });
    stages.run("rustdoc", rustdoc);
    stages.run("unread settings", unread_settings::check);
    stages.run("Python", python::check);
    stages.run("documents", documents::check);
    stages.finish()
}

fn clippy(targets: &[&str]) -> Done {
    let mut clippy = shell::cargo();
    clippy
        .args(["clippy", "--quiet"])
        .args(build::WORKSPACE)
        .args(targets);
    shell::run(clippy.args(["--", "-D", "warnings"]))
}

/// Without the planted bugs, so that the gate also checks the libraries with the features of a user's build.
fn rustdoc() -> Done {
    let mut doc = shell::cargo();
    doc.args(["doc", "--quiet", "--no-deps", "--keep-going", "--workspace"]);
    shell::run(doc.env("RUSTDOCFLAGS", "-D warnings"))
}
