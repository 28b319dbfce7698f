//! `cargo xtask fix`: repairs findings of `verify` that need no decision.

use crate::shell::{self, Done};
use crate::{compare, documents};

pub fn run() -> Done {
    shell::step("clippy --fix");
    let mut clippy = shell::cargo();
    clippy.args(["clippy", "--all-targets", "--quiet", "--workspace"]);
    shell::run(clippy.args(["--fix", "--allow-dirty", "--allow-staged"]))?;
    shell::step("formatting");
    shell::run(shell::cargo().args(["fmt", "--all"]))?;
    shell::step("docs/reference/configuration.md");
    documents::write_config()?;
    shell::step("the tables and charts of docs/reference/performance.csv");
    compare::write_documents()
}
