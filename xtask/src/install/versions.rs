//! Installs the releases of clients that `tests/clients/versions/releases.txt` lists.

use super::libraries::{go_programs, old_client};
use super::stamp::once;
use super::{java, servers};
use crate::shell::{self, Done};

const SUITE: &str = "tests/clients/versions";

/// The releases of the gate, and the drivers that they share with the other releases.
pub fn of_gate() -> Done {
    releases("gate")?;
    java::versions_driver()?;
    once(
        "old-java",
        &[],
        &shell::cache().join("versions/jdk/bin/java"),
        || servers::conda_forge("versions/jdk", &[&format!("openjdk={}", java::OLD_JAVA)]),
    )?;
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

/// Creates the environment `.cache/versions/NAME`.
fn wheel(name: &str, package: &str, requirements: Option<&str>) -> Done {
    let requirements = requirements.map(|file| shell::root().join(SUITE).join(file));
    old_client(&format!("versions/{name}"), &[package], requirements.as_slice())
}
