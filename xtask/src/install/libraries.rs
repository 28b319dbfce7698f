//! Installs libraries and tools with the package managers of Python, JavaScript, Go and Rust.

use std::fs;
use std::path::{Path, PathBuf};

use super::servers;
use super::stamp::once;
use crate::shell::{self, Done};

/// The newest Python for which confluent-kafka 1.9 has a wheel. `ruff.toml` lists the programs that must run on it.
const OLD_PYTHON: &str = "python=3.10";
/// Part of pip's error if a release has no wheel for its Python.
const NO_WHEEL: &str = "No matching distribution found";

/// Creates the virtual environment `.cache/NAME` from the `requirements.txt` of these folders.
pub fn virtual_environment(name: &str, folders: &[&str]) -> Done {
    let file_in = |folder| shell::root().join(folder).join("requirements.txt");
    let requirements: Vec<PathBuf> = folders.iter().map(file_in).collect();
    let home = shell::cache().join(name);
    once(name, &requirements, &home.join("bin/python"), || {
        with_system_python(&home, &[], &requirements)
    })
}

/// Like [`virtual_environment`], but a release without a wheel for the system's Python gets an older Python.
pub fn old_client(folder: &str, packages: &[&str], requirements: &[PathBuf]) -> Done {
    let home = shell::cache().join(folder);
    let install = || match with_system_python(&home, packages, requirements) {
        Err(why) if why.contains(NO_WHEEL) => {
            fs::remove_dir_all(&home).map_err(|why| format!("{}: {why}", home.display()))?;
            servers::conda_forge(folder, &[OLD_PYTHON, "pip"])?;
            pip(&home, packages, requirements)
        }
        done => done,
    };
    once(
        &folder.replace('/', "-"),
        requirements,
        &home.join("bin/python"),
        install,
    )
}

fn with_system_python(home: &Path, packages: &[&str], requirements: &[PathBuf]) -> Done {
    shell::run(
        shell::program("python3")
            .args(["-m", "venv", "--clear"])
            .arg(home),
    )?;
    pip(home, packages, requirements)
}

fn pip(home: &Path, packages: &[&str], requirements: &[PathBuf]) -> Done {
    let mut pip = shell::program(home.join("bin/python"));
    pip.args(["-m", "pip", "install", "--quiet", "--no-compile"]);
    // A build of confluent-kafka would use the system's librdkafka. Other packages may be built: lz4 has no wheel for Python 3.15.
    pip.args(["--disable-pip-version-check", "--only-binary=confluent-kafka"]);
    for file in requirements {
        pip.arg("-r").arg(file);
    }
    shell::output(pip.args(packages)).map(drop)
}

/// A package.json pins only direct dependencies. This date pins the others, so a new release cannot break an old commit. Move it
/// when you pin a later version.
const NPM_CUTOFF: &str = "--before=2027-01-07";

/// Installs the dependencies of a folder's package.json into `.cache/NAME`.
pub fn node_modules(name: &str, folder: &str) -> Done {
    let manifest = &shell::root().join(folder).join("package.json");
    let home = shell::cache().join(name);
    once(
        name,
        std::slice::from_ref(manifest),
        &home.join("node_modules"),
        || {
            fs::create_dir_all(&home).map_err(|why| why.to_string())?;
            fs::copy(manifest, home.join("package.json")).map_err(|why| why.to_string())?;
            let mut npm = shell::program("npm");
            npm.current_dir(&home).args([
                "install",
                NPM_CUTOFF,
                "--no-package-lock",
                "--no-audit",
                "--no-fund",
                "--loglevel=error",
            ]);
            shell::run(&mut npm)
        },
    )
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
