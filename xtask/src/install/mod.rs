//! Provides what the suites and the measurements need: programs of the system, and libraries and servers in `.cache/`.

mod java;
mod libraries;
mod needs;
mod servers;
mod stamp;
mod system;
mod versions;

use std::path::PathBuf;

use self::needs::Need;
use crate::shell::{self, Done};

/// Finds the needs that this machine does not meet, and says what is missing and how to install it. That takes a second, unless this
/// process may install Debian's packages, which it then does first.
pub fn unmet<'a>(names: &[&'a str]) -> Done<Vec<&'a str>> {
    let needs: Vec<&Need> = names.iter().map(|name| needs::named(name)).collect::<Done<_>>()?;
    let missing = system::provide(needs.iter().flat_map(|need| need.system));
    eprint!("{}", system::advice(&missing));
    let is_unmet = |need: &Need| need.system.iter().any(|part| missing.contains(&part));
    let unmet = names.iter().zip(needs).filter(|(_, need)| is_unmet(need));
    Ok(unmet.map(|(name, _)| *name).collect())
}

/// Installs the part of a need that lies in `.cache/`. Only the Debian systems take root.
pub fn into_cache(name: &str) -> Done {
    (needs::named(name)?.install)().map_err(|why| format!("cannot install {name}: {why}"))
}

/// Provides all of these needs, or fails.
pub fn require(names: &[&str]) -> Done {
    match unmet(names)?.as_slice() {
        [] => names.iter().copied().try_for_each(into_cache),
        unmet => Err(format!("this machine lacks {}", unmet.join(", "))),
    }
}

/// Installs the newest Kafka broker, and returns the folder of its jars.
pub fn newest_kafka() -> Done<PathBuf> {
    require(&["java/kafka-4.4"]).map(|()| shell::cache().join("java/kafka-4.4"))
}

/// Installs Python with the clients of the tests, and returns its interpreter.
pub fn python_with_clients() -> Done<PathBuf> {
    require(&["python"]).map(|()| shell::cache().join("python/bin/python"))
}
