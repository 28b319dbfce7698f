//! `cargo xtask tiered`, `registry`, `mirror` and `balance`: their figures in docs/reference/performance.md, from a release build.

use crate::shell::{self, Done};
use crate::{build, install};

pub fn tiered(rows: &[String]) -> Done {
    install::tiered()?;
    measure("tiered", rows)
}

pub fn registry(rows: &[String]) -> Done {
    measure("registry", rows)
}

pub fn mirror(rows: &[String]) -> Done {
    install::mirror()?;
    measure("mirror", rows)
}

pub fn balance(rows: &[String]) -> Done {
    install::python_with_clients()?;
    measure("balance", rows)
}

fn measure(suite: &str, rows: &[String]) -> Done {
    let mut python = shell::program("python3");
    // As a module: the folder of a script would come first, and its `suite.py` would hide the harness's.
    python.args(["-m", "figures"]).args(rows);
    python.env("PYTHONPATH", format!("tests/harness:tests/{suite}"));
    python.env("RINGLOG_TEST_BINARY", build::tested_broker()?);
    shell::run(&mut python)
}
