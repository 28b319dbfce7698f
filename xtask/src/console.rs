//! `cargo xtask console`: the pictures and the figures of the console's documentation, from a release build.

use crate::shell::{self, Done};
use crate::{build, install};

const USAGE: &str = "\
usage: cargo xtask console screenshots [FOLDER]   the two pictures of the manual; with a folder, every page in three looks
       cargo xtask console figures                measure lists, searches, and what open consoles cost a producer";

pub fn run(arguments: &[String]) -> Done {
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    if !matches!(words[..], ["screenshots"] | ["screenshots", _] | ["figures"]) {
        return Err(USAGE.to_owned());
    }
    install::browser()?;
    let mut python = shell::program("python3");
    // As a module: the folder of a script would come first, and its `suite.py` would hide the harness's.
    python.arg("-m").args(words);
    python.env("PYTHONPATH", "tests/harness:tests/console");
    python.env("RINGLOG_TEST_BINARY", build::tested_broker()?);
    shell::run(&mut python)
}
