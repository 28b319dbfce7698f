//! Installs libraries and tools with the package managers of Python, JavaScript, Go and Rust.

use std::fs;
use std::path::PathBuf;

use super::stamp::once;
use crate::shell::{self, Done};

/// Creates the virtual environment `.cache/NAME` from the `requirements.txt` of these folders.
pub fn virtual_environment(name: &str, folders: &[&str]) -> Done {
    let home = shell::cache().join(name);
    let file_in = |folder| shell::root().join(folder).join("requirements.txt");
    let requirements: Vec<PathBuf> = folders.iter().map(file_in).collect();
    once(name, &requirements, &home.join("bin/python"), || {
        shell::run(shell::program("python3").args(["-m", "venv"]).arg(&home))?;
        let mut pip = shell::program(home.join("bin/pip"));
        pip.args([
            "install",
            "--quiet",
            "--no-compile",
            "--disable-pip-version-check",
        ]);
        for file in &requirements {
            pip.arg("-r").arg(file);
        }
        shell::run(&mut pip)
    })
}

/// Installs the dependencies of a folder's package.json into `.cache/NAME`.
pub fn node_modules(name: &str, folder: &str) -> Done {
    let manifest = &shell::root().join(folder).join("package.json");
    let home = shell::cache().join(name);
    once(name, &[manifest.to_owned()], &home.join("node_modules"), || {
        fs::create_dir_all(&home).map_err(|why| why.to_string())?;
        fs::copy(manifest, home.join("package.json")).map_err(|why| why.to_string())?;
        let mut npm = shell::program("npm");
        npm.current_dir(&home).args([
            "install",
            "--no-package-lock",
            "--no-audit",
            "--no-fund",
            "--silent",
        ]);
        shell::run(&mut npm)
    })
}

/// Builds the programs of a Go module into `.cache/OUTPUT` on every run: go's own cache decides what to compile. Optimisation
/// would take longer than these programs run.
pub fn go_programs(output: &str, module: &str) -> Done {
    let mut build = shell::program("go");
    build.args([
        "build",
        "-C",
        module,
        "-buildvcs=false",
        "-ldflags=-w",
        "-gcflags=all=-N -l -dwarf=false",
        "-o",
    ]);
    shell::run(build.arg(shell::cache().join(output)).arg("./..."))
}

pub fn cargo_fuzz() -> Done {
    if shell::have("cargo-fuzz") {
        return Ok(());
    }
    shell::step("installing cargo-fuzz");
    shell::run(shell::cargo().args(["install", "cargo-fuzz", "--locked", "--quiet"]))
}
