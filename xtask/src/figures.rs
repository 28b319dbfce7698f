//! `cargo xtask tiered`, `registry`, `mirror`, `balance` and `console`: their figures, and the pictures of the console, from a release
//! build.

use crate::shell::{self, Done};
use crate::{build, install};

const CONSOLE_USAGE: &str = "usage: cargo xtask console screenshots [FOLDER]   the two pictures of the manual; with a folder, every page in three looks";

pub fn tiered(rows: &[String]) -> Done {
    run(
        "tiered",
        "figures",
        rows,
        &["kafka", "kcat", "seaweedfs", "java/tiered"],
    )
}

pub fn registry(rows: &[String]) -> Done {
    run("registry", "figures", rows, &[])
}

pub fn mirror(rows: &[String]) -> Done {
    run(
        "mirror",
        "figures",
        rows,
        &["kafka", "python", "java/mirrormaker"],
    )
}

pub fn balance(rows: &[String]) -> Done {
    run("balance", "figures", rows, &["python"])
}

pub fn console(arguments: &[String]) -> Done {
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if !matches!(words[..], ["screenshots"] | ["screenshots", _]) {
        return Err(CONSOLE_USAGE.to_owned());
    }
    run("console", words[0], &arguments[1..], &["browser"])
}

fn run(suite: &str, module: &str, arguments: &[String], needs: &[&str]) -> Done {
    install::require(&[&["harness"], needs].concat())?;
    let mut python = shell::program("python3");
    // As a module: the folder of a script would come first, and its `suite.py` would hide the harness's.
    python.args(["-m", module]).args(arguments);
    python.env("PYTHONPATH", format!("tests/harness:tests/{suite}"));
    python.env(
        "RINGLOG_TEST_BINARY",
        build::tested_broker(build::release_broker)?,
    );
    shell::run(&mut python)
}
