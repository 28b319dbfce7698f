//! Checks the Python files: `ruff` lints all of them (ruff.toml), and `mypy` checks the types of all programs except tests.

use crate::install;
use crate::shell::{self, Done};

/// Programs with type annotations. The suites have none.
const TYPED: &str = "xtask/src/powercut.py";

pub fn check() -> Done {
    install::require(&["linters"])?;
    let linters = shell::cache().join("linters/bin");
    shell::run(shell::program(linters.join("ruff")).args(["check", "--quiet", "--no-cache", "."]))?;
    let clients = install::python_with_clients()?;
    let mut mypy = shell::program(linters.join("mypy"));
    // why implicit: confluent-kafka re-exports names of its C module
    mypy.args(["--strict", "--implicit-reexport", "--no-error-summary"])
        .arg("--cache-dir")
        .arg(shell::cache().join("mypy"))
        .arg("--python-executable")
        .arg(clients)
        .arg(TYPED);
    shell::run(&mut mypy)
}
