//! Installs the releases of clients that `tests/clients/versions/releases.txt` lists.

use std::fs;
use std::path::Path;

use super::libraries::go_programs;
use super::stamp::once;
use super::{java, servers};
use crate::shell::{self, Done};

const SUITE: &str = "tests/clients/versions";

/// The newest Python for which confluent-kafka 1.9 has a wheel.
const OLD_PYTHON: &str = "python=3.10";

/// The releases of the gate, and the drivers that they share with the other releases.
pub fn of_gate() -> Done {
    releases("gate")?;
    java::versions_driver()?;
    go_programs("versions/go/", &format!("{SUITE}/go"))
}

/// The releases that only the soak runs.
pub fn of_soak() -> Done {
    releases("soak")
}

fn releases(runner: &str) -> Done {
    for line in shell::read(&shell::root().join(SUITE).join("releases.txt"))?.lines() {
        let words: Vec<&str> = line
            .split_whitespace()
            .take_while(|word| !word.starts_with('#'))
            .collect();
        match words[..] {
            [] => {}
            [library, release, "gate" | "soak"] if words[2] == runner => install(library, release)?,
            [_, _, "gate" | "soak"] => {}
            _ => {
                return Err(format!(
                    "releases.txt: expected a library, a release, and gate or soak: {line}"
                ));
            }
        }
    }
    Ok(())
}

fn install(library: &str, release: &str) -> Done {
    let name = format!("{library}-{release}");
    match library {
        "java" => java::client(release),
        "streams" => java::streams_with_driver(release),
        "librdkafka" => wheel(&name, &format!("confluent-kafka=={release}"), None),
        "kafka-python" => wheel(
            &name,
            &format!("kafka-python=={release}"),
            Some("python/codecs.txt"),
        ),
        _ => Ok(()), // a go.mod or a package.json has its release
    }
}

/// Creates the environment `.cache/versions/NAME`. If the package has no wheel for the system's Python, it gets an older Python.
fn wheel(name: &str, package: &str, requirements: Option<&str>) -> Done {
    let folder = format!("versions/{name}");
    let home = shell::cache().join(&folder);
    let requirements = requirements.map(|file| shell::root().join(SUITE).join(file));
    let pip = |home: &Path| {
        let mut pip = shell::program(home.join("bin/python"));
        pip.args([
            "-m",
            "pip",
            "install",
            "--quiet",
            "--no-compile",
            "--disable-pip-version-check",
        ]);
        // A build from source would use the librdkafka of the system.
        pip.args(["--only-binary=:all:", package]);
        if let Some(file) = &requirements {
            pip.arg("-r").arg(file);
        }
        shell::output(&mut pip).map(drop)
    };
    once(name, requirements.as_slice(), &home.join("bin/python"), || {
        shell::run(
            shell::program("python3")
                .args(["-m", "venv", "--clear"])
                .arg(&home),
        )?;
        pip(&home).or_else(|why| {
            if !shell::have("micromamba") {
                return Err(format!(
                    "{why}\nwith micromamba in PATH, it would get {OLD_PYTHON}"
                ));
            }
            fs::remove_dir_all(&home).map_err(|why| format!("{}: {why}", home.display()))?;
            servers::conda_forge(&folder, &[OLD_PYTHON, "pip"])?;
            pip(&home)
        })
    })
}
