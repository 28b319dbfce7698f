//! `cargo install` builds a checkout without its `.cargo/config.toml`, on machines without protoc. A build inside the checkout does not
//! test this.

use crate::shell::{self, Done};

pub fn check() -> Done {
    let read = |file: &str| shell::read(&shell::root().join(file));
    only_aliases(&read(".cargo/config.toml")?)?;
    needs_no_protoc(&read("Cargo.lock")?)
}

/// After an update of etcd-client, cargo only warns if the patch no longer applies.
fn needs_no_protoc(lock: &str) -> Done {
    let mut generators = lock
        .split("\n\n")
        .filter(|package| package.contains("\nname = \"tonic-prost-build\"\n"));
    match generators.any(|package| package.contains("\nsource = ")) {
        true => Err(
            "etcd-client would run protoc: give base/tonic-prost-build a version that it accepts".to_owned(),
        ),
        false => Ok(()),
    }
}

fn only_aliases(config: &str) -> Done {
    let mut tables = config.lines().filter(|line| line.starts_with('['));
    match tables.find(|table| *table != "[alias]") {
        None => Ok(()),
        Some(table) => Err(format!(
            ".cargo/config.toml has {table}, which `cargo install` does not read"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_an_installation_lacks_are_reported() {
        assert!(only_aliases("[alias]\nxtask = \"run\"\n").is_ok());
        assert!(only_aliases("[alias]\n\n[env]\nPROTOC = \"protoc\"\n").is_err());
    }

    #[test]
    fn a_generator_from_a_registry_is_reported() {
        let ours = "[[package]]\nname = \"tonic-prost-build\"\nversion = \"0.14.999\"\n\n";
        let other = "[[package]]\nname = \"tower\"\nversion = \"1\"\nsource = \"registry\"\n\n";
        let lock = format!("{ours}{other}");
        assert!(needs_no_protoc(&lock).is_ok());
        let real = other.replace("tower", "tonic-prost-build");
        assert!(needs_no_protoc(&format!("{lock}{real}")).is_err());
    }
}
