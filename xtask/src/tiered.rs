//! `cargo xtask tiered`: the figures of docs/TIERED.md, from a release build.

use crate::shell::{self, Done};
use crate::{build, install};

pub fn run(rows: &[String]) -> Done {
    install::tiered()?;
    let mut python = shell::program("python3");
    // As a module: the folder of a script would come first, and its `suite.py` would hide the harness's.
    python.args(["-m", "figures"]).args(rows);
    python.env("PYTHONPATH", "tests/harness:tests/tiered");
    if std::env::var_os("RINGLOG_TEST_BINARY").is_none() {
        python.env("RINGLOG_TEST_BINARY", build::release_broker()?);
    }
    shell::run(&mut python)
}
